//! Updates the systemd units and the stick's scripts of a host, and keeps the previous set.
//!
//! ```text
//!   install ──► unproven ──a later boot reaches the top or a peer──► proven
//!      ▲           └──that boot reaches neither, or a downgrade──► restored
//!      └──────────────────────────── later ────────────────────────────┘
//! ```
//!
//! The record has both texts of each file, and is durable before any file changes. So each step can be repeated after a power cut.
//! A file is replaced only while it has a text that Holm has written.

mod boot_guard;
mod set;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::{Deserialize, Serialize};

pub use self::set::{PROGRAM_DIR, Set, UNITS};
use crate::error::{Error, failed};
use crate::host::{if_present, replace_with_mode, sync_parent};
use crate::installation::Installation;
use crate::version;

const FILE: &str = "host-files.json";
/// The pause before a set that was restored is installed again.
pub const RETRY_S: u64 = 24 * 3_600;
/// The files whose services run for the whole boot, and can restart while guests run.
const SERVICES: [(&str, &str); 3] = [
    ("lan", "holm-lan.service"),
    ("holm-lan.service", "holm-lan.service"),
    ("holmd.service", "holmd.service"),
];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    Unproven {
        /// The boot of the installation, which does not use the files yet.
        boot: String,
        had_route: bool,
    },
    Proven,
    /// The time is in seconds since 1970. A downgrade records none.
    Restored {
        at_s: Option<u64>,
    },
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Change {
    /// None for a new file.
    previous: Option<String>,
    installed: String,
}

#[derive(Serialize, Deserialize)]
struct Record {
    release: String,
    stage: Stage,
    files: BTreeMap<PathBuf, Change>,
}

/// The state of the host at an installation.
#[derive(Clone, Debug)]
pub struct Circumstances {
    pub release: String,
    pub boot: String,
    pub now_s: u64,
    pub has_route: bool,
}

/// The files that differ from the release after [`Installation::install_host_files`].
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Remainder {
    pub edited: Vec<PathBuf>,
    /// They wait for their next try.
    pub restored: Vec<PathBuf>,
}

impl Installation {
    pub fn host_files_stage(&self) -> Option<Stage> {
        self.read::<Record>(FILE).map(|record| record.stage)
    }

    /// Installs the files that differ. Running services use them from their next start.
    pub fn install_host_files(&self, set: &Set, now: &Circumstances) -> Result<Remainder, Error> {
        let (mut changes, mut edited) = (BTreeMap::new(), Vec::new());
        let _lock = self.lock_host_files()?;
        let before = self.read::<Record>(FILE);
        let recorded = |path: &Path| before.as_ref().and_then(|it| it.files.get(path));
        for (path, text) in set.files.iter().filter(|(path, _)| !self.root().join(path).is_symlink()) {
            let is_own = |found: &String| {
                let is_recorded = |it: &Change| it.installed == *found || it.previous.as_ref() == Some(found);
                set::was_shipped(path, found) || recorded(path).is_some_and(is_recorded)
            };
            match self.host_file(path)? {
                Some(found) if found == *text => {}
                Some(found) if !is_own(&found) => edited.push(Path::new("/").join(path)),
                previous => drop(changes.insert(path.clone(), Change { previous, installed: text.clone() })),
            }
        }
        let is_waiting = before.as_ref().is_some_and(|it| {
            matches!(it.stage, Stage::Restored { at_s: Some(at_s) } if now.now_s.abs_diff(at_s) < RETRY_S)
                && it.release == now.release
        });
        if changes.is_empty() || is_waiting {
            return Ok(Remainder {
                edited,
                restored: changes.keys().map(|it| Path::new("/").join(it)).collect(),
            });
        }
        // The set to return to is the last one that has booted.
        let unproven = before.filter(|it| matches!(it.stage, Stage::Unproven { .. }));
        let first = Stage::Unproven { boot: now.boot.clone(), had_route: now.has_route };
        // A boot that tries the files must stay their trial, also if it completes or repeats their installation.
        let (stage, mut files) = unproven.map_or((first, BTreeMap::new()), |it| (it.stage, it.files));
        for (path, change) in &changes {
            files.entry(path.clone()).or_insert_with(|| change.clone()).installed = change.installed.clone();
        }
        self.create_dir()?;
        self.write(FILE, &Record { release: now.release.clone(), stage, files }, true)?;
        boot_guard::arm(self.root(), set.program_dir)?;
        changes.iter().try_for_each(|(path, change)| self.put_host_file(path, Some(&change.installed)))?;
        self.systemctl(&["daemon-reload"]);
        Ok(Remainder { edited, restored: Vec::new() })
    }

    /// Keeps the files, because a boot with them has reached the top or a peer.
    pub fn prove_host_files(&self) -> Result<(), Error> {
        let _lock = self.lock_host_files()?;
        match self.read::<Record>(FILE).filter(|it| matches!(it.stage, Stage::Unproven { .. })) {
            Some(record) => self.end_trial_of_files(Record { stage: Stage::Proven, ..record }),
            None => Ok(()),
        }
    }

    /// The guard's step in the boot `boot`. It returns the files that it has restored, and starts their services again.
    pub fn restore_unproven_host_files(&self, boot: &str, now_s: u64) -> Result<Vec<PathBuf>, Error> {
        let is_due = |it: &Record| matches!(&it.stage, Stage::Unproven { boot: of_installation, .. } if of_installation != boot);
        let restored = self.restore_host_files(is_due, Some(now_s))?;
        for (_, unit) in SERVICES.iter().filter(|(name, _)| restored.iter().any(|path| path.ends_with(name)))
        {
            self.systemctl(&["--no-block", "try-restart", unit]);
        }
        if !restored.is_empty() {
            self.systemctl(&["--no-block", "start", "multi-user.target"]);
        }
        Ok(restored)
    }

    /// Restores the files that a later release than `release` has installed, before the host returns to it.
    pub fn restore_host_files_for(&self, release: &str) -> Result<Vec<PathBuf>, Error> {
        self.restore_host_files(|it| version::is_older(release, &it.release), None)
    }

    fn restore_host_files(
        &self,
        is_due: impl Fn(&Record) -> bool,
        at_s: Option<u64>,
    ) -> Result<Vec<PathBuf>, Error> {
        let _lock = self.lock_host_files()?;
        let Some(record) = self.read::<Record>(FILE).filter(is_due) else { return Ok(Vec::new()) };
        let mut restored = Vec::new();
        for (path, Change { previous, installed }) in &record.files {
            if self.host_file(path)?.as_ref() == Some(installed) {
                self.put_host_file(path, previous.as_deref())?;
                restored.push(Path::new("/").join(path));
            }
        }
        self.end_trial_of_files(Record { stage: Stage::Restored { at_s }, ..record }).map(|()| restored)
    }

    fn end_trial_of_files(&self, record: Record) -> Result<(), Error> {
        self.write(FILE, &record, true)?;
        boot_guard::disarm(self.root())?;
        self.systemctl(&["daemon-reload"]);
        Ok(())
    }

    /// Keeps the daemon and the guard apart. Without the directory, there is no record for which a guard could run.
    fn lock_host_files(&self) -> Result<Option<File>, Error> {
        let dir = self.dir();
        if_present(File::open(&dir).and_then(|file| file.lock().map(|()| file))).map_err(failed("lock", &dir))
    }

    fn host_file(&self, path: &Path) -> Result<Option<String>, Error> {
        let path = self.root().join(path);
        let bytes = if_present(fs::read(&path)).map_err(failed("read", &path))?;
        Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    }

    fn put_host_file(&self, path: &Path, text: Option<&str>) -> Result<(), Error> {
        let (mode, path) =
            (if path.starts_with(set::SCRIPT_DIR) { 0o755 } else { 0o644 }, self.root().join(path));
        match text {
            Some(text) => replace_with_mode(&path, text.as_bytes(), mode, true),
            None => fs::remove_file(&path).map_err(failed("remove", &path)).and_then(|()| sync_parent(&path)),
        }
    }

    /// After a failure, systemd reads the files at the next boot.
    fn systemctl(&self, arguments: &[&str]) {
        if self.root() == Path::new("/") {
            _ = Command::new("systemctl").args(arguments).env_remove("NOTIFY_SOCKET").status();
        }
    }
}

#[cfg(test)]
mod tests;
