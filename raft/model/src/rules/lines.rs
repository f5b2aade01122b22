//! The statements of nodes over their own lines, and the advice that follows from them. A top keeps them only in memory.

use serde::{Deserialize, Serialize};

use crate::records::cell::Cell;
use crate::records::vm::VmStatus;
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{Incarnation, NodeId};
use crate::values::message::Message;

/// Most VMs that one message names.
const VMS_NAMED_MAX: usize = 30;

/// The kind of a fault that a node cannot record in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = NodeFaultKind))]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// The daemon refuses to start on hardware that it does not recognise.
    OtherHardware,
    /// The daemon has found another host with its identity.
    Copy,
    /// The cluster was recovered without this node.
    Superseded,
    /// The daemon does not start for another reason, or keeps ending.
    DaemonFailed,
    DaemonHung,
    /// A disk hangs, is full or accepts no writes.
    Disk,
    NoQuorum,
    /// The cluster commits no changes, although a majority responds.
    WritesStalled,
    /// The node leads its cell, but cannot open the cell's link.
    NoLink,
    /// A kind of a later release.
    #[serde(other)]
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = NodeFault))]
pub struct Fault {
    pub kind: FaultKind,
    pub cause: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    /// The first one is the one to repair first.
    pub faults: Vec<Fault>,
    /// The affected VMs. None if no daemon runs that could list them.
    pub vms: Option<Vec<String>>,
}

impl Statement {
    /// False if the node has no quorum, or no daemon.
    pub fn may_lead(&self) -> bool {
        self.faults.iter().all(|it| match self.vms {
            Some(_) => it.kind != FaultKind::NoQuorum,
            None => it.kind == FaultKind::DaemonHung,
        })
    }
}

/// An open line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    pub id: Incarnation,
    pub node: NodeId,
    pub name: String,
    pub statement: Statement,
}

impl Line {
    /// Without a list from the node, these are the VMs that the cell has last reported on it.
    pub fn affected_vms(&self, state: &State, cell: &Cell) -> Vec<String> {
        self.statement.vms.clone().unwrap_or_else(|| {
            let here = state.cells.vms_in(cell.id).filter(|vm| vm.node.as_deref() == Some(&self.name));
            let wanted = here.filter(|vm| vm.status != VmStatus::Shutoff);
            wanted.map(|vm| qualified_name(vm.project(), vm.name())).collect()
        })
    }

    /// The next step. None without a fault.
    pub fn advice(&self, cell: &Cell) -> Option<Message> {
        let advice = match self.statement.faults.first()?.kind {
            FaultKind::OtherHardware => codes::advise_hardware,
            FaultKind::Copy => codes::advise_copy,
            FaultKind::Superseded => codes::advise_follow,
            FaultKind::DaemonHung => codes::advise_restart,
            FaultKind::Disk => codes::advise_disk,
            FaultKind::NoQuorum => codes::advise_recovery,
            FaultKind::DaemonFailed | FaultKind::WritesStalled | FaultKind::NoLink | FaultKind::Unknown => {
                codes::advise_logs
            }
        };
        Some(advice(&cell.name, &self.name))
    }

    pub fn problem(&self, state: &State, cell: &Cell) -> Option<Message> {
        let causes = describe(&self.statement.faults, &self.affected_vms(state, cell));
        Some(codes::problem_of_line(&cell.name, &self.name, &causes, &self.advice(cell)?))
    }
}

/// The causes, followed by the affected VMs.
pub fn describe(faults: &[Fault], vms: &[String]) -> Message {
    with_vms(codes::problem_causes(&Vec::from_iter(faults.iter().map(|it| &it.cause))), vms)
}

pub fn with_vms(causes: Message, vms: &[String]) -> Message {
    let mut named: Vec<Message> = vms.iter().take(VMS_NAMED_MAX).map(|it| it.as_str().into()).collect();
    named.extend((vms.len() > VMS_NAMED_MAX).then(|| codes::more(&(vms.len() - VMS_NAMED_MAX))));
    if named.is_empty() { causes } else { codes::problem_affects_vms(&causes, &named) }
}
