//! A VM of a cell, as the top knows it. The record itself is the cell's.
//!
//! ```text
//!  CreateCellVms          ChooseCells             ReportCell: built
//!  ─────────────► waiting ───────────► handed over ────────────────► built ── ReportCell: gone ──► (none)
//!                  ▲   │                    │
//!                  │   │ no cell, too long  │ RefuseCellVm: the cell has no host, and keeps nothing of it
//!     RetryCellVm  │   ▼                    │
//!                  └─ ERROR                 │
//!                  ▲                        │
//!                  └────────────────────────┘
//! ```
//!
//! The request stays until the VM is built: whatever fails before, another cell can be tried. A VM that was created in its cell,
//! or came with it, is built from its first report on.

use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use crate::values::id::{ClusterId, NetworkId, Revision, Timestamp, VmId};
use crate::values::message::Message;
use crate::values::resources::Size;
use crate::values::secret::Digest;
use crate::values::shared::{Scoped, Shared};

use super::node::HypervisorKind;
use super::port::Mac;
use super::vm::{TaskState, VmMetadata, VmStatus};

/// One VM of a cell, or one that waits for a cell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CellVm {
    /// The VM has the same id in its cell.
    pub id: VmId,
    /// Project and name. Names of VMs that were created in different cells may be equal.
    pub name: Scoped,
    /// None while the VM waits for a cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<ClusterId>,
    pub status: VmStatus,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_state: Option<TaskState>,
    /// Name of the VM's node in its cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<Shared<String>>,
    /// The hypervisor of that node. None without a node, and if the cell or the top is too old to report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hypervisor: Option<HypervisorKind>,
    /// The VM's network interfaces, if the cell has reported them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<CellPort>,
    #[serde(default, skip_serializing_if = "VmMetadata::is_empty")]
    pub metadata: VmMetadata,
    pub size: Size,
    /// Names of flavor and image.
    pub flavor: Shared<String>,
    pub image: Shared<String>,
    /// Why the status is what it is, if the cell says more than the status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<Shared<Message>>,
    /// Revision of the VM's record in its cell; 0 before the cell has reported the VM.
    pub reported: Revision,
    /// Whether the VM was created in its cell, where it uses what the top has lent of its project's quota.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_site: bool,
    /// Whether somebody asked for the VM's deletion, which the top has yet to bring to the cell.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delete_asked: bool,
    /// The request, until the VM is built.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<Shared<CellRequest>>,
    /// Its move to another cell; kept after it failed, with the reasons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moving: Option<Shared<CellMove>>,
    /// The settings that the VM could not keep in its last completed move, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub move_changes: Vec<String>,
    pub created_at: Timestamp,
    /// When the VM's present cell was chosen; none for a VM that was created in its cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chosen_at: Option<Timestamp>,
    /// When the status last changed, as far as the top knows.
    pub updated_at: Timestamp,
    pub revision: Revision,
}

/// Quota that is kept for a VM which its cell has not reported yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReservedQuota {
    pub project: String,
    pub size: Size,
    pub at: Timestamp,
}

impl ReservedQuota {
    /// Ends a reservation whose request may never have reached the cell.
    pub const LIFETIME_MS: u64 = 10 * 60_000;

    pub fn is_in_force(&self, now: Timestamp) -> bool {
        now.0.abs_diff(self.at.0) < Self::LIFETIME_MS
    }
}

/// A network interface of a VM of a cell. The top does not have the cell's networks, so it stores their names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CellPort {
    pub network: String,
    pub network_id: NetworkId,
    pub mac: Mac,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<Ipv4Addr>,
    /// Published ports, such as `8080:80`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publish: Vec<String>,
}

/// A request for a VM that is not built yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CellRequest {
    /// Body of `POST /v1/vms`, as the cell is to get it.
    pub body: String,
    /// Name of the user who requested the VM.
    pub actor: String,
    pub demands: Demands,
    /// When the present wait for a cell began.
    pub waiting_since: Timestamp,
    /// Revision that the present cell had reported when it was chosen. The cell gets it with the request: a request that is older
    /// than the cell's idempotency window can no longer take effect.
    pub seen: Revision,
    /// Revision at which the present cell was chosen. It tells this hand-over from all others, also after the top was restored.
    pub attempt: Revision,
    /// Why cells did not take the VM, the latest reason of each cell.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refusals: Vec<CellRefusal>,
}

/// What a VM demands of its cell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Demands {
    /// The only cell that may run the VM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<ClusterId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Traits that its node must have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub traits: Vec<String>,
    /// Digest of the image's bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<Digest>,
    /// Whether the VM goes to ERROR at once if no cell takes it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fail: bool,
    /// Whether the requester is limited to cells. The removal of `cell` then deletes the request. From version 9.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_confined: bool,
}

/// The move of a VM, with its disk, to another cell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CellMove {
    pub to: ClusterId,
    pub phase: MovePhase,
    /// Revision at which the move began. It tells requests of this move from those of others.
    pub began: Revision,
    /// Revisions that the two cells had reported before they were asked for something, for their idempotency windows.
    pub seen_here: Revision,
    pub seen_there: Revision,
    /// Whether the VM is started again at the end.
    pub was_on: bool,
    /// True until the new cell has a place for the VM. Until then the move has not stopped the VM, and `was_on` is false. Moves that
    /// begin before cluster version 6 skip this step, and take `was_on` from the last status that the cell reported.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_preparing: bool,
    /// The settings that the VM cannot keep in the new cell, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<String>,
    /// Whether the VM used the share of a quota that its cell has. Since the move began, it uses the quota itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_site: bool,
    /// Why cells did not take the VM, the latest reason of each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refusals: Vec<CellRefusal>,
}

/// How far a move is. Each phase is recorded before the next begins, so that any leader can go on.
///
/// ```text
///  Copying ──────► Switching ──────► (in the new cell)
///     │                │
///     └──► Abandoning ◄┘ the VM was changed, or the new cell does not take it
///              │
///              └──► Ended: in its cell as before
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MovePhase {
    /// The VM is stopped, and its disk copied.
    Copying {
        done_bytes: u64,
        total_bytes: u64,
    },
    /// The new cell has a copy, off. The VM is deleted in its cell if it is still as of this revision of its record there; from then on
    /// the copy is the VM.
    Switching {
        copied: Revision,
    },
    /// The copy, or what there is of it, is removed.
    Abandoning {
        message: Message,
    },
    Ended,
}

/// Why a cell did not take a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CellRefusal {
    pub cell: ClusterId,
    /// The rule that refused, or `cell` if the cell itself did.
    pub by: String,
    pub message: Message,
    pub at: Timestamp,
}

impl CellVm {
    pub fn project(&self) -> &str {
        &self.name.0
    }

    pub fn name(&self) -> &str {
        &self.name.1
    }

    /// The cell that has the VM, or else the one that its request names.
    pub fn site(&self) -> Option<ClusterId> {
        self.cell.or_else(|| self.request.as_ref()?.demands.cell)
    }

    /// Whether the VM waits for a cell.
    pub fn waits(&self) -> bool {
        self.cell.is_none() && self.status == VmStatus::Build
    }

    /// Whether the top has yet to do something about the VM: to choose a cell, to hand it over, or to have it deleted.
    pub fn is_pending(&self) -> bool {
        self.request.is_some() || self.delete_asked || self.move_under_way().is_some()
    }

    /// The VM's move to another cell, unless it has ended.
    pub fn move_under_way(&self) -> Option<&CellMove> {
        self.moving.as_deref().filter(|moving| moving.phase != MovePhase::Ended)
    }

    /// Whether the VM was built in its cell, which alone decides on it from then on.
    pub fn is_built(&self) -> bool {
        self.request.is_none()
    }
}
