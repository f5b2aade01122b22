//! What a top and its cells say to each other, as JSON. The two may be of different releases: fields are only added, with
//! defaults.

use std::time::Duration;

use holm_api::VmBackup;
use holm_model::cell::{AsOf, CellSummary};
use holm_model::cells::Tally;
use holm_model::command::CellVmReport;
use holm_model::secret::Digest;
use holm_model::{ClusterId, ImageId, Revision, VmId};
use serde::{Deserialize, Serialize};

pub use super::host_exchange::{HOST_PLAN, HOSTS, HostCall, HostOrder, ReleaseOrder, UpdateReply};
pub use super::site_exchange::{
    ApprovedAt, Evidence, Expected, SITE_STATES, SiteCall, SiteOrder, SiteReply, SiteState, SiteStates,
    StatesQuery, UNDO_PLAN, UndoQuery,
};
pub use super::wanted_image::WantedImage;

/// Calls that only cells make.
pub const JOIN: &str = "/v1/from-cells/join";
pub const CLASHES: &str = "/v1/from-cells/clashes";
pub const LINK: &str = "/v1/from-cells/link";
pub const LEAVE: &str = "/v1/from-cells/leave";
pub const SECRET: &str = "/v1/from-cells/secret";
pub const AUDIT: &str = "/v1/from-cells/audit/copy";
/// Calls that only a top makes.
pub const FROM_TOP: &str = "/v1/from-top/";
pub const UPDATES: &str = "/v1/from-top/news";
pub const IMAGE: &str = "/v1/from-top/image";
pub const COMMON: &str = "/v1/from-top/common";
pub const VM: &str = "/v1/from-top/vms";
pub const SITE: &str = "/v1/from-top/site";
pub const SITE_PLAN: &str = "/v1/from-top/site-plan";

/// The header of a hand-over that names the top's generation: a request from before a recovery of the top comes too late.
pub const GENERATION: &str = "holm-top-generation";

/// The header of a [`LINK`] with the cell's id. It proves nothing, but distinguishes a wrong secret from a removed cell.
pub const CELL_ID: &str = "holm-cell-id";

/// The header of a [`LINK`] that the cell closes at once. A request of the top on it would be lost.
pub const PROBE: &str = "holm-probe";

/// The header of a [`LINK`] with the cell's session. If the response has it too, the connection has [frames](holm_node_base::peer::frames).
pub const SESSION: &str = "holm-link-session";

/// The longest time for which a cell holds a poll.
pub const HOLD_MAX: Duration = Duration::from_secs(4 * 3_600);

/// The protocol to which the connection of a [`LINK`] is upgraded: HTTP/1.1 in the other direction.
pub const PROTOCOL: &str = "holm-cell";

/// A cluster that wants to be a cell.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Join {
    pub cell: ClusterId,
    pub name: String,
    /// Digest of the secret by which it will prove its identity.
    pub secret: Digest,
}

/// The digests of the calling cell's secret, and of the one that replaces it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct NewSecret {
    pub former: Digest,
    pub secret: Digest,
}

/// The top that a cell has joined.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Joined {
    pub id: ClusterId,
    pub name: String,
}

/// Projects and names of VMs: those of a cell that is about to join, and those of them that the top has too.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Names {
    pub names: Vec<(String, String)>,
}

/// Most names in one [`Names`], so that it stays below the limit of a JSON body.
pub const NAMES_AT_ONCE: usize = 1_000;

/// A request for an update.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct UpdateQuery {
    /// Revision of the cell's state up to which the top knows its VMs.
    pub since: Revision,
    /// How long to wait for changes, in milliseconds.
    #[serde(default)]
    pub wait_ms: u64,
    /// Whether the ids of all VMs are wanted.
    #[serde(default)]
    pub with_ids: bool,
    /// Where the top is now, and by which authority it is known.
    #[serde(default)]
    pub addresses: Vec<String>,
    #[serde(default)]
    pub fingerprint: Option<Digest>,
    /// Those of `addresses` that belong to no node. Cells of earlier releases use them like the others.
    #[serde(default)]
    pub standby: Vec<String>,
    /// The digest of the latest update. With it, the cell waits for a change for up to [`HOLD_MAX`] instead of `wait_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known: Option<Digest>,
    /// The longest time between two beats that the top accepts. None for the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval_s: Option<u32>,
}

/// The changes in a cell since a revision.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CellUpdate {
    /// Revision up to which the VMs that have changed are in `vms`.
    pub revision: Revision,
    /// Whether there are further changes.
    #[serde(default)]
    pub has_more: bool,
    pub summary: CellSummary,
    pub vms: Vec<CellVmReport>,
    /// VMs that were deleted since, as far as the cell remembers.
    #[serde(default)]
    pub deleted: Vec<VmId>,
    /// Numbers of all VMs of the cell.
    pub tally: Tally,
    #[serde(default)]
    pub ids: Option<Vec<VmId>>,
    /// The cell holds to what the top had written by then for all its cells.
    #[serde(default)]
    pub common: AsOf,
    /// Whether the cell's release reports the hypervisors and ports of its VMs.
    #[serde(default)]
    pub has_details: bool,
    /// Changes when the top must request [`SITE_STATES`] again. None before 0.6.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sites: Option<Digest>,
    /// Covers the fields that do not depend on the query, except `revision`. None before 0.6.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<Digest>,
}

/// How far a cell is with an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ImageState {
    /// The cell has the image, under this id.
    Held(ImageId),
    /// It fetches the image, and has so many bytes.
    Fetching(u64),
    /// The window of its link is closed. Only a prefetch gets this.
    Waiting,
}

/// Asks a cell to create the copy of a VM that moves there.
#[derive(Clone, Serialize, Deserialize)]
pub struct RestoreCopy {
    pub record: VmBackup,
    /// The ids that the record's images have in that cell.
    pub images: Vec<ImageId>,
}

/// The value of a setting, such as an address, that a cell cannot give to the copy of a VM.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RefusedValue {
    pub value: String,
    pub reason: String,
}

/// Asks a cell to have nothing of a VM, now and later.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TakeBack {
    /// Key under which the VM was handed over, and the revision that went with it.
    pub key: String,
    pub seen: Revision,
    /// Whether the VM goes even if it was built.
    pub even_if_built: bool,
}

/// Asks a cell to delete a VM that another cell has a whole copy of, if it is still as it was copied.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Release {
    pub key: String,
    /// A revision of the cell from before the first request with this key.
    pub seen: Revision,
    /// Revision of the VM's record as it was copied.
    pub copied: Revision,
}

/// What became of a [`Release`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Released {
    /// This request, or an earlier one with its key, deleted the VM.
    Released,
    /// The VM was changed after it was copied, and stays.
    Changed,
    /// Somebody else deleted the VM.
    Deleted,
}

/// What became of a [`TakeBack`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TakenBack {
    /// The cell has nothing of the VM, and will not create it.
    Gone,
    /// The VM is being deleted.
    Going,
    /// The cell has built the VM, and keeps it.
    Built,
}
