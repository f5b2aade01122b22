//! Empties nodes that are being drained, by the [plan](migrating_drain) of each. It begins one migration after another. When those
//! VMs have left, it restarts the ones that cannot migrate, and stops the ones that stay. The controller remembers nothing, so a
//! drain continues under the next leader, and a cancelled one simply ends.

use holm_model::command::{BeginMigration, Command, StopForDrain, VacateVms};
use holm_model::node::{Drain as Request, Node};
use holm_model::operation::Operation;
use holm_model::reboot_guests::{halted, halting_node};
use holm_model::switch_off::may_run;
use holm_model::vm::{StopMode, Vm, VmStatus, WantPower};
use holm_model::{NodeId, Revision, State, VmId, codes};

use crate::controllers::controller::{Controller, Facts};
use crate::controllers::node_health::doubtful;
use crate::decide::migrating_drain::{self, Step, companions, is_done};

/// Most VMs of one node that restart on other nodes at the same time, unless they are one group.
pub const MOVES_AT_ONCE: usize = 4;
/// Most VMs of one node that are shut down at the same time.
pub const STOPS_AT_ONCE: usize = 8;

/// The leader learns of a silence this much later at most.
const FACTS_LAG_MS: u64 = 1000;

/// Empties nodes.
#[derive(Clone, Copy, Debug)]
pub struct Drain;

impl Controller for Drain {
    fn name(&self) -> &'static str {
        "drain"
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let Some(leadership) = state.leadership else { return Vec::new() };
        let leadership = leadership.revision;
        let mut commands = Vec::from_iter(stop_for_reboot(state, leadership));
        for node in state.nodes.values().filter(|node| node.up) {
            let Some(request) = node.drain.filter(|request| !is_done(state, node, *request)) else {
                continue;
            };
            commands.extend(next(state, leadership, node, request, facts));
            // Restarts take capacity, so those of the next node need a new decision.
            if commands.iter().any(|command| matches!(command, Command::VacateVms(_))) {
                break;
            }
        }
        commands
    }
}

/// Stops the guests that cannot run while a reboot takes the quorum away.
fn stop_for_reboot(state: &State, leadership: Revision) -> Option<Command> {
    halting_node(state)?;
    let running = halted(state)
        .filter(|vm| may_run(vm) && vm.status != VmStatus::Deleting && state.migration_of(vm).is_none());
    stop(leadership, running.collect())
}

/// The next commands of a drain. VMs are not queued ahead, because a VM refuses most actions while it migrates.
fn next(state: &State, leadership: Revision, node: &Node, request: Request, facts: &Facts) -> Vec<Command> {
    let withheld = doubtful(facts);
    let migrations = state.migrations();
    let outgoing = migrations.iter().filter(|(operation, of)| of.from == node.id && !operation.is_committing);
    if outgoing.count() >= state.policy.migrations_per_node as usize {
        return Vec::new();
    }
    let (mut to_restart, mut to_stop, mut is_migrating) = (Vec::new(), Vec::new(), false);
    for departure in migrating_drain::plan(state, node, request) {
        match departure.step {
            Step::Migrates { is_live, to } => {
                // Only the plan may stop a guest, even if a stopped VM is started before this command is applied.
                let stops_guest = !is_live && departure.vm.power.want == WantPower::On;
                if stops_guest
                    && (withheld.contains(&to) || !has_outlived_attempts(state, facts, departure.vm, to))
                {
                    return Vec::new();
                }
                let mut request = migrating_drain::request(migrating_drain::options(request), stops_guest);
                // Placement would choose the node of the failed attempt again.
                let is_attempt = |it: &Operation| {
                    it.vm() == Some(departure.vm.id) && state.drain_that_attempted(it).is_some()
                };
                request.node = state.operations.values().any(is_attempt).then_some(to);
                let (vm, leadership) = (departure.vm.id, Some(leadership));
                return vec![Command::BeginMigration(BeginMigration {
                    vm,
                    request,
                    leadership,
                    expected: None,
                })];
            }
            Step::Migrating { .. } => is_migrating = true,
            Step::Restarts { to } => to_restart.extend((!withheld.contains(&to)).then_some(departure.vm)),
            Step::Stops(_) | Step::Stopping => to_stop.push(departure.vm),
            Step::Waits | Step::AwaitsCopy(_) | Step::Stays(_) | Step::Blocked(_) => {}
        }
    }
    if is_migrating {
        return Vec::new();
    }
    let vms = due_to_restart(state, node, &to_restart);
    let restart = (!vms.is_empty()).then(|| {
        Command::VacateVms(VacateVms {
            to: None,
            leadership,
            vms,
            reason: holm_wording::for_cluster(state, codes::drain_of(&node.name)),
            stop: StopMode::Graceful { timeout_s: request.stop_timeout_s },
        })
    });
    restart.into_iter().chain(stop(leadership, to_stop)).collect()
}

/// Whether the leader has heard `node` since the last migration of `vm` ended. The death of that node may be why it failed.
fn has_outlived_attempts(state: &State, facts: &Facts, vm: &Vm, node: NodeId) -> bool {
    let attempts = state.operations.values().filter(|it| it.vm() == Some(vm.id) && it.migration().is_some());
    let ended = attempts.filter_map(|it| Some(it.end.as_ref()?.at)).max();
    ended
        .zip(facts.silent_ms.get(&node))
        .is_none_or(|(at, silent_ms)| facts.now.since_ms(at) > silent_ms + FACTS_LAG_MS)
}

/// The VMs that may restart now, at most [`MOVES_AT_ONCE`], and with each the rest of its group.
fn due_to_restart(state: &State, node: &Node, vms: &[&Vm]) -> Vec<VmId> {
    let moving = state.vms_on(node.id).filter(|vm| vm.recovery.vacate.is_some()).count();
    let mut due = Vec::new();
    for vm in vms {
        if moving + due.len() < MOVES_AT_ONCE && !due.contains(&vm.id) {
            let staying = companions(state, vm).into_iter().filter(|it| it.recovery.vacate.is_none());
            due.extend(staying.map(|it| it.id));
        }
    }
    due
}

/// Stops the next of `vms`, in the reverse of the order in which a host starts them. VMs of equal order stop together, and the
/// next only when these are off.
fn stop(leadership: Revision, vms: Vec<&Vm>) -> Option<Command> {
    let last = vms.iter().map(|vm| vm.spec.policies.start_order).max()?;
    let (running, stopping): (Vec<_>, Vec<_>) =
        vms.into_iter().partition(|vm| vm.power.want == WantPower::On);
    let due = running.into_iter().filter(|vm| vm.spec.policies.start_order == last);
    let vms = Vec::from_iter(due.take(STOPS_AT_ONCE.saturating_sub(stopping.len())).map(|vm| vm.id));
    (!vms.is_empty()).then_some(Command::StopForDrain(StopForDrain { leadership, vms }))
}
