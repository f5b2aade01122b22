//! Watches the SMART data of the physical disks below the log, the VMs and the images.
//!
//! A failing disk can block any call, so one thread does all the work and the node's report never waits for it.

mod devices;
mod history;
mod life;
mod reading;
mod smartctl;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use holm_model::condition::{DISK_FAILING, DISK_WORN, NO_SMART_DATA};
use holm_model::limits;
use holm_model::node::{Condition, NodeReport};
use holm_vmm::durable::{self, Sync};
use tokio::sync::watch;

use self::devices::Kernel;
use self::history::{History, Survey, Verdict};
use crate::host::clock;

const PERIOD: Duration = Duration::from_secs(3600);
/// Short, so that the note ends soon after the package is installed.
const PERIOD_WITHOUT_PROGRAM: Duration = Duration::from_secs(60);
const PERIOD_SIMULATED: Duration = Duration::from_secs(1);
const TIME_LIMIT: Duration = Duration::from_secs(60);
/// The file in the data directory that stores the history.
const FILE: &str = "smart.json";
/// The shell script in the data directory that replaces smartctl for a simulated disk.
const STAND_IN: &str = "smartctl";

/// The disks to examine.
#[derive(Clone, Debug)]
pub enum SmartSource {
    /// The physical disks below these directories.
    Below(Vec<PathBuf>),
    /// One simulated disk while the data directory has a script `smartctl`, and otherwise no disk.
    Simulated,
}

/// The latest verdict on the disks. Its thread ends after this is dropped.
pub struct SmartWatch(watch::Receiver<Option<Verdict>>);

impl SmartWatch {
    /// Begins the first reading at once.
    pub fn start(source: SmartSource, data_dir: PathBuf) -> Self {
        let (sender, receiver) = watch::channel(None);
        let of_thread = sender.clone();
        let thread = std::thread::Builder::new().name("smart".to_owned());
        if let Err(error) = thread.spawn(move || run(&source, &data_dir, &of_thread)) {
            let unknown = Some(format!("cannot start the check of the disks ({error}). Restart holmd"));
            sender.send_replace(Some(Verdict { unknown, ..Verdict::default() }));
        }
        Self(receiver)
    }

    /// Completes when there is a verdict that no report has yet.
    pub async fn changed(&mut self) {
        if self.0.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Adds the verdict to `report`. Until the first reading has ended, that of the report `before` stays, so that a
    /// restart does not resolve an alert.
    pub fn add_to(&mut self, report: &mut NodeReport, before: Option<&NodeReport>) {
        let earlier = |name: &str| before.and_then(|before| before.conditions.get(name)).cloned();
        let latest = self.0.borrow_and_update().clone();
        let Verdict { failing, worn, unknown } = latest.unwrap_or_else(|| Verdict {
            failing: earlier(DISK_FAILING).map(|condition| condition.message),
            worn: earlier(DISK_WORN).map(|condition| condition.message),
            unknown: before.and_then(|before| before.capabilities.get(NO_SMART_DATA)).cloned(),
        });
        for (name, message) in [(DISK_FAILING, failing), (DISK_WORN, worn)] {
            let Some(message) = message else { continue };
            let since = earlier(name).map_or_else(clock::now, |condition| condition.since);
            report.conditions.insert(name.to_owned(), Condition { since, message: limits::clip(&message) });
        }
        report.capabilities.extend(unknown.map(|text| (NO_SMART_DATA.to_owned(), limits::clip(&text))));
    }
}

fn run(source: &SmartSource, data_dir: &Path, verdicts: &watch::Sender<Option<Verdict>>) {
    let file = data_dir.join(FILE);
    let read = durable::read_json::<History>(&file).unwrap_or_else(|error| {
        tracing::warn!(%error, file = %file.display(), "cannot read the earlier error counters of the disks");
        None
    });
    let mut stored = read.unwrap_or_default();
    let mut history = stored.clone();
    let mut updated_at = Instant::now();
    while !verdicts.is_closed() {
        let (survey, pause) = match source {
            SmartSource::Below(dirs) => survey_host(dirs),
            SmartSource::Simulated => (survey_simulated(&data_dir.join(STAND_IN)), PERIOD_SIMULATED),
        };
        let verdict = Some(history.update(survey, updated_at.elapsed().as_secs()));
        updated_at = Instant::now();
        // The verdict goes first, because the write can hang on the disk that it describes.
        let is_new = *verdicts.borrow() != verdict;
        if is_new {
            verdicts.send_replace(verdict);
        }
        if history != stored {
            match durable::write_json(&file, &history, Sync::Yes) {
                Ok(()) => stored.clone_from(&history),
                Err(error) => tracing::warn!(%error, "cannot store the error counters of the disks"),
            }
        }
        std::thread::sleep(pause);
    }
}

/// Reads the disks below `dirs`. Also returns the pause before the next reading.
fn survey_host(dirs: &[PathBuf]) -> (Survey, Duration) {
    let kernel = Kernel { sysfs: Path::new("/sys"), mountinfo: Path::new("/proc/self/mountinfo") };
    let program = smartctl::find(&std::env::var_os("PATH").unwrap_or_default());
    let read = |device: &String| match &program {
        Some(program) => smartctl::read(Command::new(program), device, TIME_LIMIT),
        None => Err("smartctl is not installed. Run `apt install smartmontools`".to_owned()),
    };
    let mut survey = Survey::default();
    for dir in dirs.iter().filter(|dir| !matches!(dir.try_exists(), Ok(false))) {
        match kernel.disks_below(dir) {
            Ok(devices) => {
                for device in devices {
                    survey.disks.entry(device).or_insert_with_key(read);
                }
            }
            Err(error) => {
                survey.is_incomplete |= error.kind() != io::ErrorKind::Unsupported;
                survey.untraced.push((format!("the disk of {}", dir.display()), error.to_string()));
            }
        }
    }
    (survey, if program.is_some() { PERIOD } else { PERIOD_WITHOUT_PROGRAM })
}

fn survey_simulated(script: &Path) -> Survey {
    const DEVICE: &str = "/dev/simulated";
    if !script.is_file() {
        return Survey::default();
    }
    let mut shell = Command::new("/bin/sh");
    shell.arg(script);
    let disks = BTreeMap::from([(DEVICE.to_owned(), smartctl::read(shell, DEVICE, TIME_LIMIT))]);
    Survey { disks, ..Survey::default() }
}
