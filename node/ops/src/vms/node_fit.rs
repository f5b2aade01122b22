//! Applies the scheduler's filters to changes that stay on a VM's node, where the scheduler makes no decision.

use holm_api::Code;
use holm_model::actions::{self, VmAction};
use holm_model::image::Image;
use holm_model::vm::Vm;
use holm_model::{Message, Reason, State, VmId, codes};
use holm_sched::{Batch, Policy};
use holm_wording::Worded;

use crate::{Failure, Result};

/// Apply checks the capacity itself. The limit on concurrent builds only delays a creation, so it must not refuse a clone.
const IGNORED_FILTERS: [&str; 2] = ["Capacity", "IoOps"];

/// Checks that the node of `source` accepts a clone with this id.
pub fn check_clone(state: &State, source: &Vm, id: VmId) -> Result<()> {
    // Apply refuses this clone with a better reason.
    if actions::check(state, VmAction::Clone, source).is_err() {
        return Ok(());
    }
    let mut clone = Vm { id, claim: None, excluded: Vec::new(), ..source.clone() };
    clone.spec.scheduling = source.spec.scheduling.without_other_vms();
    clone.spec.volumes.clear();
    match refusals(state, source, &clone).into_iter().next() {
        Some((_, reason)) => {
            let message = codes::clone_does_not_fit(&source.name, &node_of(state, source), &reason);
            Err(Reason::Limit { message }.into())
        }
        None => Ok(()),
    }
}

/// Checks that the node of `vm` accepts `image` as well as it accepts the VM's own image.
pub fn check_image(state: &State, vm: &Vm, image: &Image) -> Result<()> {
    let mut changed = vm.clone();
    (changed.spec.image, changed.spec.image_properties) = (image.id, image.properties.clone());
    let before = refusals(state, vm, vm);
    let Some((_, reason)) = refusals(state, vm, &changed).into_iter().find(|new| !before.contains(new))
    else {
        return Ok(());
    };
    let (node, reason) = (node_of(state, vm), reason.worded());
    let detail = format!("image: node `{node}` of VM `{}` cannot run `{}`: {reason}", vm.name, image.name);
    Err(Failure::new(Code::InvalidField, detail).field("image").hint("choose another image"))
}

/// The filters by which the node of `placed` refuses `vm`, with their reasons.
fn refusals(state: &State, placed: &Vm, vm: &Vm) -> Vec<(&'static str, Message)> {
    let policy = Policy::of(&state.scheduler);
    let batch = Batch::new(state, &policy);
    let node = placed.claim.as_ref().map(|claim| claim.node);
    let host = batch.hosts().iter().find(|host| Some(host.id()) == node);
    let mut refusals = host.map(|host| policy.refusals(&batch.request(vm), host)).unwrap_or_default();
    refusals.retain(|(filter, _)| !IGNORED_FILTERS.contains(filter));
    refusals
}

fn node_of(state: &State, vm: &Vm) -> String {
    vm.claim.as_ref().map(|claim| crate::node_name(state, claim.node)).unwrap_or_default()
}
