//! Whether a node takes new VMs at all.

use crate::records::node::{HypervisorFacts, HypervisorKind, Node};
use crate::values::codes;
use crate::values::reply::Refusal;

/// `ComputeStatus`: the node is no witness, is up, enabled, and has reported; its hypervisor works, and no condition keeps new VMs
/// away.
pub fn compute_status(node: &Node) -> Result<(), Refusal> {
    if node.witness {
        return Err(codes::node_is_witness());
    }
    if !node.up {
        return Err(match node.report {
            Some(_) => codes::node_is_down(),
            None => codes::node_not_reported(),
        });
    }
    if node.fence.is_some() {
        return Err(codes::node_is_fenced());
    }
    if !node.enabled {
        return Err(match &node.disabled_reason {
            Some(reason) => codes::node_cordoned_for(&reason),
            None => codes::node_cordoned(),
        });
    }
    if let Some(hypervisor) = node.report.as_ref().map(|report| &report.hypervisor)
        && !can_work(hypervisor)
    {
        return Err(codes::hypervisor_unusable(&hypervisor.reason));
    }
    if let Some((name, condition)) = node.refusing_condition() {
        return Err(codes::labelled(&name, &condition.message));
    }
    Ok(())
}

/// [`compute_status`] without the text of a refusal, for questions about many hosts.
pub fn has_status(node: &Node) -> bool {
    node.up
        && !node.witness
        && node.enabled
        && node.fence.is_none()
        && node.report.as_ref().is_none_or(|report| can_work(&report.hypervisor))
        && node.refusing_condition().is_none()
}

fn can_work(hypervisor: &HypervisorFacts) -> bool {
    hypervisor.kind != HypervisorKind::CloudHypervisor || hypervisor.reason.is_empty()
}
