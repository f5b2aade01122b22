//! The guest: its memory, its disks, and its reports to the witness.

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context, Result};
use nix::libc::O_DIRECT;
use nix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::blocks::Layout;
use crate::nic::Nic;
use crate::options::Options;

pub const PAGE_BYTES: usize = 4096;

/// Everything that migrates with `State`.
#[derive(Default, Serialize, Deserialize)]
pub struct Guest {
    pub options: Options,
    counter: u64,
    /// The byte that fills each page of the memory.
    pub pages: Vec<u8>,
    #[serde(skip)]
    pub dirty_pages: BTreeSet<usize>,
    #[serde(skip)]
    files: Option<Files>,
    /// The other disks, with the option `hold`.
    #[serde(skip)]
    held: Vec<File>,
    #[serde(skip)]
    nics: Vec<Nic>,
}

struct Files {
    path: String,
    disk: File,
    witness: File,
}

impl Guest {
    pub fn boot(config: &Value) -> Result<Self> {
        let options = Options::read(config["payload"]["cmdline"].as_str().unwrap_or_default());
        let used_pages = options.number("memory_kib", 256).div_ceil(4) as usize;
        let pages =
            (0..used_pages).map(|page| page as u8 | 1).chain(std::iter::repeat_n(0, used_pages)).collect();
        let mut guest = Self { options, pages, ..Self::default() };
        guest.open(config)?;
        for net in config["net"].as_array().into_iter().flatten() {
            guest.plug(net)?;
        }
        let time_ns = now_ns()?;
        let disk = guest.inspect_disk()?;
        guest.counter = disk["found"].as_u64().unwrap_or(0);
        guest.report("boot", time_ns, disk)?;
        Ok(guest)
    }

    /// Opens every disk, as the real VMM does, and keeps the root disk if the guest writes.
    pub fn open(&mut self, config: &Value) -> Result<()> {
        for disk in config["disks"].as_array().into_iter().flatten() {
            let path = disk["path"].as_str().unwrap_or_default().to_owned();
            let flags = if disk["direct"] == true { O_DIRECT } else { 0 };
            let file =
                OpenOptions::new().read(true).write(disk["readonly"] != true).custom_flags(flags).open(&path);
            let file = file.with_context(|| format!("cannot open {path}"))?;
            if let Some(witness) = self.options.text("witness").filter(|_| disk["id"] == "root") {
                let witness =
                    OpenOptions::new().create(true).append(true).open(witness).context("witness")?;
                self.files = Some(Files { path, disk: file, witness });
            } else if self.options.text("hold") == Some("1") {
                self.held.push(file);
            }
        }
        Ok(())
    }

    /// Begins to send on the interface `net`, if the guest broadcasts.
    pub fn plug(&mut self, net: &Value) -> Result<()> {
        if self.options.text("broadcast") == Some("1") {
            self.nics.push(Nic::open(net)?);
        }
        Ok(())
    }

    pub fn unplug(&mut self, id: &Value) {
        self.nics.retain(|nic| *id != nic.id);
    }

    pub fn keeps_devices(&self) -> bool {
        self.options.text("keep") == Some("1")
    }

    /// The time between two writes, if the guest writes or sends.
    pub fn period(&self) -> Option<Duration> {
        (self.files.is_some() || !self.nics.is_empty())
            .then(|| Duration::from_micros(1_000_000 / self.options.number("rate", 100)))
    }

    /// Sends its frames, writes and syncs the next block, and changes a page. Every third page becomes zeros.
    pub fn write(&mut self) -> Result<()> {
        self.nics.iter_mut().for_each(Nic::broadcast);
        let Some(files) = &self.files else { return Ok(()) };
        match Layout::of(&self.options).write(&files.disk, self.counter + 1) {
            Err(_) if self.options.text("ignore_errors") == Some("1") => return Ok(()),
            written => written?,
        }
        self.counter += 1;
        let page = self.counter as usize % (self.pages.len() / 2);
        self.pages[page] = (self.counter % 3) as u8;
        self.dirty_pages.insert(page);
        self.report("write", now_ns()?, json!({}))
    }

    pub fn paused(&self) -> Result<()> {
        self.report("pause", now_ns()?, json!({}))
    }

    pub fn resumed(&self) -> Result<()> {
        let time_ns = now_ns()?;
        self.report("resume", time_ns, self.inspect_disk()?)
    }

    /// The highest number on the disk, and how many of the blocks before it are not there.
    fn inspect_disk(&self) -> Result<Value> {
        let Some(files) = &self.files else { return Ok(json!({})) };
        let (found, missing) = Layout::of(&self.options).inspect(&files.disk)?;
        Ok(json!({"found": found, "missing": missing}))
    }

    fn report(&self, event: &str, time_ns: u64, mut line: Value) -> Result<()> {
        let Some(Files { path, witness, .. }) = &self.files else { return Ok(()) };
        (line["time_ns"], line["pid"], line["disk"]) =
            (json!(time_ns), json!(std::process::id()), json!(path));
        (line["event"], line["number"]) = (json!(event), json!(self.counter));
        line["since_ns"] = json!(FIRST_REPORT_NS.get_or_init(|| time_ns));
        line["host"] = json!(nix::unistd::gethostname()?.to_string_lossy());
        Ok((&*witness).write_all(format!("{line}\n").as_bytes())?)
    }
}

/// Distinguishes this process from others that had its pid.
static FIRST_REPORT_NS: OnceLock<u64> = OnceLock::new();

fn now_ns() -> Result<u64> {
    Ok(Duration::from(clock_gettime(ClockId::CLOCK_MONOTONIC)?).as_nanos().try_into()?)
}
