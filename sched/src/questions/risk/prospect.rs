//! The predicted result of one loss for one VM.

use std::collections::BTreeSet;

use holm_model::accepted_risk::{DataAtRisk, Exposure, Extent, Weakness};
use holm_model::{DiskId, RepositoryId, Timestamp};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prospect {
    pub returns: Return,
    pub exposure: Exposure,
    /// The time of the backup that the VM would need.
    pub backup_at: Option<Timestamp>,
    pub repository: Option<RepositoryId>,
    /// When a drill last restored the VM's present disks from that repository.
    pub drilled_at: Option<Timestamp>,
    /// The causes and assumptions, with their next steps.
    pub reasons: Vec<String>,
}

/// Whether a VM runs again without a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Return {
    ByItself,
    WithNewDisk,
    StaysDown,
}

impl Prospect {
    pub(super) fn losing(data: DataAtRisk) -> Self {
        Self {
            returns: Return::StaysDown,
            exposure: Exposure { data, weaknesses: BTreeSet::new(), extent: Some(Extent::default()) },
            backup_at: None,
            repository: None,
            drilled_at: None,
            reasons: Vec::new(),
        }
    }

    pub(super) fn loses(&mut self, at_least: DataAtRisk) {
        self.exposure.data = self.exposure.data.max(at_least);
    }

    /// Records a disk that would be lost completely.
    pub(super) fn loses_disk(&mut self, disk: DiskId, size_gib: u64) {
        self.loses(DataAtRisk::SomeDisks);
        self.exposure.extent.get_or_insert_default().disks.insert(disk, size_gib);
    }

    pub(super) fn returns_to(&mut self, backup_at: Timestamp) {
        self.backup_at = Some(backup_at);
        self.exposure.extent.get_or_insert_default().backup_at = Some(backup_at);
    }

    pub(super) fn note(&mut self, reason: impl Into<String>) {
        self.reasons.push(reason.into());
    }

    pub(super) fn weaken(&mut self, weakness: Weakness, reason: impl Into<String>) {
        self.loses(match weakness {
            Weakness::NoFailover | Weakness::MissingUsbDevice => DataAtRisk::Nothing,
            Weakness::OldBackup => DataAtRisk::SinceBackup,
            Weakness::UnknownPlace
            | Weakness::Downloaded
            | Weakness::UnconfirmedSheet
            | Weakness::UnverifiedStore
            | Weakness::FailedDrill
            | Weakness::MissingImage => DataAtRisk::Unknown,
            Weakness::PartialBackup => DataAtRisk::SomeDisks,
        });
        self.exposure.weaknesses.insert(weakness);
        self.note(reason);
    }
}
