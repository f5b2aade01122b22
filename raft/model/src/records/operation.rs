//! An operation: a long job with progress, a result and cancellation. Its record outlives the client and the leader.
//!
//! ```text
//!               Commit                Succeed
//!   running ───────────► committing ───────────► succeeded
//!      │                     │
//!      ├─────────────────────┴── its VM is deleted or loses its node ──► failed
//!      └── CancelOperation, or another operation supersedes it ────────► cancelled
//! ```
//!
//! A committing operation may already have changed data, so it can be cancelled only by force. A finished operation never
//! changes. [`Progress`] is not a part of the record, because it changes too often for the log.

mod advice;
mod copy;
mod job;
mod migration;
mod progress;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use uuid::Uuid;

pub use self::copy::{
    CaptureImage, CloneDisks, CopiedDisk, GuestOrigin, RebuildRoot, RestoreDisks, SourceSnapshot,
};
pub use self::job::{Job, JobResult};
pub use self::migration::{
    Arrival, COLD_RETRY_MS, DEFAULT_MAX_PAUSE_MS, MAX_PAUSE_MS_MAX, Migration, MigrationCause,
    MigrationRequest, RATE_BYTES_PER_S_MIN,
};
pub use self::progress::{Progress, Step};
use crate::records::backup::Run;
use crate::records::mirror::MirrorWork;
use crate::records::vm::{Completion, Restore};
use crate::values::id::{NodeId, OperationId, Revision, Timestamp, VmId};
use crate::values::message::Message;
use crate::values::reply::Kind;

/// Number of finished operations that the state keeps, besides those that a VM still refers to.
pub const FINISHED_MAX: usize = 500;

/// One operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    pub id: OperationId,
    pub project: String,
    pub target: Target,
    pub work: Work,
    /// The caller who began the operation.
    pub actor: String,
    /// The node that does the work. None while the target has no node.
    pub node: Option<NodeId>,
    /// Whether the node has begun a change that a cancellation cannot undo.
    pub is_committing: bool,
    /// Whether the VM is started when the job ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub starts_vm: bool,
    /// Why the VM did not start after the work had succeeded. `end` keeps describing the disks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_failure: Option<Message>,
    /// The revision that began the operation. Lists are in this order.
    pub began: Revision,
    pub started_at: Timestamp,
    /// None while the operation is running.
    pub end: Option<End>,
    pub revision: Revision,
}

/// The record that an operation works on. It may have been deleted since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub kind: Kind,
    pub id: Uuid,
    /// The record's name when the operation began.
    pub name: String,
}

/// The kind of an operation, with its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "the state keeps a limited number of operations")]
pub enum Work {
    Restore(Restore),
    Job(Job),
    Migration(Migration),
    /// It runs beside the VM's other operations.
    Mirror(MirrorWork),
    /// Its target is a backup repository. From cluster version 7.
    Backup(Box<Run>),
}

/// When and how an operation ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    pub at: Timestamp,
    pub result: OperationResult,
}

/// The result of an operation, as a code with arguments.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationResult {
    Succeeded,
    /// The caller `by` cancelled the operation.
    Cancelled {
        by: String,
    },
    /// The operation `successor` replaced this one.
    Superseded {
        successor: OperationId,
    },
    /// The client found that its input is damaged.
    DamagedInput,
    VmDeleted,
    /// The VM left the node with this name. The operation `successor` does the work again.
    NodeLost {
        node: String,
        successor: OperationId,
    },
    /// The node gave up a job. The reason comes from the host.
    Failed {
        reason: String,
    },
    /// The VM left the node with this name during a job.
    LeftNode {
        node: String,
    },
    /// The source of a clone left the node with this name, and lost its disks.
    SourceLeftNode {
        node: String,
    },
    /// The cluster was recovered from a state in which the job was running. The job may have finished.
    Recovered,
    /// A migration was given up before the hand-over. The VM is still on its source.
    MigrationFailed {
        reason: Message,
    },
    /// A live migration moved the VM to the node with this name, but the guest's memory was lost and it had to boot again.
    GuestRestarted {
        node: String,
    },
    /// A copy was dropped or the VM changed its node. Holm begins the work again when both copies are available.
    CopyInterrupted,
    /// The disks of a restore arrived, but its VM was not seen running. From cluster version 8.
    Incomplete {
        remains: Message,
    },
}

/// The state of an operation, as users see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum OperationState {
    Running,
    Succeeded,
    Failed,
    Cancelled,
}

impl Operation {
    /// The id of the operation that begins on `target` at `revision`. Apply also begins operations by itself, so it cannot take
    /// the id from a proposer. A digest gives ids that a short prefix distinguishes.
    pub fn id_for(target: Uuid, revision: Revision) -> OperationId {
        let digest = Sha256::new().chain_update(target).chain_update(revision.0.to_be_bytes()).finalize();
        let bytes = digest[..16].try_into().expect("SHA-256 has 32 bytes");
        OperationId(uuid::Builder::from_custom_bytes(bytes).into_uuid())
    }

    pub fn is_running(&self) -> bool {
        self.end.is_none()
    }

    pub fn state(&self) -> OperationState {
        match self.end.as_ref().map_or(OperationState::Running, |end| end.result.state()) {
            // The VM has its disks, but no client may take them for complete.
            OperationState::Succeeded if !self.losses().is_empty() => OperationState::Failed,
            state => state,
        }
    }

    /// The data that a salvage has replaced with zeros.
    pub fn losses(&self) -> &[crate::records::vm::LostData] {
        self.restore().map(|restore| restore.losses.as_slice()).unwrap_or_default()
    }

    /// The target, if it is a VM.
    pub fn vm(&self) -> Option<VmId> {
        (self.target.kind == Kind::Vm).then_some(VmId(self.target.id))
    }

    /// The operation's data, if it is a restore.
    pub fn restore(&self) -> Option<&Restore> {
        match &self.work {
            Work::Restore(restore) => Some(restore),
            _ => None,
        }
    }

    pub fn completion(&self) -> Option<&Completion> {
        self.restore()?.request.completion.as_ref()
    }

    /// The settings that a restore does not bring back.
    pub fn notes(&self) -> &[Message] {
        self.completion().map(|completion| completion.notes.as_slice()).unwrap_or_default()
    }

    /// The operation's data, if it is a job.
    pub fn job(&self) -> Option<&Job> {
        match &self.work {
            Work::Job(job) => Some(job),
            _ => None,
        }
    }

    /// The operation's data, if it is a migration.
    pub fn migration(&self) -> Option<&Migration> {
        match &self.work {
            Work::Migration(migration) => Some(migration),
            _ => None,
        }
    }

    /// The operation's data, if it works on a backup repository.
    pub fn backup_run(&self) -> Option<&Run> {
        match &self.work {
            Work::Backup(run) => Some(run),
            _ => None,
        }
    }

    /// Whether the VM must not run until the operation ends.
    pub fn keeps_vm_off(&self) -> bool {
        self.job().is_some_and(Job::needs_vm_off)
            || self.migration().is_some_and(|migration| !migration.is_live && migration.to.is_some())
    }

    /// Whether a cancellation leaves the target as it was before the operation.
    pub fn can_be_undone(&self) -> bool {
        !self.is_committing
            || self.restore().is_some_and(|restore| restore.created_vm)
            || self.job().is_some_and(Job::creates_vm)
    }
}

impl Work {
    /// The name of the kind.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Restore(_) => "restore",
            Self::Job(job) => job.kind(),
            Self::Migration(_) => "migration",
            Self::Mirror(MirrorWork::Resync(_)) => "resync",
            Self::Mirror(MirrorWork::Verify) => "verify",
            Self::Backup(run) => run.task.kind(),
        }
    }
}

impl OperationResult {
    /// Whether the job's disks may be complete, and must be kept.
    pub fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Succeeded | Self::Recovered)
    }

    pub fn state(&self) -> OperationState {
        match self {
            Self::Succeeded => OperationState::Succeeded,
            Self::Cancelled { .. } | Self::Superseded { .. } => OperationState::Cancelled,
            Self::DamagedInput
            | Self::VmDeleted
            | Self::NodeLost { .. }
            | Self::Failed { .. }
            | Self::LeftNode { .. }
            | Self::Recovered
            | Self::CopyInterrupted
            | Self::Incomplete { .. }
            | Self::MigrationFailed { .. }
            | Self::GuestRestarted { .. }
            | Self::SourceLeftNode { .. } => OperationState::Failed,
        }
    }
}

impl OperationState {
    /// Every state.
    pub const ALL: [Self; 4] = [Self::Running, Self::Succeeded, Self::Failed, Self::Cancelled];

    /// The state as users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }
}
