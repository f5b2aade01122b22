//! The obstacles to a rolling reboot and its effects on guests, as far as they are known before a node's VMs move.

use holm_model::names::qualified_name;
use holm_model::node::{Drain, DrainMigration, DrainPinned, Node};
use holm_model::operation::{MigrationCause, MigrationRequest};
use holm_model::reboot_guests::stopped_with;
use holm_model::rebootable::{check_turn, loses_quorum};
use holm_model::rolling_reboot::{RebootOptions, RebootStep, RollingReboot};
use holm_model::vm::Vm;
use holm_model::{Message, NodeId, State, Timestamp, VmId, codes};

use crate::decide::hypothetical_state::migrate;
use crate::decide::migrating_drain::{Blocker, Step, blockers_of_emptying, plan};
use crate::decide::migration::outlook;

/// The obstacles to the turns of `nodes`, without repetitions. Each node is judged with the VMs that it will have by then.
pub fn obstacles(state: &State, nodes: &[NodeId], options: RebootOptions) -> Vec<Message> {
    let mut order = nodes.to_vec();
    order.sort_by_key(|node| state.leadership.is_some_and(|leadership| leadership.node == *node));
    let (mut state, mut all) = (state.clone(), Vec::new());
    for id in order {
        let Some(node) = state.nodes.get(&id) else { continue };
        let mut found = obstacles_of(&state, node, options, false);
        if found.is_empty() {
            let drained = drained(&state, node);
            if options.return_vms {
                let vms = state.vms_on(id).filter_map(|vm| drained.vms.get(&vm.id));
                found.extend(vms.filter_map(|vm| obstacle_to_return(&drained, vm, node)));
            } else {
                state = drained;
            }
        }
        found.retain(|obstacle| !all.contains(obstacle));
        all.extend(found);
    }
    all
}

/// The effect of one node's turn on a running guest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interruption {
    pub vm: VmId,
    pub node: NodeId,
    /// Otherwise the guest migrates live.
    pub stops: bool,
}

/// The effects of the turns that have not begun.
pub fn interruptions(before: &State, run: &RollingReboot) -> Vec<Interruption> {
    let (mut state, mut all) = (before.clone(), Vec::new());
    for node in before.reboot_order(run) {
        let (after, halts) = (drained(&state, node), loses_quorum(&state, node));
        let is_here = |vm: &Vm| vm.claim.as_ref().is_some_and(|claim| claim.node == node.id);
        let guests = stopped_with(&state, node.id).filter(|vm| vm.is_on() && (halts || is_here(vm)));
        all.extend(guests.map(|vm| Interruption {
            vm: vm.id,
            node: node.id,
            stops: halts || is_here(&after.vms[&vm.id]),
        }));
        if !run.options.return_vms {
            state = after;
        }
    }
    all
}

/// The state after the migrations that the turn of `node` would make.
fn drained(state: &State, node: &Node) -> State {
    if loses_quorum(state, node) {
        return state.clone();
    }
    let migration = Some(DrainMigration { round: state.revision, ..DrainMigration::default() });
    let drain =
        Drain { since: Timestamp::default(), stop_timeout_s: 0, pinned: DrainPinned::Keep, migration };
    let mut after = state.clone();
    for departure in plan(state, node, drain) {
        if let Step::Migrates { to, .. } = departure.step {
            migrate(&mut after, departure.vm.id, to);
        }
    }
    after
}

/// The request with which a VM returns to `node`.
pub(crate) fn return_request(node: NodeId) -> MigrationRequest {
    MigrationRequest { node: Some(node), cause: MigrationCause::Return, ..MigrationRequest::default() }
}

/// Why `vm` cannot return to `node`, if it has left.
pub(crate) fn obstacle_to_return(state: &State, vm: &Vm, node: &Node) -> Option<Message> {
    vm.claim.as_ref().filter(|claim| claim.node != node.id)?;
    let reason = outlook(state, vm, &return_request(node.id)).failure(state)?;
    Some(codes::reboot_return_failed(&qualified_name(&vm.project, &vm.name), &node.name, &reason))
}

/// The VMs that would stop the turn that the resumed `run` begins again. Later turns can depend on that node's return to service.
pub fn obstacles_to_resuming(state: &State, run: &RollingReboot) -> Vec<Message> {
    let turn = run.turn.as_ref().filter(|turn| turn.step == RebootStep::Checking);
    let node = turn.and_then(|turn| state.nodes.get(&turn.node));
    node.map(|node| obstacles_of(state, node, run.options, true)).unwrap_or_default()
}

/// The obstacles to the turn of `node`. `is_resumed` is as in [`check_turn`].
pub(crate) fn obstacles_of(
    state: &State,
    node: &Node,
    options: RebootOptions,
    is_resumed: bool,
) -> Vec<Message> {
    if let Err(obstacle) = check_turn(state, node, options, is_resumed) {
        return vec![obstacle];
    }
    let mut obstacles = match options.allows_restart {
        true if loses_quorum(state, node) => return Vec::new(),
        true => Vec::new(),
        false => running_blockers(node, &blockers_of_emptying(state, node)),
    };
    let is_cordoned = !node.enabled && !node.is_in_reboot_maintenance();
    if options.return_vms && is_cordoned && state.vms_on(node.id).next().is_some() {
        obstacles.push(codes::reboot_return_to_cordoned(&node.name));
    }
    obstacles
}

/// A stopped VM that cannot migrate stays on its node, because a reboot does not harm it.
pub(crate) fn running_blockers(node: &Node, blockers: &[Blocker]) -> Vec<Message> {
    let running = blockers.iter().filter(|blocker| blocker.may_run);
    running.map(|blocker| codes::reboot_vm_blocked(&blocker.name, &node.name, &blocker.reason)).collect()
}
