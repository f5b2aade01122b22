//! Handles the VMs that cannot start because the hypervisor of their node does not work.
//!
//! A failover VM is ordered to leave as soon as another node can run it. Its claim ends only by its own node's release,
//! which proves that the guest has ended (FENCING.md, rules 1 and 2). Any other VM goes to ERROR, but still should run,
//! so its node starts it when the hypervisor returns. Running guests are left alone.

use holm_model::command::{Command, TaskOverdue, VacateVms};
use holm_model::guests::stop_timeout_s;
use holm_model::hypervisors::{fault, simulates, stranded};
use holm_model::required_node::required_node;
use holm_model::vm::{StopMode, Vm};
use holm_model::{State, VmId};

use crate::controllers::controller::{Controller, Facts};
use crate::controllers::node_health::doubtful;
use crate::decide::queue;
use crate::rules::policy::Policy;
use crate::rules::queue_order::sort;

/// Most commands of one decision. The others follow in the next.
const COMMANDS_MAX: usize = 100;

/// Moves stranded VMs, or marks them as failed.
#[derive(Clone, Copy, Debug)]
pub struct Stranded;

impl Controller for Stranded {
    fn name(&self) -> &'static str {
        "stranded"
    }

    /// A fault can last for days, and must not cost a placement after every entry.
    fn is_timed(&self) -> bool {
        true
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let Some(leadership) = state.leadership.map(|it| it.revision) else { return Vec::new() };
        let faulty = state.nodes.values().filter(|node| node.up && fault(node).is_some());
        let vms: Vec<_> = faulty
            .flat_map(|node| state.vms_on(node.id))
            .filter_map(|vm| Some((vm, stranded(state, vm)?)))
            .collect();
        let movable = vms.iter().map(|(vm, _)| *vm).filter(|vm| may_leave(state, vm));
        let leaving = with_destination(state, facts, movable.collect());
        let commands = vms.into_iter().filter_map(|(vm, reason)| {
            if leaving.contains(&vm.id) {
                let reason = holm_wording::for_cluster(state, reason);
                return Some(Command::VacateVms(VacateVms {
                    leadership,
                    vms: vec![vm.id],
                    reason,
                    stop: StopMode::Graceful { timeout_s: stop_timeout_s(state, vm) },
                }));
            }
            let (task_state, run) = (vm.task_state?, vm.power.run);
            Some(Command::TaskOverdue(TaskOverdue { leadership, vm: vm.id, task_state, run }))
        });
        commands.take(COMMANDS_MAX).collect()
    }
}

fn may_leave(state: &State, vm: &Vm) -> bool {
    vm.fails_over() && vm.spec.is_movable() && vm.operation.is_none() && required_node(state, vm).is_none()
}

/// The VMs that placement would give to a node with a real hypervisor, after the VMs that wait or leave already.
fn with_destination(state: &State, facts: &Facts, mut vms: Vec<&Vm>) -> Vec<VmId> {
    if vms.is_empty() {
        return Vec::new();
    }
    sort(&mut vms);
    let policy = Policy::of(&state.scheduler);
    let mut batch = queue::run(state, &policy, &doubtful(facts)).batch;
    batch.leave(vms.iter().map(|vm| vm.id));
    for vm in state.vms.values().filter(|vm| vm.claim.is_some() && vm.recovery.vacate.is_some()) {
        batch.place(vm);
    }
    let mut leaving = Vec::new();
    for vm in vms {
        let node = batch.place(vm).and_then(|chosen| state.nodes.get(&chosen.node));
        if node.is_some_and(|node| !simulates(node)) {
            leaving.push(vm.id);
        }
    }
    leaving
}
