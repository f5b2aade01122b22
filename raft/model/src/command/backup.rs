//! Commands about the backups that the cluster makes itself.

use serde::{Deserialize, Serialize};

use crate::records::backup::{
    Backup, Content, Date, Limits, Location, Protection, SavedVms, ScheduleSettings, SiteOperator, SiteVm,
    VolumeRestore,
};
use crate::values::id::{NodeId, OperationId, RepositoryId, Revision, Timestamp, VmId, WriterId};
use crate::values::secret::{Digest, Secret};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupChange {
    CreateRepository(NewRepository),
    /// Changes the fields that are set.
    UpdateRepository {
        id: RepositoryId,
        location: Option<Location>,
        key_file: Option<Digest>,
        limits: Option<Limits>,
        protection: Option<Protection>,
        expected: Option<Revision>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        off_site: Option<bool>,
    },
    /// Removes the records. The files stay in the store.
    DeleteRepository {
        id: RepositoryId,
        expected: Option<Revision>,
    },
    PutSchedule {
        name: String,
        repository: RepositoryId,
        settings: ScheduleSettings,
        replace: bool,
    },
    DeleteSchedule {
        name: String,
        expected: Option<Revision>,
    },
    /// The proposer knows the time zones, and gives the local date.
    RunSchedule {
        name: String,
        cause: ScheduleCause,
        date: Date,
    },
    BeginRun {
        repository: RepositoryId,
        request: BackupRequest,
    },
    /// Removes a backup from the catalogue. Only `force` allows that for the newest intact one of a VM.
    Forget {
        repository: RepositoryId,
        backup: Digest,
        force: bool,
    },
    BeginTurn {
        operation: OperationId,
        node: NodeId,
    },
    ReportTurn {
        operation: OperationId,
        sequence: u64,
        report: BackupReport,
    },
    /// Returns a backup from its grace period to the catalogue.
    Undelete {
        repository: RepositoryId,
        backup: Digest,
    },
    SetGrace {
        id: RepositoryId,
        grace_s: u32,
        expected: Option<Revision>,
    },
    /// The store has a key file for a new recovery sheet.
    IssueSheet {
        id: RepositoryId,
        key_file: Digest,
    },
    /// Replaces the settings of a schedule, unless another request has changed it.
    ChangeSchedule {
        name: String,
        repository: RepositoryId,
        settings: ScheduleSettings,
        expected: Revision,
    },
    /// Gives up the disks that a VM has lost.
    AcceptLoss {
        vm: VmId,
        expected: Option<Revision>,
    },
    RestoreSite(SiteRestoreChange),
    /// Lets `vm` succeed the deleted VM of a backup. It needs `Feature::Successions`.
    Inherit {
        vm: VmId,
        repository: RepositoryId,
        backup: Digest,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteRestoreChange {
    Begin {
        repository: Option<RepositoryId>,
        off: bool,
    },
    /// The leader's next step, decided from the record at revision `seen`.
    Advance {
        id: OperationId,
        seen: Revision,
        step: SiteRestoreStep,
    },
    Cancel {
        id: OperationId,
        expected: Option<Revision>,
    },
    /// It needs `Feature::OperatorRestores`.
    BeginAs {
        repository: Option<RepositoryId>,
        off: bool,
        operator: SiteOperator,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteRestoreStep {
    Record(Vec<SiteVm>),
    Finish,
    Fail(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewRepository {
    pub id: RepositoryId,
    pub name: String,
    pub location: Location,
    pub key: Secret,
    pub key_file: Digest,
    pub writer: Option<WriterId>,
    pub limits: Limits,
    pub protection: Option<Protection>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub off_site: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScheduleCause {
    /// This planned time has passed.
    Slot(Timestamp),
    Retry,
    Request,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupRequest {
    /// With `Feature::DetachedBackups`, an id can be that of a volume.
    SaveVms {
        vms: Vec<VmId>,
        max_pause_s: u32,
    },
    /// All VMs, the detached volumes and the cluster state.
    SaveAll {
        max_pause_s: u32,
    },
    Check {
        read_bytes: u64,
        suspect: Option<Digest>,
    },
    Prune,
    Drill {
        backup: Digest,
    },
    Scan {
        writer: Option<WriterId>,
    },
    RestoreVolume(Box<VolumeRestore>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupReport {
    /// This index file and its packs are in the store.
    Index(Digest),
    /// A prune has stored `added`. From now on, it may delete `removed` and the packs that only they list.
    ReplaceIndexes {
        added: Vec<Digest>,
        removed: Vec<Digest>,
    },
    /// A part of the result of a scan.
    Found {
        backups: Vec<Backup>,
        saved_vms: Option<SavedVms>,
    },
    End(TurnEnd),
    /// The snapshots without a record, and the highest sequence number among them.
    Surveyed {
        unlisted: Vec<Digest>,
        last_sequence: u64,
        is_ahead: bool,
    },
}

impl BackupReport {
    pub(crate) fn is_about_volume(&self) -> bool {
        match self {
            Self::End(TurnEnd::VolumeRestored) => true,
            Self::End(TurnEnd::Saved { content, .. }) => content.volume.is_some(),
            Self::Found { backups, .. } => backups.iter().any(|it| it.content.volume.is_some()),
            _ => false,
        }
    }
}

/// The texts come from the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TurnEnd {
    Saved {
        snapshot: Digest,
        content: Box<Content>,
    },
    /// The VM has nothing to save, or cannot be saved by design.
    Skipped(String),
    /// The VM is not ready. It moves to the end of the run.
    Deferred,
    /// The work continues later, or on another node.
    Yielded,
    Failed(String),
    /// This node cannot use the store, so its other VMs fail too.
    StoreFailed(String),
    Checked(Checked),
    Pruned {
        forgotten: Vec<Digest>,
        dropped_packs: Vec<Digest>,
        stored_bytes: u64,
        summary: String,
    },
    Drilled {
        summary: String,
    },
    /// `indexes` are all index files of the store, and `missing` the backups that its owner has pruned.
    Scanned {
        indexes: Vec<Digest>,
        missing: Vec<Digest>,
        summary: String,
    },
    /// A backup does not fit into the store.
    StoreFull(String),
    /// The store is full, and no other data may give way, because the backup is not known to fit then.
    DoesNotFit(String),
    /// The file of the volume is complete and durable.
    VolumeRestored,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checked {
    pub cursor: Option<Digest>,
    pub damaged_packs: Vec<Digest>,
    /// All backups that cannot be restored, with the reasons.
    pub damaged_backups: Vec<(Digest, String)>,
    pub problem: Option<String>,
    pub protection: Option<Protection>,
    pub stored_bytes: u64,
    pub summary: String,
}
