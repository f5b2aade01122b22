//! An approval names its VMs. It must not reach another VM that got such a name in the cell after the rollout had started.

use std::collections::BTreeSet;

use holm_api::site::{Action, SiteChange};
use holm_model::event::Since;
use holm_model::site::Site;
use holm_model::vm::Vm;
use holm_model::{Kind, State, Timestamp};

use super::order::Order;

/// The events after which a VM can have a name that it did not have before.
const NAMINGS: [&str; 3] = ["renamed", "restored", "adopted"];

/// One obstacle for each such VM that the running application of `site` would rebuild or replace.
pub fn obstacles(state: &State, site: &Site, changes: &[SiteChange], order: &Order) -> Vec<String> {
    let Some(age_ms) = order.age_ms else { return Vec::new() };
    let options = order.request.options;
    let of_change = |change: &SiteChange| {
        let has_option = match change.action {
            Action::Rebuild => options.allow_rebuild,
            Action::Replace => options.allow_replace,
            _ => return None,
        };
        let age_ms = age_ms.saturating_add(if has_option { 0 } else { order.missed_lead_ms });
        let approved = Timestamp(site.application.requested_at.0.saturating_sub(age_ms));
        let vm = state.find_vm(&site.project, change.record.strip_prefix("vms/")?)?;
        let is_owned = site.owned.get(&change.record).is_some_and(|it| it.id == Some(vm.id.to_string()));
        (!is_owned && may_be_named_after(state, vm, approved)).then_some(vm.name.as_str())
    };
    let obstacle = |name: &str| {
        format!(
            "VM {name} would lose its disk, but it is not the VM that the rollout was approved for. It was created, renamed or \
             restored in the cell after the approval. Rename the VM, or start a new rollout and check its plan"
        )
    };
    BTreeSet::from_iter(changes.iter().filter_map(of_change)).into_iter().map(obstacle).collect()
}

fn may_be_named_after(state: &State, vm: &Vm, time: Timestamp) -> bool {
    let Since::Events(events) = state.events.since(state.events.oldest()) else { return true };
    let is_complete = state.events.oldest().0 == 0 || events.first().is_some_and(|it| it.at < time);
    let id = vm.id.to_string();
    vm.created_at > time
        || !is_complete && vm.updated_at > time
        || events.iter().any(|it| {
            it.at > time && it.kind == Kind::Vm && it.id == id && NAMINGS.contains(&it.what.as_str())
        })
}
