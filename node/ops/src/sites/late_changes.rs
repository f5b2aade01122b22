//! An approval names its VMs, and people in the cell can change what a name refers to after the rollout has started.

use std::collections::BTreeSet;

use holm_api::site::{Action, SiteChange};
use holm_model::event::Since;
use holm_model::site::Site;
use holm_model::vm::Vm;
use holm_model::{Kind, State, Timestamp};

use super::order::Order;

/// The events after which a name can refer to another VM or disk.
const EVENTS: [&str; 5] = ["renamed", "restored", "snapshot-restored", "adopted", "rebuilt"];

/// Names each VM that would lose its disk to the running application of `site`, although the rollout's plan may not have shown that.
pub fn obstacles(state: &State, site: &Site, changes: &[SiteChange], order: &Order) -> Vec<String> {
    let obstacle = |change: &SiteChange| {
        let vm = changed_since_approval(state, site, change, order)?;
        let is_owned = site.owned.get(&change.record).is_some_and(|it| it.id == Some(vm.id.to_string()));
        let next = if is_owned { "Start" } else { "Rename the VM, or start" };
        Some(format!(
            "VM {} would lose its disk, but it was created, renamed, rebuilt or restored in the cell after the approval. \
             {next} a new rollout and check its plan",
            vm.name
        ))
    };
    Vec::from_iter(BTreeSet::from_iter(changes.iter().filter_map(obstacle)))
}

fn changed_since_approval<'a>(
    state: &'a State,
    site: &Site,
    change: &SiteChange,
    order: &Order,
) -> Option<&'a Vm> {
    let options = order.request.options;
    let has_option = match change.action {
        Action::Rebuild => options.allow_rebuild,
        Action::Replace => options.allow_replace,
        Action::Delete => options.prune,
        Action::Create | Action::Update | Action::Keep => return None,
    };
    let age_ms = order.age_ms?.saturating_add(if has_option { 0 } else { order.missed_lead_ms });
    let approved = Timestamp(site.application.requested_at.0.saturating_sub(age_ms));
    let vm = state.find_vm(&site.project, change.record.strip_prefix("vms/")?)?;
    // An earlier rollout can create the file's VM after the start of this one.
    let is_owned = site.owned.get(&change.record).is_some_and(|it| it.id == Some(vm.id.to_string()));
    (!is_owned && vm.created_at > approved || may_have_event_after(state, vm, approved)).then_some(vm)
}

fn may_have_event_after(state: &State, vm: &Vm, time: Timestamp) -> bool {
    let Since::Events(events) = state.events.since(state.events.oldest()) else { return true };
    let is_complete = state.events.oldest().0 == 0 || events.first().is_some_and(|it| it.at < time);
    let id = vm.id.to_string();
    !is_complete && vm.updated_at > time
        || events.iter().any(|it| {
            (it.kind, &it.id) == (Kind::Vm, &id)
                && it.at > time
                && EVENTS.contains(&it.what.as_str())
                // The guarded update of a site file acts under this name.
                && !it.actor.starts_with("site/")
        })
}
