//! Empties nodes that are being drained. Failover VMs leave a few at a time, each only while placement finds a
//! host for it now; a VM that fits nowhere stays and runs on. A group that is kept on one host leaves it as a whole, or
//! not at all. Pinned VMs are stopped, those that start last first, or kept, as the drain says. The controller
//! remembers nothing: the records say what is under way, so a drain goes on under the next leader, and a cancelled one
//! simply ends.
//!
//! A drain that migrates begins one migration after another instead, and stops VMs only when all others have left.

use holm_model::codes;
use holm_model::command::{BeginMigration, Command, StopForDrain, VacateVms};
use holm_model::group::GroupPolicy;
use holm_model::node::{Drain as Request, Node};
use holm_model::reboot_guests::{halted, halting_node};
use holm_model::vm::{StopMode, Vm, VmStatus, WantPower};
use holm_model::{Revision, State, VmId};

use crate::controllers::controller::{Controller, Facts};
use crate::controllers::node_health::doubtful;
use crate::decide::drain_outlook::{DrainAction, DrainOutlook, RemainingVm, draining, is_done, may_run};
use crate::decide::migrating_drain::{self, Step};
use crate::rules::policy::Policy;

/// Most VMs of one node that leave at the same time: each writes its disk anew on another node.
pub const MOVES_AT_ONCE: usize = 4;
/// Most VMs of one node that are shut down at the same time.
pub const STOPS_AT_ONCE: usize = 8;

/// Empties nodes.
#[derive(Clone, Copy, Debug)]
pub struct Drain;

impl Controller for Drain {
    fn name(&self) -> &'static str {
        "drain"
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let Some(leadership) = state.leadership else { return Vec::new() };
        let (migrating, mut draining): (Vec<_>, Vec<_>) =
            draining(state).filter(|(node, _)| node.up).partition(|(_, request)| request.migration.is_some());
        let next = |(node, request)| next_with_migration(state, leadership.revision, node, request);
        let mut commands: Vec<Command> = migrating.into_iter().filter_map(next).collect();
        commands.extend(stop_for_reboot(state, leadership.revision));
        draining.retain(|(node, request)| !is_done(state, node, *request));
        if draining.is_empty() {
            return commands;
        }
        let policy = Policy::of(&state.scheduler);
        let outlook = DrainOutlook::new(state, &policy, &doubtful(facts));
        for (node, request) in draining {
            let of_node: Vec<_> = outlook.left.iter().filter(|left| left.node == node.id).collect();
            let vms = due_to_move(state, &of_node);
            if !vms.is_empty() {
                commands.push(Command::VacateVms(VacateVms {
                    to: None,
                    leadership: leadership.revision,
                    vms,
                    reason: holm_wording::for_cluster(state, codes::drain_of(&node.name)),
                    stop: StopMode::Graceful { timeout_s: request.stop_timeout_s },
                }));
            }
            let vms = due_to_stop(&of_node);
            if !vms.is_empty() {
                let vms = vms.into_iter().map(|vm| vm.id).collect();
                commands.push(Command::StopForDrain(StopForDrain { leadership: leadership.revision, vms }));
            }
        }
        commands
    }
}

/// Stops the guests that cannot run while a reboot takes the quorum away.
fn stop_for_reboot(state: &State, leadership: Revision) -> Option<Command> {
    let node = halting_node(state)?;
    let running = halted(state)
        .filter(|vm| may_run(vm) && vm.status != VmStatus::Deleting && state.migration_of(vm).is_none());
    let next =
        |vm: &Vm| if vm.power.want == WantPower::On { DrainAction::Stops } else { DrainAction::Stopping };
    let left = Vec::from_iter(running.map(|vm| RemainingVm { vm, node, next: next(vm) }));
    let vms = Vec::from_iter(due_to_stop(&Vec::from_iter(&left)).into_iter().map(|vm| vm.id));
    (!vms.is_empty()).then_some(Command::StopForDrain(StopForDrain { leadership, vms }))
}

/// The next command of a drain that migrates. VMs are not queued ahead, because a VM refuses most actions while it migrates.
fn next_with_migration(
    state: &State,
    leadership: Revision,
    node: &Node,
    request: Request,
) -> Option<Command> {
    let migrations = state.migrations();
    let outgoing = migrations.iter().filter(|(operation, of)| of.from == node.id && !operation.is_committing);
    if outgoing.count() >= state.policy.migrations_per_node as usize {
        return None;
    }
    let mut to_stop = Vec::new();
    let mut is_migrating = false;
    for departure in migrating_drain::plan(state, node, request) {
        let left = |next| RemainingVm { vm: departure.vm, node: node.id, next };
        match departure.step {
            Step::Migrates { is_live, .. } => {
                // Only the fallback may stop a guest, even if a stopped VM is started before this command is applied.
                let stops_guest = !is_live && departure.vm.power.want == WantPower::On;
                let request = migrating_drain::request(request.migration?, stops_guest);
                let (vm, leadership) = (departure.vm.id, Some(leadership));
                return Some(Command::BeginMigration(BeginMigration {
                    vm,
                    request,
                    leadership,
                    expected: None,
                }));
            }
            Step::Migrating { .. } => is_migrating = true,
            Step::Stops(_) => to_stop.push(left(DrainAction::Stops)),
            Step::Stopping => to_stop.push(left(DrainAction::Stopping)),
            Step::Waits | Step::AwaitsCopy(_) | Step::Stays(_) | Step::Blocked(_) => {}
        }
    }
    let vms: Vec<VmId> =
        due_to_stop(&to_stop.iter().collect::<Vec<_>>()).into_iter().map(|vm| vm.id).collect();
    (!is_migrating && !vms.is_empty()).then_some(Command::StopForDrain(StopForDrain { leadership, vms }))
}

/// The VMs that may leave now, at most [`MOVES_AT_ONCE`], and with each the rest of its group.
fn due_to_move(state: &State, of_node: &[&RemainingVm<'_>]) -> Vec<VmId> {
    let moving = of_node.iter().filter(|left| left.next == DrainAction::Leaving).count();
    let moves: Vec<_> =
        of_node.iter().filter(|left| matches!(left.next, DrainAction::Moves { .. })).collect();
    let together = |one: &Vm, other: &Vm| {
        let group = one.spec.scheduling.group.filter(|group| other.spec.scheduling.group == Some(*group));
        let group = group.and_then(|group| state.groups.get(&group));
        one.id == other.id || group.is_some_and(|group| group.policy == GroupPolicy::Affinity)
    };
    let mut due = Vec::new();
    for left in &moves {
        if due.contains(&left.vm.id) {
            continue;
        }
        if moving + due.len() >= MOVES_AT_ONCE {
            break;
        }
        due.extend(moves.iter().filter(|other| together(left.vm, other.vm)).map(|other| other.vm.id));
    }
    due
}

/// The VMs to stop now, in the reverse of the order in which a host starts them: VMs that start last stop first, VMs of
/// equal order together, and the next only when these are off.
fn due_to_stop<'a>(of_node: &[&RemainingVm<'a>]) -> Vec<&'a Vm> {
    let order = |left: &&&RemainingVm<'a>| left.vm.spec.policies.start_order;
    let stopping = of_node.iter().filter(|left| left.next == DrainAction::Stopping);
    let stops = of_node.iter().filter(|left| left.next == DrainAction::Stops);
    let Some(last) = stopping.clone().chain(stops.clone()).map(|left| order(&left)).max() else {
        return Vec::new();
    };
    let room = STOPS_AT_ONCE.saturating_sub(stopping.count());
    stops.filter(|left| order(left) == last).take(room).map(|left| left.vm).collect()
}
