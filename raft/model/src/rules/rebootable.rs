//! The conditions for rebooting a node that the state alone decides. Apply, the controller and the node all check them.

use crate::records::node::Node;
use crate::records::rolling_reboot::{ALLOWED, CAPABILITY, NEVER, NO_COMMAND};
use crate::records::vm::WantPower;
use crate::rules::switch_off::{VoteRisk, runs_orphan, vote_risks};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

/// Checks that the node's turn can begin. `is_resumed`: a maintenance that a rolling reboot began is no obstacle.
///
/// # Errors
/// The first obstacle.
pub fn check_turn(state: &State, node: &Node, is_resumed: bool) -> Result<(), Message> {
    check_node(node)?;
    if node.is_in_reboot_maintenance() {
        if !is_resumed {
            return Err(codes::reboot_left_maintenance(&node.name));
        }
    } else if node.maintenance.is_some() {
        return Err(codes::reboot_node_in_maintenance(&node.name));
    } else if node.drain.is_some() {
        return Err(codes::reboot_node_draining(&node.name));
    }
    check_quorum(state, node)
}

/// Checks that the node can reboot at this moment.
///
/// # Errors
/// The first obstacle.
pub fn check_now(state: &State, node: &Node) -> Result<(), Message> {
    check_drained_node(state, node)?;
    if state.leadership.is_some_and(|leadership| leadership.node == node.id) {
        return Err(codes::reboot_node_leads(&node.name));
    }
    match state.vms_on(node.id).find(|vm| vm.power.want == WantPower::On) {
        Some(vm) => Err(codes::reboot_vm_remains(&vm.name, &node.name)),
        None => Ok(()),
    }
}

/// Checks the conditions that must hold from the beginning of the node's maintenance until its reboot.
///
/// # Errors
/// The first obstacle.
pub fn check_drained_node(state: &State, node: &Node) -> Result<(), Message> {
    check_node(node)?;
    if !node.is_in_reboot_maintenance() || node.drain.is_none() {
        return Err(codes::reboot_maintenance_changed(&node.name));
    }
    check_quorum(state, node)
}

/// Checks the conditions that do not depend on other nodes.
pub(crate) fn check_node(node: &Node) -> Result<(), Message> {
    let Some(report) = node.report.as_ref().filter(|_| node.up) else {
        return Err(codes::reboot_node_down(&node.name));
    };
    match report.capabilities.get(CAPABILITY).map(String::as_str) {
        Some(ALLOWED) => {}
        Some(NEVER) => return Err(codes::reboot_in_development()),
        Some(NO_COMMAND) => return Err(codes::reboot_command_missing(&node.name)),
        _ => return Err(codes::reboot_not_allowed(&node.name)),
    }
    if node.fence.is_some() {
        return Err(codes::reboot_node_fenced(&node.name));
    }
    if runs_orphan(node) {
        return Err(codes::reboot_orphan_runs(&node.name));
    }
    Ok(())
}

/// A reboot runs unattended, so it accepts no risk even if a majority would remain.
fn check_quorum(state: &State, node: &Node) -> Result<(), Message> {
    match vote_risks(state, node).first() {
        Some(VoteRisk::Unknown) => Err(codes::reboot_voters_unknown()),
        _ if state.nodes.len() == 1 => Err(codes::reboot_single_node(&node.name)),
        Some(VoteRisk::TooFew(voters)) => Err(codes::reboot_loses_quorum(&node.name, voters)),
        Some(VoteRisk::Changing) => Err(codes::reboot_voters_changing()),
        Some(VoteRisk::Down(voter)) => Err(codes::reboot_voter_down(&voter.name, &node.name)),
        Some(VoteRisk::InMaintenance(voter)) => {
            Err(codes::reboot_voter_in_maintenance(&voter.name, &node.name))
        }
        None => Ok(()),
    }
}
