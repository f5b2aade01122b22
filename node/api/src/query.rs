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
    /// The state includes every write that was acknowledged before the request.
    #[default]
    Linearizable,
    /// The responding node's local copy of the state. This works without a leader.
    Stale,
}

/// Query parameters for reading one record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct ReadQuery {
    /// `linearizable` (default) or `stale`.
    #[param(inline)]
    pub consistency: Consistency,
}

/// Declares the query of a list: the fields for its pages, and its own.
macro_rules! list_query {
    ($(#[$doc:meta])* pub struct $name:ident { $($fields:tt)* }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
        #[serde(deny_unknown_fields, default)]
        #[into_params(parameter_in = Query)]
        pub struct $name {
            /// Page size, from 1 to 1000. The default is 100.
            #[serde(skip_serializing_if = "Option::is_none")]
            #[param(minimum = 1, maximum = 1000)]
            pub limit: Option<u32>,
            /// The value of `next` from the previous page.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub marker: Option<String>,
            /// `linearizable` (default) or `stale`.
            #[param(inline)]
            pub consistency: Consistency,
            $($fields)*
        }

        impl $crate::query::Paged for $name {
            fn page(self) -> ListQuery {
                ListQuery { limit: self.limit, marker: self.marker, consistency: self.consistency }
            }
        }
    };
}
pub(crate) use list_query;

/// The query of a list.
pub trait Paged {
    fn page(self) -> ListQuery;
}

list_query! {
    /// Query parameters for a list.
    pub struct ListQuery {}
}

list_query! {
    /// Query parameters for a list of records that belong to projects.
    pub struct ProjectListQuery {
        /// Lists the records of all projects, not only those of `Holm-Project`.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        pub all_projects: bool,
    }
}

list_query! {
    /// Query parameters for the list of VMs.
    pub struct VmListQuery {
        /// Returns only VMs on this node (name or id).
        #[serde(skip_serializing_if = "Option::is_none")]
        pub node: Option<String>,
        /// Returns only VMs in this cell (name or id).
        #[serde(skip_serializing_if = "Option::is_none")]
        pub cell: Option<String>,
        /// Returns only VMs with this status. `MIGRATING` returns the VMs that have a `migration`.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[param(inline)]
        pub status: Option<VmStatus>,
        /// Returns only the VM with this name.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub name: Option<String>,
        /// Returns only VMs with this IP address or MAC address.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub address: Option<String>,
        /// Returns only VMs that have all of these tags. The handler reads the repeated parameter itself.
        #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty")]
        pub tag: Vec<String>,
        /// Lists the records of all projects, not only those of `Holm-Project`.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        pub all_projects: bool,
    }
}

/// Query parameters for a VM's console log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct LogQuery {
    /// Number of bytes from the end of the log, at most 16777216. The default is 65536.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 16_777_216)]
    pub bytes: Option<u64>,
    /// Keeps the response open and streams new output from the guest.
    pub follow: bool,
}

/// Query parameters for a VM backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct BackupQuery {
    /// Maximum number of seconds for which the guest is paused, at most 3600. The default is 60.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 3600)]
    pub max_pause_s: Option<u32>,
    /// The latest format that the client can store. The default is 1. A VM with local volumes needs 2, and one
    /// with security groups, bandwidth limits or extra addresses needs 3. One with an initramfs or without a seed needs 4.
    /// Below 5, the setting `screen` is left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<u32>,
    /// Also sends the volumes that backups leave out.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub all_volumes: bool,
}

/// Query parameters for a connection to a guest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TunnelQuery {
    /// TCP port of the guest.
    #[param(minimum = 1, maximum = 65_535)]
    pub port: u16,
}

/// Query parameters for an image upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct CreateImageQuery {
    pub name: String,
    /// `kernel`, or any other kind for a disk. Holm detects the format of a disk, and an initramfs, from the content.
    #[param(inline)]
    pub kind: ImageKind,
    /// Name of the file. It identifies the distribution, or a piece of a split disk, if the content does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_name: Option<String>,
    /// Uses the data sent to `/v1/uploads/{upload}` instead of the body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<Uuid>,
    /// Imports the file even if it is shorter than its partition table or file system, or differs from its manifest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_damaged: bool,
}

/// Query parameters for one part of an upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct UploadQuery {
    /// Offset in the file at which the body begins. It must equal the number of bytes received so far.
    pub offset: u64,
}

/// Query parameters for creating a VM.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct CreateVmQuery {
    /// Explains the placement on every node instead of creating the VM.
    pub dry_run: bool,
}

/// Query parameters for draining a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct DrainQuery {
    /// Reports the planned action for each VM instead of draining the node.
    pub dry_run: bool,
}

/// Query parameters for allocation candidates, except the repeatable `required` and `member_of`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct CandidatesQuery {
    /// Name or id of a flavor. Specify either this or `resources`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flavor: Option<String>,
    /// Amounts that the VM requests, by resource class, for example `VCPU:2,MEMORY_MB:1024,CUSTOM_GPU:1`. Holm adds the
    /// VMM's own memory, as it does for flavors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<String>,
    /// Maximum number of candidates and of refusal messages, from 1 to 1000. The default is 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u32>,
    /// `linearizable` (default) or `stale`.
    #[serde(default)]
    #[param(inline)]
    pub consistency: Consistency,
}

/// Query parameters for events.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct EventsQuery {
    /// Returns only events after this revision. If you omit it, a stream begins with the next event, and a list begins
    /// with the oldest stored event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// `true` (the default) returns a stream of server-sent events. `false` returns a JSON list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follow: Option<bool>,
    /// Maximum length of a JSON list, from 1 to 1000. The default is 100.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u32>,
}

/// Query parameters for deleting a VM.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub struct DeleteVmQuery {
    /// If the VM's cell is not responding, stores the request and deletes the VM when the cell returns. Without this
    /// parameter, the request is refused.
    pub when_back: bool,
    /// Deletes the data at once, instead of moving it to the trash.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub purge: bool,
}

/// Query parameters for leaving a top.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct LeaveTopQuery {
    /// Leaves even if the top cannot be reached. You must then also remove this cell at the top.
    pub without_top: bool,
}

/// Query parameters for removing a cell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct RemoveCellQuery {
    /// Confirms that the cell is permanently lost. VMs that were being handed over to it are placed in other cells.
    pub confirm_cell_gone: bool,
}

/// Query parameters for removing a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct RemoveNodeQuery {
    /// Confirms that the host is powered off and stays off. The claims of its VMs are released.
    pub confirm_node_off: bool,
}
