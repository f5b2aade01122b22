//! Operations: long jobs with progress, a result and cancellation.
//!
//! Kinds, steps and result codes are strings that come with a description, so that a client can show those of a later release.

use std::collections::BTreeMap;

pub use holm_model::operation::OperationState;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::query::{Consistency, ListQuery, list_query};
use crate::time::Timestamp;

macro_rules! kinds {
    ($($kind:ident $name:literal;)*) => {
        /// The kinds of operations that this release knows. Responses have them as strings.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum OperationKind {
            $($kind,)*
        }

        impl OperationKind {
            pub const ALL: &[Self] = &[$(Self::$kind,)*];

            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                }
            }
        }
    };
}

kinds! {
    Restore "restore";
    Snapshot "snapshot";
    SnapshotRestore "snapshot-restore";
    Clone "clone";
    Rebuild "rebuild";
    Image "image";
    TrashRestore "trash-restore";
    Migration "migration";
    Resync "resync";
    Verify "verify";
    Backup "backup";
    BackupCheck "backup-check";
    BackupPrune "backup-prune";
    BackupDrill "backup-drill";
    BackupScan "backup-scan";
    Drain "drain";
    Return "return";
    Evacuation "evacuation";
    Rebalance "rebalance";
    RollingReboot "rolling-reboot";
    Shutdown "shutdown";
    KeyRotation "key-rotation";
    Move "move";
    SiteApplication "site-application";
    Rollout "rollout";
    SiteRestore "site-restore";
    VolumeRestore "volume-restore";
    Download "download";
    Upgrade "upgrade";
    Adoption "adoption";
}

/// A long job, such as the restore of a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Operation {
    pub id: Uuid,
    /// For example, `restore`, `snapshot`, `migration` or `drain`. Later releases add more kinds.
    pub kind: String,
    pub description: String,
    pub project: String,
    pub target: OperationTarget,
    /// The parameters of this kind of operation. A restore has `source`, `taken_at`, `created_vm` and, unless it is a move
    /// between cells, `place`. A migration has `from`, `mode` (`live` or `cold`) and `cause`. It gets `to` with its
    /// destination, and `pause_ms` when the guest's pause has been measured.
    pub details: BTreeMap<String, String>,
    /// The caller who began the operation.
    pub actor: String,
    /// The node that does the work. Null while the target has no node.
    pub node: Option<String>,
    /// The cell that runs the operation, if you requested it through the top.
    pub cell: Option<String>,
    pub state: OperationState,
    /// Null when the operation has finished. Progress changes without a new `revision`.
    pub progress: Option<OperationProgress>,
    /// The next step, if the operation is waiting for you.
    pub next_step: Option<String>,
    /// The command that continues the operation, if it is waiting for the client.
    pub continue_command: Option<String>,
    /// The places in the web page for the commands in `result`, `warnings` and `next_step`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next_actions: Vec<crate::check::NextAction>,
    /// Whether the operation can be cancelled without `force`.
    pub may_cancel: bool,
    /// Null while the operation is running.
    pub result: Option<OperationResult>,
    pub started_at: Timestamp,
    pub finished_at: Option<Timestamp>,
    pub revision: u64,
    /// Warnings about the result. Some are returned only by the request that begins the operation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The record that an operation works on. It may have been deleted since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OperationTarget {
    /// For example, `vm`, `node` or `cluster`. Later releases add more kinds.
    pub kind: String,
    /// For a node, a site file or a rollout, the id of the cluster.
    pub id: Uuid,
    pub name: String,
}

/// The progress of a running operation. It is about one second old.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OperationProgress {
    /// For example, `waiting_for_node`, `queued`, `copying_disks`, `copying_memory` or `unknown`.
    pub step: String,
    /// A description of the step.
    pub message: String,
    /// For a restore, the bytes of the compressed disk that the node has received.
    pub done_bytes: u64,
    /// Null if the size is not known.
    pub total_bytes: Option<u64>,
}

/// The result of a finished operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OperationResult {
    /// For example, `succeeded`, `cancelled`, `vm_deleted`, `migration_failed` or `guest_restarted`.
    pub code: String,
    /// The arguments of the code: `by`, `node`, `reason` or `successor`.
    pub args: BTreeMap<String, String>,
    /// A description of the result.
    pub message: String,
}

/// The fields that every path in `Holm-Wait` returns. An operation has them too, except for `confirms`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WaitStatus {
    pub state: OperationState,
    /// Null when the work has finished.
    pub progress: Option<OperationProgress>,
    /// What to do if the work makes no progress.
    pub next_step: Option<String>,
    /// Null while the work is running.
    pub result: Option<OperationResult>,
    /// `effect` if a success means that the work is done. `record` if it means only that the cluster has stored the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirms: Option<String>,
}

impl WaitStatus {
    pub fn running(step: &str, message: impl Into<String>) -> Self {
        let progress = OperationProgress {
            step: step.to_owned(),
            message: message.into(),
            done_bytes: 0,
            total_bytes: None,
        };
        Self {
            state: OperationState::Running,
            progress: Some(progress),
            next_step: None,
            result: None,
            confirms: None,
        }
    }

    pub fn ended(state: OperationState, code: &str, message: impl Into<String>) -> Self {
        let result =
            OperationResult { code: code.to_owned(), args: BTreeMap::new(), message: message.into() };
        Self { state, progress: None, next_step: None, result: Some(result), confirms: None }
    }

    pub fn succeeded(message: impl Into<String>) -> Self {
        Self::ended(OperationState::Succeeded, "succeeded", message)
    }

    pub fn failed(code: &str, message: impl Into<String>) -> Self {
        Self::ended(OperationState::Failed, code, message)
    }

    /// A success that no node has confirmed.
    pub fn recorded() -> Self {
        let message = "The request is recorded. This does not confirm that the nodes have acted on it";
        Self { confirms: Some("record".to_owned()), ..Self::succeeded(message) }
    }

    /// Empty when the work has finished.
    pub fn step(&self) -> &str {
        self.progress.as_ref().map_or("", |progress| &progress.step)
    }

    /// Empty while the work is running.
    pub fn code(&self) -> &str {
        self.result.as_ref().map_or("", |result| &result.code)
    }

    /// The description of the result, or else of the progress.
    pub fn message(&self) -> &str {
        let progress = self.progress.as_ref().map_or("", |progress| &progress.message);
        self.result.as_ref().map_or(progress, |result| &result.message)
    }

    pub fn advise(self, next_step: Option<String>) -> Self {
        Self { next_step, ..self }
    }
}

/// Query of `GET /v1/waits/{wait}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct WaitQuery {
    /// The cell that does the work. `Holm-Wait` includes it where it is needed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    /// The wait for a rollout fails if a cell still has a new problem this long after the end of a soak. The default is 300.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem_timeout_s: Option<u32>,
}

/// Body of `POST /v1/operations/{operation}/cancel`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct CancelOperation {
    /// Cancels the operation even if its node may already have replaced data.
    pub force: bool,
    /// Reports that the client's input is damaged. The operation then ends as `failed`.
    pub damaged_input: bool,
}

list_query! {
    /// Query of `GET /v1/operations`.
    pub struct OperationListQuery {
        /// Only operations in this state.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[param(inline)]
        pub state: Option<OperationState>,
        /// Only operations of this kind.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub kind: Option<String>,
        /// Only operations on this VM (name or id), which may be in a cell or deleted.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub vm: Option<String>,
        /// Only operations on this node (name or id).
        #[serde(skip_serializing_if = "Option::is_none")]
        pub node: Option<String>,
        /// Lists the operations of this cell (name or id) instead of the top's own.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub cell: Option<String>,
        /// Lists records of every project, not only that of `Holm-Project`.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        pub all_projects: bool,
    }
}

/// Query of `GET /v1/operations/{operation}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct OperationQuery {
    /// `linearizable` (default) or `stale`.
    #[param(inline)]
    pub consistency: Consistency,
    /// The cell that runs the operation (name or id). Without it, a top searches its own operations and then its cells.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
}

/// Query of `POST /v1/operations/{operation}/cancel`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct CancelOperationQuery {
    /// The cell that runs the operation (name or id). Without it, a top searches its own operations and then its cells.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
}
