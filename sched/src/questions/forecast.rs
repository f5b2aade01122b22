//! Foresees where waiting VMs would go: the decisions to come are made on a copy of the state until none is left to
//! make. A necessary eviction is named, but not counted on.

use std::collections::BTreeSet;

use holm_model::vm::Vm;
use holm_model::{NodeId, State, VmId};

use crate::decide::preempt::Eviction;
use crate::decide::queue;
use crate::decide::reasons::Reasons;
use crate::decide::settle::settle;
use crate::rules::policy::Policy;

/// The foreseen outcome for some VMs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Forecast {
    /// Each VM with its host, or why it has none once all others have theirs; in the order of the question.
    pub vms: Vec<(VmId, Result<NodeId, Reasons>)>,
    /// The eviction that a decision made then would order, and the VM it is for.
    pub eviction: Option<(VmId, Eviction)>,
}

/// Foresees the hosts of `vms`, which wait in `state`.
pub fn forecast(state: &State, vms: &[VmId]) -> Forecast {
    let mut settled = state.clone();
    let policy = Policy::of(&settled.scheduler);
    let placed = settle(&mut settled, &policy);
    // No waiting VM fits any more: this run gives the reasons, with every reservation in force.
    let queue::Run { batch, unplaced, short, .. } = queue::run(&settled, &policy, &BTreeSet::new());
    let records = vms.iter().filter_map(|id| settled.vms.get(id));
    let outcome = |vm: &Vm| placed.get(&vm.id).copied();
    let why = |vm: &Vm| {
        let of_batch = vm.batch.and_then(|batch| short.get(&batch)).cloned();
        of_batch.unwrap_or_else(|| batch.reasons(vm))
    };
    let foreseen = records.map(|vm| (vm.id, outcome(vm).ok_or_else(|| why(vm))));
    // A decision evicts for one VM only: if that is another waiting VM, it is not for `vms`.
    let eviction = batch.eviction(&unplaced).filter(|(vm, _)| vms.contains(vm));
    Forecast { vms: foreseen.collect(), eviction }
}

/// Whether the cluster could lose any one node, once its waiting VMs are placed.
pub fn n_plus_one_when_settled(state: &State) -> Vec<String> {
    let mut settled = state.clone();
    settle(&mut settled, &Policy::of(&state.scheduler));
    crate::decide::n_plus_one::n_plus_one(&settled).sentences(&settled)
}
