//! Notices a watchdog that is enabled but not fed, and restores it after a boot.
//!
//! Ubuntu blacklists the drivers of watchdogs, and `modules-load.d` obeys that list. Without a device, systemd skips the unit.
//! The daemon therefore records the driver of a working watchdog, and loads it by name. This also works with older units.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use holm_vmm::durable::{self, Sync};
use holm_vmm::watchdog::Record;
use tokio::sync::{Notify, watch};

/// The link that `systemctl enable` creates.
const ENABLED: &str = "etc/systemd/system/multi-user.target.wants/holm-watchdog.service";
/// The file in the data directory that names the kernel module.
const FILE: &str = "watchdog-driver";
const PERIOD: Duration = Duration::from_secs(2);
/// The number of checks for which a watchdog may be absent, because its device and its process appear with a delay.
const ATTEMPTS: u32 = 3;

/// Its thread ends after this is dropped.
pub struct WatchdogWatch(watch::Receiver<bool>);

impl WatchdogWatch {
    /// `root` contains the host's `etc` and `sys`.
    pub fn start(root: PathBuf, data_dir: &Path, run_dir: &Path, changed: Arc<Notify>) -> Self {
        let (sender, receiver) = watch::channel(false);
        let (file, run_dir) = (data_dir.join(FILE), run_dir.to_owned());
        let thread = std::thread::Builder::new().name("watchdog watch".to_owned());
        if let Err(error) = thread.spawn(move || run(&root, &file, &run_dir, &sender, &changed)) {
            tracing::error!(%error, "cannot monitor the watchdog. Restart holmd");
        }
        Self(receiver)
    }

    pub fn is_lost(&self) -> bool {
        *self.0.borrow()
    }
}

fn run(root: &Path, file: &Path, run_dir: &Path, lost: &watch::Sender<bool>, changed: &Notify) {
    let (mut misses, mut device) = (0_u32, None);
    while !lost.is_closed() {
        let fed = Record::read(run_dir).ok().flatten().map(|record| record.device);
        misses = if fed.is_none() && root.join(ENABLED).is_symlink() { misses.saturating_add(1) } else { 0 };
        if fed.is_some() && fed != device {
            device = fed;
            if let Some(module) = device.as_deref().and_then(|device| module(root, device))
                && let Err(error) = durable::replace(file, module.as_bytes(), 0o644, Sync::Yes)
            {
                tracing::warn!(%error, "cannot record the watchdog's driver for the next boot");
            }
        }
        // A watchdog that has left its record in this boot may have been stopped on purpose.
        if (1..=ATTEMPTS).contains(&misses) && !run_dir.join("watchdog.json").exists() {
            if let Ok(module) = std::fs::read_to_string(file) {
                call("modprobe", &["--", module.trim()]);
            }
            call("systemctl", &["start", "--no-block", "holm-watchdog"]);
        }
        let is_lost = misses > ATTEMPTS;
        if lost.send_replace(is_lost) != is_lost {
            changed.notify_one();
        }
        std::thread::sleep(PERIOD);
    }
}

/// The kernel module behind a watchdog device. None if its driver is part of the kernel.
fn module(root: &Path, device: &Path) -> Option<String> {
    let name = device.file_name()?.to_str()?;
    let class = root.join("sys/class/watchdog").join(if name == "watchdog" { "watchdog0" } else { name });
    // This driver has no hardware device.
    if std::fs::read_to_string(class.join("identity")).is_ok_and(|it| it.trim() == "Software Watchdog") {
        return Some("softdog".to_owned());
    }
    Some(class.join("device/driver/module").read_link().ok()?.file_name()?.to_str()?.to_owned())
}

fn call(program: &str, arguments: &[&str]) {
    match Command::new(program).args(arguments).env_remove("NOTIFY_SOCKET").status() {
        Ok(status) if status.success() => {}
        result => tracing::warn!(program, ?result, "cannot restore the watchdog"),
    }
}
