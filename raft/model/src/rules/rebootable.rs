//! The conditions for rebooting a node that the state alone decides. Apply, the controller and the node all check them.

use crate::records::node::Node;
use crate::records::rolling_reboot::{ALLOWED, CAPABILITY, NEVER, NO_COMMAND, RebootOptions};
use crate::records::vm::WantPower;
use crate::rules::reboot_guests::{halted, halting_node};
use crate::rules::switch_off::{VoteRisk, absence, runs_orphan, vote_risks};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

/// Checks that the node's turn can begin. `is_resumed`: a maintenance that a rolling reboot began is no obstacle.
///
/// # Errors
/// The first obstacle.
pub fn check_turn(
    state: &State,
    node: &Node,
    options: RebootOptions,
    is_resumed: bool,
) -> Result<(), Message> {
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
    check_quorum(state, node, options.allows_restart)
}

/// Checks that the node can reboot at this moment.
///
/// # Errors
/// The first obstacle.
pub fn check_now(state: &State, node: &Node) -> Result<(), Message> {
    check_drained_node(state, node)?;
    if let Some(vm) = halted(state).find(|vm| vm.power.want == WantPower::On) {
        return Err(codes::reboot_guest_not_stopped(&vm.name));
    }
    if halting_node(state).is_none() && state.leadership.is_some_and(|leadership| leadership.node == node.id)
    {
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
    let halts = halting_node(state) == Some(node.id);
    if !node.is_in_reboot_maintenance() || node.drain.is_none() && !halts {
        return Err(codes::reboot_maintenance_changed(&node.name));
    }
    check_quorum(state, node, halts)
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

/// Checks that the node can install updates.
///
/// # Errors
/// The obstacle.
pub fn check_updatable(node: &Node) -> Result<(), Message> {
    let host = node.software().ok_or_else(|| codes::update_host_unknown(&node.name))?;
    match &host.obstacle {
        _ if !host.is_enabled => Err(codes::update_not_allowed(&node.name)),
        Some(obstacle) => Err(codes::update_obstacle(&node.name, obstacle)),
        None => Ok(()),
    }
}

/// Whether the other voters are too few for a quorum.
pub fn loses_quorum(state: &State, node: &Node) -> bool {
    matches!(vote_risks(state, node)[..], [VoteRisk::TooFew(_)])
}

/// A reboot runs unattended, so it accepts no risk even if a majority would remain.
fn check_quorum(state: &State, node: &Node, may_lose_it: bool) -> Result<(), Message> {
    let risk = match may_lose_it && loses_quorum(state, node) {
        true => {
            state.voters.iter().filter(|voter| **voter != node.id).find_map(|voter| absence(state, *voter))
        }
        false => vote_risks(state, node).first().copied(),
    };
    match &risk {
        Some(VoteRisk::Unknown) => Err(codes::reboot_voters_unknown()),
        _ if state.nodes.len() == 1 && !may_lose_it => Err(codes::reboot_single_node(&node.name)),
        Some(VoteRisk::TooFew(voters)) => Err(codes::reboot_loses_quorum(&node.name, voters)),
        Some(VoteRisk::Changing) => Err(codes::reboot_voters_changing()),
        Some(VoteRisk::Down(voter)) => Err(codes::reboot_voter_down(&voter.name, &node.name)),
        Some(VoteRisk::InMaintenance(voter)) => {
            Err(codes::reboot_voter_in_maintenance(&voter.name, &node.name))
        }
        None => Ok(()),
    }
}
