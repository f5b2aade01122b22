//! Commands about cells: those of a top about its cells and their VMs, and that of a cell about its top.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::records::access::AccessToken;
use crate::records::cell::{AsOf, CellSummary, Top, Withdrawal};
use crate::records::cell_vm::{CellPort, Demands, MovePhase};
use crate::records::flavor::Flavor;
use crate::records::guest::Keypair;
use crate::records::node::HypervisorKind;
use crate::records::project::Project;
use crate::records::vm::{TaskState, VmMetadata, VmStatus};
use crate::values::id::{ClusterId, JoinTokenId, Revision, Timestamp, VmId};
use crate::values::message::Message;
use crate::values::resources::{ResourceClass, Resources, Size};
use crate::values::secret::Digest;
use crate::values::version::Feature;

/// Admits a cluster as a cell. A cluster that is a cell already gets the new name and secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddCell {
    pub token: JoinTokenId,
    pub cell: ClusterId,
    pub name: String,
    /// Digest of the secret by which the cell will prove its identity.
    pub secret: Digest,
}

/// Changes whether a cell gets new VMs, and whether it keeps those that it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetCellEnabled {
    pub cell: ClusterId,
    pub enabled: bool,
    /// Moves the cell's VMs to other cells.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drain: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Removes a cell. Its VMs run on there; the top forgets them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveCell {
    pub cell: ClusterId,
    /// An operator's statement that the cell is gone for good. Needed while VMs are being handed over to it: they go to other
    /// cells then, and would run twice if it came back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirm_cell_gone: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Creates VMs that cells are to run. Each is created or refused by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateCellVms {
    pub vms: Vec<NewCellVm>,
}

/// One VM of a [`CreateCellVms`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewCellVm {
    pub id: VmId,
    pub name: String,
    pub size: Size,
    /// Names of flavor and image, for lists.
    pub flavor: String,
    pub image: String,
    /// Body of `POST /v1/vms`, as the cell is to get it.
    pub body: String,
    #[serde(default)]
    pub demands: Demands,
    #[serde(default, skip_serializing_if = "VmMetadata::is_empty")]
    pub metadata: VmMetadata,
    /// Whether the name needs to be free only in the demanded cell.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_name_per_cell: bool,
}

/// The leader's choice of cells for waiting VMs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChooseCells {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub chosen: Vec<ChosenCell>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused: Vec<NoCell>,
}

/// A VM and the cell chosen for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChosenCell {
    pub vm: VmId,
    pub cell: ClusterId,
}

/// A VM that no cell can take now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoCell {
    pub vm: VmId,
    /// What each rule refused, in words.
    pub message: Message,
    /// Whether the VM goes to ERROR.
    pub give_up: bool,
}

/// News of a cell. VMs that the top did not know are added, those in `gone` removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportCell {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub cell: ClusterId,
    /// Whether the leader reaches the cell, and knows all that the cell has to tell.
    pub up: bool,
    /// None if there is no news.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<CellSummary>,
    /// Revision of the cell's state up to which the top now knows its VMs.
    #[serde(default)]
    pub known: Revision,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vms: Vec<CellVmReport>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gone: Vec<VmId>,
    /// What the cell has copied of the records that the top writes for all cells, if all its VMs up to `known` are known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub common: Option<AsOf>,
}

/// One VM of a [`ReportCell`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CellVmReport {
    pub id: VmId,
    pub project: String,
    pub name: String,
    pub status: VmStatus,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_state: Option<TaskState>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    pub size: Size,
    #[serde(default)]
    pub flavor: String,
    #[serde(default)]
    pub image: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    pub created_at: Timestamp,
    /// Revision of the VM's record in its cell.
    pub revision: Revision,
    /// Whether the VM was created in its cell, not handed over by the top.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_site: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hypervisor: Option<HypervisorKind>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<CellPort>,
    #[serde(default, skip_serializing_if = "VmMetadata::is_empty")]
    pub metadata: VmMetadata,
}

impl CellVmReport {
    /// Whether the report has fields that need `Feature::CellVmDetails`.
    pub fn has_details(&self) -> bool {
        self.hypervisor.is_some() || !self.ports.is_empty() || !self.metadata.is_empty()
    }

    /// The report without the fields that a cluster of `version` cannot store.
    pub fn for_version(self, version: u32) -> Self {
        match version >= Feature::CellVmDetails.version() {
            true => self,
            false => Self { hypervisor: None, ports: Vec::new(), metadata: VmMetadata::default(), ..self },
        }
    }
}

/// States that the chosen cell did not take a VM, and has nothing of it nor ever will: another cell may be chosen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefuseCellVm {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub vm: VmId,
    pub cell: ClusterId,
    pub message: Message,
}

/// Deletes a VM that no cell has, or has it deleted in its cell as soon as that is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteCellVm {
    pub vm: VmId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Lets a VM wait for a cell again, after none took it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetryCellVm {
    pub vm: VmId,
}

/// In a cell: joins a top, takes a change of its addresses over, or leaves it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetTop {
    pub top: Option<Top>,
}

/// In a cell: takes over what the top has written for all its cells.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyCommon {
    pub top: ClusterId,
    pub as_of: AsOf,
    #[serde(default)]
    pub projects: Vec<Project>,
    #[serde(default)]
    pub flavors: Vec<Flavor>,
    #[serde(default)]
    pub keypairs: Vec<Keypair>,
    #[serde(default)]
    pub access_tokens: Vec<AccessToken>,
    /// The cell's shares of quotas, by project.
    #[serde(default)]
    pub lent: BTreeMap<String, Resources>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub withdrawals: BTreeSet<Withdrawal>,
}

/// Changes how much of a project's quota VMs may use that are created in a cell. Classes that are not named keep their amounts; none
/// takes an amount back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LendQuota {
    pub project: String,
    pub cell: ClusterId,
    pub amounts: BTreeMap<ResourceClass, Option<u64>>,
}

/// Moves a VM with its disk to another cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveCellVm {
    pub vm: VmId,
    pub to: ClusterId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Records how far the move of a VM to another cell is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportCellMove {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub vm: VmId,
    /// Revision at which the move began.
    pub began: Revision,
    pub step: MoveStep,
}

/// The news of a [`ReportCellMove`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MoveStep {
    Phase(MovePhase),
    /// The VM is in the new cell, as that shows it. The report's `fault` is the reason why the VM was not started there.
    Moved(Box<CellVmReport>),
    /// The new cell has a place for the VM, which is stopped next. `was_on` is the power state that its own cell has just reported.
    Prepared {
        was_on: bool,
        changes: Vec<String>,
    },
}
