//! A site file in a cluster: the records that it owns, and its latest application.
//!
//! The file itself is opaque here. The leader compares it with the state, and makes each change with an ordinary command.

use std::collections::BTreeMap;

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::records::cell::AsOf;
pub use crate::records::readiness::Readiness;
use crate::records::site_journal::Journal;
use crate::records::vm::Predecessor;
use crate::values::id::{ClusterId, ImageId, NodeId, Revision, Timestamp, VmId};
use crate::values::secret::Secret;

/// Most site files of a project. Before cluster version 8, this is also the limit of the cluster.
pub const PROJECT_SITES_MAX: usize = 100;
/// Most site files of a cluster.
pub const SITES_MAX: usize = 500;
/// Largest compressed order. It fits into one entry of the log.
pub const ORDER_BYTES_MAX: usize = 900 << 10;
/// Most notes of one application.
pub const NOTES_MAX: usize = 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    pub project: String,
    pub name: String,
    /// The records that the file has created or adopted, by keys such as `vms/db`.
    pub owned: OrdMap<String, Owned>,
    pub application: Application,
    /// The names of changed VMs that have not yet been seen to work.
    pub unverified: OrdSet<String>,
    /// A VM that was stopped for a change, and must start again.
    pub stopped: Option<VmId>,
    /// It runs to its end even if its application is cancelled or replaced.
    pub update: Option<Update>,
    /// The latest order from the top.
    pub assignment: Option<Assignment>,
    pub revision: Revision,
    /// By key, each VM that is being replaced, followed by its predecessors. It needs `Feature::Successions`.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub replacing: OrdMap<String, Vec<Predecessor>>,
}

/// The state in which a file has left a record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owned {
    /// None while the record is being created. A record with another id is not the file's.
    pub id: Option<String>,
    /// A digest of each setting that is not at its default, or 0 while the setting is being changed.
    pub settings: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    /// The revision at which it was requested.
    pub number: Revision,
    /// The file with its secrets and options. None after the end.
    pub order: Option<Secret>,
    pub is_from_top: bool,
    /// Whether its rollout is paused or has failed, so that it must not begin.
    pub is_held: bool,
    pub progress: Progress,
    pub actor: String,
    pub requested_at: Timestamp,
    pub ended_at: Option<Timestamp>,
}

/// How far a cluster is with a file. The texts come from the node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub stage: Stage,
    pub message: String,
    /// Warnings, such as the local edits that were kept.
    pub notes: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = SiteStage))]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// The cluster has not begun any work.
    #[default]
    Pending,
    /// The cell is fetching images.
    Fetching,
    /// The cell has all it needs, and waits for its window or for the rollout to resume.
    Waiting,
    Applying,
    Succeeded,
    Failed,
    /// The rollout left the cell out, or was undone before the cell had begun.
    Skipped,
}

/// The guarded change of a VM's image, or only the check of its readiness. The VM's node carries it out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// The revision at which it began.
    pub number: Revision,
    pub application: Revision,
    pub vm: VmId,
    /// Whether the VM was running, and must therefore run afterwards.
    pub is_on: bool,
    pub image: Option<ImageId>,
    pub readiness: Option<Readiness>,
    pub phase: UpdatePhase,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpdatePhase {
    TakingSnapshot,
    Rebuilding,
    Checking,
    /// The VM returns to its old root disk for this reason.
    Reverting(String),
    /// The snapshot is deleted. With a text, the update has failed.
    Ending(Option<String>),
}

/// Identifies one order of a top to one cell. A cell carries out each ticket once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    pub top: ClusterId,
    pub rollout: u32,
    pub issued: AsOf,
    /// The rollout's id. A restored top uses a number again, but never an id. None before cluster version 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Uuid>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    pub ticket: Ticket,
    pub progress: Progress,
    pub undo: Undo,
    /// The VMs whose guests the rollout has changed in any of its attempts, by name.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub watched: OrdMap<String, Watched>,
    /// The VMs whose disks have left the trash early, by name.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub evicted: OrdMap<String, (NodeId, Timestamp)>,
}

/// The expectations that a changed VM must meet until the end of the soak.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watched {
    /// Whether the VM was meant to run when it was changed.
    pub is_on: bool,
    pub readiness: Option<Readiness>,
    /// None until the changes are complete.
    pub baseline: Option<Baseline>,
}

/// A VM's counters at the end of the changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Baseline {
    pub vm: VmId,
    pub run: u64,
    pub restarts: u32,
}

/// The way back from the rollout of an [`Assignment`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Undo {
    /// The rollout has changed nothing.
    Unneeded,
    /// A file that describes the records as they were. A rollout has it if it began before cluster version 8.
    File(Secret),
    /// Somebody has applied the file locally since.
    Overtaken,
    /// The changes that the rollout has made.
    Journal(Journal),
}

impl Site {
    /// A file that owns no records yet.
    pub(crate) fn new(project: &str, name: &str, application: Application, revision: Revision) -> Self {
        Self {
            project: project.to_owned(),
            name: name.to_owned(),
            owned: OrdMap::new(),
            application,
            unverified: OrdSet::new(),
            stopped: None,
            update: None,
            assignment: None,
            revision,
            replacing: OrdMap::new(),
        }
    }

    /// Whether an application, or a change of a VM that one has begun, is unfinished.
    pub fn is_at_work(&self) -> bool {
        !self.application.progress.stage.has_ended() || self.update.is_some() || self.stopped.is_some()
    }
}

impl Stage {
    pub fn has_ended(self) -> bool {
        self >= Self::Succeeded
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Fetching => "fetching",
            Self::Waiting => "waiting",
            Self::Applying => "applying",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Skipped => "skipped",
        }
    }
}

impl Progress {
    pub fn new(stage: Stage, message: impl Into<String>) -> Self {
        Self { stage, message: message.into(), notes: Vec::new() }
    }
}

impl Ticket {
    pub fn is_later_than(self, other: Self) -> bool {
        self.top != other.top || self.issued > other.issued
    }

    /// Unless both tickets have ids, this also holds for two rollouts to which a restored top gave one number.
    pub fn has_rollout_of(self, other: Self) -> bool {
        (self.top, self.rollout) == (other.top, other.rollout)
            && self.id.zip(other.id).is_none_or(|(own, other)| own == other)
    }

    /// Unlike `==`, this accepts the copy of a cell that could not store the id.
    pub fn is_same(self, other: Self) -> bool {
        self.has_rollout_of(other) && self.issued == other.issued
    }
}
