//! Keeps each release together with the hypervisor that it ran with.
//!
//! An older archive can lack a hypervisor, and a host can be unable to use a new one. A record therefore names the *source* of each:
//! the release that has brought it, or none for the host's own. The link changes only when the release does, so an administrator can remove it.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::archive::{HYPERVISOR, HYPERVISOR_DIR, PACKAGED_HYPERVISOR_DIR};
use crate::error::Error;
use crate::installation::Installation;
use crate::version;

const FILE: &str = "hypervisors.json";
/// Each entry can keep a directory.
const ENTRIES_MAX: usize = 8;

#[derive(Default, Serialize, Deserialize)]
struct History {
    /// The release for which the link is set. None while it changes.
    current: Option<String>,
    /// The latest is first.
    entries: Vec<Entry>,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    release: String,
    source: Option<String>,
}

impl History {
    fn note(&mut self, release: &str, source: Option<String>) {
        self.entries.retain(|entry| entry.release != release);
        self.entries.insert(0, Entry { release: release.to_owned(), source });
        self.entries.truncate(ENTRIES_MAX);
    }
}

impl Installation {
    fn history(&self) -> History {
        let mut history: History = self.read(FILE).unwrap_or_default();
        history.entries.retain(|entry| entry.source.as_deref().is_none_or(|it| self.has_hypervisor(it)));
        history
    }

    fn has_hypervisor(&self, release: &str) -> bool {
        self.file(release, HYPERVISOR).is_file()
    }

    /// The source for a release that is being installed.
    pub fn source_for(&self, release: &str) -> Result<Option<String>, Error> {
        if self.has_hypervisor(release) {
            return Ok(Some(release.to_owned()));
        }
        let (history, present) = (self.history(), self.linked(HYPERVISOR_DIR)?);
        let is_later = |source: Option<&str>| source.is_some_and(|it| version::is_older(release, it));
        if let Some(entry) = history.entries.iter().find(|entry| entry.release == release) {
            return Ok(entry.source.clone());
        }
        // 0.5.0 recorded nothing. Going back must still leave the hypervisors of later releases behind.
        let mut sources =
            std::iter::once(present).chain(history.entries.into_iter().map(|entry| entry.source));
        Ok(sources.find(|source| !is_later(source.as_deref())).flatten())
    }

    /// Whether an unpacked release will use neither a hypervisor of its own nor the present one.
    pub fn needs_earlier_hypervisor(&self, release: &str) -> Result<bool, Error> {
        Ok(!self.has_hypervisor(release) && self.source_for(release)? != self.linked(HYPERVISOR_DIR)?)
    }

    /// The folders of the packages' hypervisors, and then the link.
    pub fn hypervisor_folders(&self) -> [PathBuf; 3] {
        let packaged = |prefix: &str| self.root().join(prefix).join(PACKAGED_HYPERVISOR_DIR);
        [packaged("usr"), packaged("usr/local"), self.dir().join(HYPERVISOR_DIR)]
    }

    /// Records the hypervisor for the release `to`, which is about to replace `from`. Unless the host `can_use` the release's own,
    /// it keeps the present one.
    pub(crate) fn plan_hypervisor(&self, from: &str, to: &str, can_use: bool) -> Result<(), Error> {
        let (mut history, present) = (self.history(), self.linked(HYPERVISOR_DIR)?);
        // The trial may have begun with `restore_hypervisor`.
        if history.current.as_deref() != Some(to)
            || self.has_hypervisor(to)
            || self.needs_earlier_hypervisor(to)?
        {
            history.note(from, present.clone());
            history
                .note(to, if can_use || !self.has_hypervisor(to) { self.source_for(to)? } else { present });
            history.current = None;
        }
        self.write(FILE, &history, true)
    }

    /// Selects an earlier hypervisor before the trial of `to`, if that release has none of its own.
    pub fn restore_hypervisor(&self, from: &str, to: &str) -> Result<(), Error> {
        if self.needs_earlier_hypervisor(to)? {
            self.plan_hypervisor(from, to, true)?;
            self.select_hypervisor(to)?;
        }
        Ok(())
    }

    /// Sets the link as recorded for `release`. A release without a record, such as a new package, keeps the present one.
    /// Each permanent daemon calls this when it starts, which completes or reverses an interrupted change.
    pub fn select_hypervisor(&self, release: &str) -> Result<(), Error> {
        let mut history = self.history();
        if history.entries.is_empty() || history.current.as_deref() == Some(release) {
            return Ok(());
        }
        if let Some(leaving) = history.current.take() {
            history.note(&leaving, self.linked(HYPERVISOR_DIR)?);
            self.write(FILE, &history, true)?;
        }
        match history.entries.iter().find(|entry| entry.release == release).map(|entry| &entry.source) {
            Some(Some(source)) => self.link(HYPERVISOR_DIR, &Path::new(source).join(HYPERVISOR_DIR))?,
            Some(None) => self.unlink(HYPERVISOR_DIR)?,
            None => {}
        }
        self.write(FILE, &History { current: Some(release.to_owned()), ..history }, true)
    }

    /// The releases whose hypervisor another release needs for its return.
    pub(crate) fn hypervisor_sources(&self) -> Vec<String> {
        let entries = self.history().entries.into_iter();
        entries.filter_map(|Entry { release, source }| source.filter(|it| *it != release)).collect()
    }
}
