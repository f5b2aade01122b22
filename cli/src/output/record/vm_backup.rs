//! A backup of a VM that was made.

use std::time::Duration;

use serde::Serialize;

use super::{Record, field, optional};
use crate::output::table;
use crate::output::text::{Now, bytes, short};

/// A backup that is whole.
#[derive(Clone, Debug, Serialize)]
pub struct SavedVm {
    pub vm: String,
    /// The folder, as `holm vm restore` takes it.
    pub place: String,
    /// Size of the root disk, and of the file that holds it. Null without a root disk.
    pub disk_bytes: Option<u64>,
    pub saved_bytes: Option<u64>,
    pub volumes: Vec<SavedVolume>,
    pub took_ms: u64,
    /// For how long the guest was paused.
    pub paused_ms: u64,
    /// Whether the guest's agent had frozen its file systems, and why a guest with an agent was not frozen.
    pub frozen: bool,
    pub freeze_problem: Option<String>,
    /// Parts of the VM that the backup leaves out.
    pub left_out: Vec<String>,
    /// The folders that `--keep` deleted.
    pub deleted: Vec<String>,
}

/// A local volume in a backup.
#[derive(Clone, Debug, Serialize)]
pub struct SavedVolume {
    pub name: String,
    pub size_gib: u64,
    pub saved_bytes: u64,
}

impl SavedVolume {
    fn phrase(&self) -> String {
        format!("{} for volume {} of {}", bytes(self.saved_bytes), self.name, bytes(self.size_gib << 30))
    }
}

impl SavedVm {
    /// The result in a few words.
    pub fn sentence(&self) -> String {
        let ms = |ms| short(Duration::from_millis(ms));
        let disk = match (self.disk_bytes, self.saved_bytes) {
            (Some(disk), Some(saved)) => format!("{} for a disk of {}", bytes(saved), bytes(disk)),
            _ if self.volumes.is_empty() => "no disk".to_owned(),
            _ => "no root disk".to_owned(),
        };
        let disk = self.volumes.iter().fold(disk, |list, volume| format!("{list}, {}", volume.phrase()));
        let Self { vm, place, took_ms, paused_ms, .. } = self;
        format!(
            "VM {vm} saved to {place} in {} ({disk}). The guest was paused for {}{}{}",
            ms(*took_ms),
            ms(*paused_ms),
            match (self.frozen, &self.freeze_problem) {
                (true, _) => ". Its file systems were frozen".to_owned(),
                (false, Some(why)) => format!(". Its file systems were not frozen: {why}"),
                (false, None) => String::new(),
            },
            super::backup::deletions(&self.deleted)
        )
    }
}

/// Whether the guest's file systems were frozen for a backup.
pub fn frozen(is_frozen: bool, problem: Option<&str>) -> String {
    match problem {
        _ if is_frozen => "yes".to_owned(),
        Some(why) => format!("no: {why}"),
        None => "no".to_owned(),
    }
}

impl Record for SavedVm {
    const COLUMNS: &'static [&'static str] = &["VM", "PAUSED", "PLACE"];

    fn name(&self) -> String {
        self.place.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.vm.clone(), short(Duration::from_millis(self.paused_ms)), self.place.clone()]
    }

    fn detail(&self, _: Now) -> String {
        table::fields(&[
            field("VM", &self.vm),
            field("Place", &self.place),
            optional("Disk", self.disk_bytes.map(bytes)),
            optional("Saved", self.saved_bytes.map(bytes)),
            field("Volumes", self.volumes.iter().map(SavedVolume::phrase).collect::<Vec<_>>().join("\n")),
            field("Paused", short(Duration::from_millis(self.paused_ms))),
            field("Frozen", frozen(self.frozen, self.freeze_problem.as_deref())),
            field("Not in it", self.left_out.join("\n")),
        ])
    }
}
