//! The command about workflows. Each is named by the revision that began it.

use serde::{Deserialize, Serialize};

use crate::records::workflow::{Adoption, CellAdoption, Ending};
use crate::values::id::{ClusterId, NodeId, Revision, VmId};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkflowChange {
    /// Ends any maintenance of the node, and begins the return of its VMs.
    BeginReturn(NodeId),
    /// The leader begins the migration of one VM of a return.
    ReturnVm { began: Revision, vm: VmId },
    /// The leader found that only VMs that may stay are left, when the workflow had the revision `seen`.
    FinishDrain { began: Revision, seen: Revision },
    /// Ends a return or a rebalancing, with the migrations that have not been handed over.
    CancelMigrations(Revision),
    /// The leader begins a planned migration of a rebalancing, which it has checked at the revision `admitted`.
    ContinueRebalance { began: Revision, vm: VmId, admitted: Revision },
    /// The leader found that no planned migration can begin, when the workflow had the revision `seen`.
    AbandonRebalance { began: Revision, seen: Revision },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdoptionChange {
    /// Supersedes a running adoption for the same node.
    Begin(Box<Adoption>),
    Confirm(Revision),
    /// The leader's verdict, with the VMs that are not back.
    End {
        began: Revision,
        ending: Ending,
        vms: Vec<VmId>,
    },
    /// Also revokes the join tokens for the dead node's place.
    Cancel(Revision),
    /// On a top. A replacement locks out the cell's machines.
    BeginOfCell(Box<CellAdoption>),
    /// The first report with a `cluster` admits a new cell.
    ReportOfCell {
        began: Revision,
        cluster: Option<ClusterId>,
        step: String,
        warnings: Vec<String>,
        ending: Option<Ending>,
    },
}
