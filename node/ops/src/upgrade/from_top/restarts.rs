//! Restarts the guests whose hypervisor can lose data, one at a time, for a rollout that allows restarts.

use holm_api::RebootVm;
use holm_api::site::{Effect, SiteChange};
use holm_model::event::Since;
use holm_model::hypervisor_versions::{can_lose_data, needs_restart, of_guest};
use holm_model::names::qualified_name;
use holm_model::readiness::{self, ReadinessState};
use holm_model::site::Stage;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{State, Timestamp};
use holm_node_base::host::time_window::is_open;
use holm_node_cells::exchange::Evidence;

use super::visit::{Part, Visit, open};
use crate::Result;
use crate::proof::{self, Guest};
use crate::upgrade::SETTLE_S;
use crate::vms::power;

fn name(vm: &Vm) -> String {
    qualified_name(&vm.project, &vm.name)
}

/// The restarts in a cell's plan. With a `release`, the hosts may get their better hypervisor only then.
pub fn planned(state: &State, has_release: bool) -> impl Iterator<Item = SiteChange> {
    state.vms.values().filter(|vm| vm.status == VmStatus::Active).filter_map(move |vm| {
        let (_, version) = of_guest(state, vm)?;
        (needs_restart(state, vm) || has_release && can_lose_data(version)).then(|| SiteChange {
            record: format!("vms/{}", name(vm)),
            setting: Some("hypervisor".to_owned()),
            from: Some(version.to_owned()),
            to: Some("that of the release, if the host can use it".to_owned()),
            effect: Effect::Restart,
            ..SiteChange::default()
        })
    })
}

/// Why the rollout must wait for a VM that it has restarted `at` that time. An error means that the VM has not survived.
fn judge(state: &State, vm: &Vm, at: Timestamp) -> std::result::Result<Option<String>, String> {
    proof::check_faults(vm, Some(at))?;
    if let Some(why) = proof::stopped_by_itself(state, vm) {
        return Err(why);
    }
    // Users may stop and pause their VMs meanwhile.
    if vm.status == VmStatus::Paused || !proof::is_meant_to_run(state, vm) {
        return Ok(None);
    }
    let guest = Guest { vm, has_restarted: proof::has_crashed(state, vm, at) };
    Ok(match proof::of_guests(state, &[guest], Some(at))? {
        Some(Evidence::Pending(why)) => Some(why),
        _ => (vm.spec.readiness.is_some() && readiness::state_of(vm) != ReadinessState::Ready)
            .then(|| format!("VM {} is not ready yet", name(vm))),
    })
}

impl Visit<'_> {
    /// The VMs that this rollout has restarted, the latest last.
    fn restarted(&self) -> Vec<(&Vm, Timestamp)> {
        let (state, actor) = (self.state, self.own_intent().caller.name);
        let Since::Events(events) = state.events.since(state.events.oldest()) else { return Vec::new() };
        let own = events.iter().filter(|it| it.actor == actor && it.what == "rebooting");
        own.filter_map(|it| Some((state.vms.get(&it.id.parse().ok()?)?, it.at))).collect()
    }

    /// None if there is nothing to restart or to report.
    pub(super) async fn restart_guests(&self) -> Result<Option<Part>> {
        let (state, call) = (self.state, self.call);
        if !call.order.allows_restart {
            return Ok(None);
        }
        let restarted = self.restarted();
        let (running, paused): (Vec<_>, Vec<_>) = state
            .vms
            .values()
            .filter(|vm| needs_restart(state, vm))
            .partition(|vm| vm.status != VmStatus::Paused);
        if !call.has_succeeded {
            // A guest that does not survive its new hypervisor must be the only one.
            for (vm, at) in &restarted {
                match judge(state, vm, *at) {
                    Err(why) => {
                        return open(Stage::Failed, format!("{why}. No further VM was restarted")).map(Some);
                    }
                    Ok(Some(why)) => return open(Stage::Applying, why).map(Some),
                    Ok(None) => {}
                }
            }
            if let Some(vm) = running.first() {
                return self.restart(vm, restarted.last().map(|(vm, _)| *vm)).await.map(Some);
            }
        }
        let listed = |what: &str, vms: Vec<&Vm>| {
            (!vms.is_empty())
                .then(|| format!("{what}: {}", Vec::from_iter(vms.into_iter().map(name)).join(", ")))
        };
        let done = listed(
            "these VMs were restarted on their new hypervisor",
            restarted.iter().map(|it| it.0).collect(),
        );
        let is_kept = |vm: &&Vm| {
            of_guest(state, vm).is_some_and(|(_, it)| can_lose_data(it)) && !needs_restart(state, vm)
        };
        let kept = listed(
            "these VMs keep a hypervisor that can lose data, because their nodes have no better one",
            state.vms.values().filter(is_kept).collect(),
        );
        let paused = listed("these paused VMs keep a hypervisor that can lose data", paused);
        let part = if done.is_some() { Part::Done } else { Part::Unneeded };
        let messages = Vec::from_iter([done, paused, kept].into_iter().flatten());
        Ok((!messages.is_empty()).then(|| part(messages.join(", and "))))
    }

    async fn restart(&self, vm: &Vm, previous: Option<&Vm>) -> Result<Part> {
        let (state, order, now) = (self.state, &self.call.order, self.app.raft.now_in(self.state));
        if let Some(held) = self.held() {
            return held;
        }
        let settle_s = order.release.as_ref().and_then(|it| it.request.settle_s).unwrap_or(SETTLE_S);
        let has_settled = |vm: &Vm| {
            vm.observed.as_ref().is_none_or(|it| now.since_ms(it.at) >= u64::from(settle_s) * 1_000)
        };
        if let Some(previous) = previous.filter(|it| !has_settled(it)) {
            return open(Stage::Applying, format!("VM {} is starting on its new hypervisor", name(previous)));
        }
        if !is_open(order.window.as_ref(), self.app.raft.now()) {
            return open(Stage::Waiting, format!("the restart of VM {} waits for the window", name(vm)));
        }
        if state.are_hosts_busy(now) || vm.task_state.is_some() || state.migration_of(vm).is_some() {
            return open(Stage::Waiting, format!("the restart of VM {} waits for other work", name(vm)));
        }
        let mut intent = self.own_intent();
        intent.project = intent.project.of_record(&vm.project);
        Box::pin(power::reboot(self.app, &intent, &vm.id.to_string(), &RebootVm::default())).await?;
        open(Stage::Applying, format!("restarting VM {} on its new hypervisor", name(vm)))
    }
}
