//! Handles the VMs on a node that is up, but [not fit](holm_model::fitness) for them.
//!
//! A failover VM is ordered to leave if another node can run it. Its claim ends only by its own node's release, which proves that
//! the guest has ended (FENCING.md, rules 1 and 2). A VM that stays on a node without a hypervisor goes to ERROR, but still should
//! run, so its node starts it when the hypervisor returns.

mod departure;

use std::collections::BTreeMap;

use holm_model::command::{Command, TaskOverdue, VacateVms};
use holm_model::guests::stop_timeout_s;
use holm_model::hypervisors::stranded;
use holm_model::required_node::required_node;
use holm_model::version::Feature;
use holm_model::vm::{StopMode, Vm};
use holm_model::{NodeId, State, VmId};

use self::departure::departure;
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
        let mut vms: Vec<&Vm> =
            state.vms.values().filter(|vm| departure(state, vm, facts.now).is_some()).collect();
        sort(&mut vms);
        let leaving = with_destination(state, facts, &vms);
        let commands = vms.into_iter().filter_map(|vm| {
            if let Some(to) = leaving.get(&vm.id) {
                let reason = holm_wording::for_cluster(state, departure(state, vm, facts.now)?.reason.clip());
                return Some(Command::VacateVms(VacateVms {
                    to: state.supports(Feature::FitNodes).then_some(*to),
                    leadership,
                    vms: vec![vm.id],
                    reason,
                    stop: StopMode::Graceful { timeout_s: stop_timeout_s(state, vm) },
                }));
            }
            stranded(state, vm)?;
            let (task_state, run) = (vm.task_state?, vm.power.run);
            Some(Command::TaskOverdue(TaskOverdue { leadership, vm: vm.id, task_state, run }))
        });
        commands.take(COMMANDS_MAX).collect()
    }
}

fn may_leave(state: &State, vm: &Vm) -> bool {
    vm.yields_to_fence()
        && vm.spec.is_movable()
        && vm.operation.is_none()
        && required_node(state, vm).is_none()
}

/// The VMs that placement could give to a better node, after the VMs that wait or leave already.
fn with_destination(state: &State, facts: &Facts, vms: &[&Vm]) -> BTreeMap<VmId, NodeId> {
    let vms: Vec<&Vm> = vms.iter().copied().filter(|vm| may_leave(state, vm)).collect();
    if vms.is_empty() {
        return BTreeMap::new();
    }
    let policy = Policy::of(&state.scheduler);
    let mut batch = queue::run(state, &policy, &doubtful(facts)).batch;
    batch.leave(vms.iter().map(|vm| vm.id));
    for vm in state.vms.values().filter(|vm| vm.claim.is_some() && vm.recovery.vacate.is_some()) {
        batch.place(vm);
    }
    let mut leaving = BTreeMap::new();
    for vm in vms {
        let Some(departure) = departure(state, vm, facts.now) else { continue };
        let accepts = |id| state.nodes.get(&id).is_some_and(|node| departure.accepts(state, vm, node));
        if let Some(node) = batch.best_among(vm, accepts).filter(|node| batch.place_on(vm, *node)) {
            leaving.insert(vm.id, node);
        }
    }
    leaving
}
