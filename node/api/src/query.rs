//! Query parameters: the CLI writes them, the node reads them and refuses unknown ones, so that a typing error is never
//! a filter that silently does nothing.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::image::ImageKind;
use crate::vm::VmStatus;

/// How recent the state of a read must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Consistency {
    /// Holds every write acknowledged before the request.
    #[default]
    Linearizable,
    /// The answering node's own copy of the state; works without a leader.
    Stale,
}

/// Query of a read of one record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct ReadQuery {
    /// `linearizable` (default) or `stale`.
    #[param(inline)]
    pub consistency: Consistency,
}

/// Query of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct ListQuery {
    /// 1 to 1000, 100 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u32>,
    /// `next` of the previous page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub marker: Option<String>,
    /// `linearizable` (default) or `stale`.
    #[param(inline)]
    pub consistency: Consistency,
}

/// Query of a list of records that belong to projects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct ProjectListQuery {
    /// 1 to 1000, 100 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u32>,
    /// `next` of the previous page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub marker: Option<String>,
    /// `linearizable` (default) or `stale`.
    #[param(inline)]
    pub consistency: Consistency,
    /// Lists records of every project, not only that of `Holm-Project`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub all_projects: bool,
}

/// Query of the list of VMs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct VmListQuery {
    /// 1 to 1000, 100 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u32>,
    /// `next` of the previous page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub marker: Option<String>,
    /// `linearizable` (default) or `stale`.
    #[param(inline)]
    pub consistency: Consistency,
    /// Only VMs on this node (name or id).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Only VMs in this cell (name or id).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    /// Only VMs in this status.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(inline)]
    pub status: Option<VmStatus>,
    /// Only the VM with this name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Lists records of every project, not only that of `Holm-Project`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub all_projects: bool,
}

impl From<ProjectListQuery> for ListQuery {
    fn from(ProjectListQuery { limit, marker, consistency, .. }: ProjectListQuery) -> Self {
        Self { limit, marker, consistency }
    }
}

impl From<VmListQuery> for ListQuery {
    fn from(VmListQuery { limit, marker, consistency, .. }: VmListQuery) -> Self {
        Self { limit, marker, consistency }
    }
}

/// Query of a VM's console log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct LogQuery {
    /// Number of bytes from the end of the log: 65536 if not given, at most 16777216.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 16_777_216)]
    pub bytes: Option<u64>,
    /// Keeps the answer open for new output of the guest.
    pub follow: bool,
}

/// Query of a VM's backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct BackupQuery {
    /// For how many seconds the guest may be paused: 60 if not given, at most 3600.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 3600)]
    pub max_pause_s: Option<u32>,
}

/// Query of a connection to a guest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TunnelQuery {
    /// TCP port of the guest.
    #[param(minimum = 1, maximum = 65_535)]
    pub port: u16,
}

/// Query of an image upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct CreateImageQuery {
    pub name: String,
    /// `kernel`, or any other kind for a disk, whose format is recognised by its content.
    #[param(inline)]
    pub kind: ImageKind,
    /// Name of the file. It identifies the distribution, or a piece of a split disk, if the content does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_name: Option<String>,
    /// Uses the data sent to `/v1/uploads/{upload}` instead of the body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<Uuid>,
    /// Imports the file although it is shorter than its partition table or file system, or differs from its manifest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_damaged: bool,
}

/// Query of a part of an upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct UploadQuery {
    /// Offset in the file at which the body begins: the number of bytes received so far.
    pub offset: u64,
}

/// Query of the creation of a VM.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct CreateVmQuery {
    /// Creates nothing, and explains the request on every node instead.
    pub dry_run: bool,
}

/// Query of the drain of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct DrainQuery {
    /// Changes nothing, and reports what would happen to each VM there instead.
    pub dry_run: bool,
}

/// Query of the allocation candidates, without `required` and `member_of`, which may be repeated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct CandidatesQuery {
    /// Name or id of a flavor; give this or `resources`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flavor: Option<String>,
    /// Amounts that the VM asks for, by resource class, as in Placement: `VCPU:2,MEMORY_MB:1024,CUSTOM_GPU:1`. The
    /// VMM's own memory comes on top, as it does for flavors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<String>,
    /// Greatest number of candidates, and of refusals in words; 1 to 1000, 100 if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u32>,
    /// `linearizable` (default) or `stale`.
    #[serde(default)]
    #[param(inline)]
    pub consistency: Consistency,
}

/// Query of the events.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct EventsQuery {
    /// Only events after this revision. Without it, a stream begins with the next event, and a list with the oldest
    /// event kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// `true` (default): a stream of server-sent events. `false`: a JSON list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follow: Option<bool>,
    /// Greatest length of a JSON list: 1 to 1000, 100 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u32>,
}

/// Query of the deletion of a VM.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub struct DeleteVmQuery {
    /// If the VM's cell does not answer: keeps the request, and deletes the VM when the cell is back. Refused otherwise.
    pub when_back: bool,
}

/// Query of the departure from a top.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct LeaveTopQuery {
    /// Leaves although the top cannot be reached; it has to remove this cell itself.
    pub without_top: bool,
}

/// Query of the removal of a cell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct RemoveCellQuery {
    /// Confirms that the cell is gone for good: VMs that were being handed over to it go to other cells.
    pub confirm_cell_gone: bool,
}

/// Query of the removal of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct RemoveNodeQuery {
    /// Confirms that the machine is off and stays off: the claims of its VMs end.
    pub confirm_node_off: bool,
}
