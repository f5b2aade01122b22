//! Finds the moves of a plan that may begin now. A plan is a sequence in which each move relies on those before it. A move begins
//! only while its host has capacity, for one VM of a group at a time, and not if it breaks an N+1 that the policy enforces.
//! Migrations have their own queue, which limits how many run at a time, so their number has no limit here.

use std::collections::BTreeSet;

use holm_model::migration::check_destination;
use holm_model::operation::MigrationCause;
use holm_model::policy::NPlusOne;
use holm_model::vm::Vm;
use holm_model::{GroupId, NodeId, State};

use crate::decide::hold_back::GuardedState;
use crate::decide::hypothetical_state::complete_migrations;
use crate::decide::queue;
use crate::questions::rebalance::balance::{LoadModel, under_way};
use crate::questions::rebalance::plan::{Move, Plan};
use crate::rules::policy::Policy;

/// The moves that may begin, in the order of the plan.
pub fn due<'p>(state: &State, policy: &Policy, plan: &'p Plan) -> Vec<&'p Move> {
    let migrating =
        state.migrations().into_iter().filter(|(_, of)| of.request.cause == MigrationCause::Rebalance);
    let migrating: Vec<&Vm> =
        migrating.filter_map(|(operation, _)| state.vms.get(&operation.vm()?)).collect();
    let moving = under_way(state).map(|(vm, _)| vm).chain(migrating);
    let mut busy: BTreeSet<GroupId> = moving.filter_map(group).collect();
    let completed = complete_migrations(state);
    // A queued migration needs the capacity of its destination before those that are still copying have freed theirs. So a new
    // one must fit both now and afterwards.
    let fits_now = |vm: &Vm, to: NodeId| {
        state.nodes.get(&to).is_some_and(|node| check_destination(state, vm, node).is_ok())
    };
    let recorded = state;
    let state = &completed;
    // VMs that wait for a host, and VMs that leave one already, get their room first.
    let mut batch = queue::run(state, policy, &BTreeSet::new()).batch;
    for vm in state.vms.values().filter(|vm| vm.claim.is_some()) {
        let Some(vacate) = &vm.recovery.vacate else { continue };
        if !vacate.to.is_some_and(|to| batch.place_on(vm, to)) {
            batch.place(vm);
        }
    }
    let mut batch = batch.for_migrations();
    let mut picture = LoadModel::of(&completed, policy);
    let refuses = state.scheduler.n_plus_one == NPlusOne::Refuse;
    let mut steady = refuses.then(|| GuardedState::of(state.clone()));
    let mut due = Vec::new();
    for planned in &plan.moves {
        let Some(vm) = recorded.vms.get(&planned.vm) else { continue };
        // A move may gain nothing while earlier moves of the plan cannot begin yet.
        let gains = picture.gain(vm, planned.to).is_some_and(|gain| gain > 0);
        let is_free = group(vm).is_none_or(|group| !busy.contains(&group));
        let mut may_go = |to| steady.as_mut().is_none_or(|steady| steady.migrate(vm.id, to).is_ok());
        if gains
            && is_free
            && fits_now(vm, planned.to)
            && batch.place_on(vm, planned.to)
            && may_go(planned.to)
        {
            picture.make(vm, planned.to);
            busy.extend(group(vm));
            due.push(planned);
        }
    }
    due
}

fn group(vm: &Vm) -> Option<GroupId> {
    vm.spec.scheduling.group
}
