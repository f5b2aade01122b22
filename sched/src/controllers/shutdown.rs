//! Stops the VMs of a cluster that shuts down, the highest start order first, and starts them again when its hosts or its power return.

use std::collections::BTreeMap;

use holm_model::command::{Command, ShutdownChange, ShutdownStep};
use holm_model::guests::stop_timeout_s;
use holm_model::node::Node;
use holm_model::power::{LOST_IS_OVER_MS, Status, Supply, has_pending_cycle};
use holm_model::shutdown::{POWER_OFF_MS, Shutdown, ShutdownPhase};
use holm_model::version::Feature;
use holm_model::vm::{StopMode, Vm, VmStatus, WantPower};
use holm_model::{State, Timestamp, VmId};

use super::node_health::DOWN_AFTER_MS;
use crate::controllers::controller::{Controller, Facts};

/// The end of the time limit is kept for powering guests off and for their copies. It is at most a quarter of the limit.
const RESERVE_MS: u64 = 20_000;
/// How long VMs wait for a host that has not returned. Without the wait, the host that boots last would lose its failover VMs.
pub const RETURN_WAIT_MS: u64 = 60_000;
/// How long VMs wait for those of a lower start order.
const START_WAIT_MS: u64 = 120_000;
/// How long a host may need to report its new boot.
const REPORT_WAIT_MS: u64 = 30_000;
/// The most VMs in one command.
const VMS_MAX: usize = 1000;

/// Takes a shutdown through its phases.
#[derive(Clone, Copy, Debug)]
pub struct ClusterShutdown;

impl Controller for ClusterShutdown {
    fn name(&self) -> &'static str {
        "shutdown"
    }

    fn is_timed(&self) -> bool {
        true
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let (Some(leadership), Some(shutdown)) = (state.leadership, state.shutdown.as_deref()) else {
            return Vec::new();
        };
        let (leadership, seen) = (leadership.revision, shutdown.revision);
        let step = View { state, facts, shutdown }.next_step();
        step.map(|step| Command::ChangeShutdown(ShutdownChange::Advance { leadership, seen, step }))
            .into_iter()
            .collect()
    }
}

/// The VMs by their start order.
pub fn by_start_order<'a>(vms: impl Iterator<Item = &'a Vm>) -> BTreeMap<i32, Vec<&'a Vm>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    vms.for_each(|vm| groups.entry(vm.spec.policies.start_order).or_default().push(vm));
    groups
}

struct View<'a> {
    state: &'a State,
    facts: &'a Facts,
    shutdown: &'a Shutdown,
}

impl<'a> View<'a> {
    fn next_step(&self) -> Option<ShutdownStep> {
        match self.shutdown.phase {
            ShutdownPhase::Ended => None,
            ShutdownPhase::Starting if self.is_power_unsafe() => None,
            ShutdownPhase::Starting => self.start(),
            ShutdownPhase::Stopping if self.has_power() && !self.is_power_unsafe() => {
                Some(ShutdownStep::Resume)
            }
            // The battery was empty before the shutdown was complete.
            ShutdownPhase::Stopping if self.have_hosts_returned() && !self.is_power_unsafe() => self.resume(),
            // A new leader cannot yet tell whether that has happened.
            ShutdownPhase::Stopping if self.awaits_reports() => None,
            ShutdownPhase::Stopping => self.stop(),
            ShutdownPhase::Off => {
                let is_back = (self.has_power() || self.have_hosts_returned()) && !self.is_power_unsafe();
                let resume = (is_back && !self.heard().any(|node| self.is_about_to_power_off(node)))
                    .then(|| self.resume());
                // An operation or a drain may have started a VM meanwhile.
                resume.flatten().or_else(|| stop(self.running().collect(), 1).filter(|_| !is_back))
            }
        }
    }

    /// A dead node cannot report the return of the power. Hosts that have outlived it for long enough must have mains.
    fn has_power(&self) -> bool {
        let is_long_dead = |node: &Node| {
            !node.up
                && self.facts.now.since_ms(node.up_changed_at) >= LOST_IS_OVER_MS
                && self.heard().any(|it| !self.has_rebooted(it))
        };
        self.shutdown.is_for_battery
            && self.shutdown.on_battery.iter().all(|id| self.state.nodes.get(id).is_none_or(is_long_dead))
    }

    /// A host that has booted on battery has forgotten for how long the outage has lasted, so the shutdown waits for mains.
    fn is_power_unsafe(&self) -> bool {
        let needs_mains = self.shutdown.is_for_battery && self.shutdown.holds_guests();
        has_pending_cycle(self.state, self.facts.now)
            || self
                .heard()
                .map(Status::of)
                .any(|it| it.is_unsafe() || needs_mains && it.supply == Some(Supply::Battery))
    }

    fn is_heard(&self, node: &Node) -> bool {
        let is_recent =
            self.facts.silent_ms.get(&node.id).is_some_and(|silent_ms| *silent_ms < DOWN_AFTER_MS);
        node.up && is_recent && !self.facts.unheard.contains(&node.id)
    }

    fn heard(&self) -> impl Iterator<Item = &'a Node> {
        self.state.nodes.values().filter(|node| self.is_heard(node))
    }

    fn has_rebooted(&self, node: &Node) -> bool {
        self.shutdown.boots.contains_key(&node.id) && !self.shutdown.is_same_boot(node)
    }

    /// After a power failure, one boot proves that the power is back. Otherwise all hosts that are up must have been off, or all
    /// those that Holm powers off.
    fn have_hosts_returned(&self) -> bool {
        if self.shutdown.is_for_battery {
            return self.heard().any(|node| self.has_rebooted(node));
        }
        let hosts =
            || self.heard().filter(|node| !node.witness && self.shutdown.boots.contains_key(&node.id));
        let have_rebooted =
            |hosts: Vec<&Node>| !hosts.is_empty() && hosts.iter().all(|node| self.has_rebooted(node));
        // A host whose command has failed stays on.
        let has_been_off = |node: &&Node| {
            self.shutdown.powers_off(node) && (self.has_rebooted(node) || self.is_about_to_power_off(node))
        };
        have_rebooted(hosts().collect())
            || self.shutdown.phase == ShutdownPhase::Off
                && have_rebooted(hosts().filter(has_been_off).collect())
    }

    fn awaits_reports(&self) -> bool {
        let wait_ms = if self.facts.now > self.shutdown.deadline { REPORT_WAIT_MS } else { DOWN_AFTER_MS };
        self.state
            .leadership
            .is_some_and(|it| it.revision > self.shutdown.began && self.facts.now.since_ms(it.at) < wait_ms)
    }

    fn is_about_to_power_off(&self, node: &Node) -> bool {
        // A node that reports its supply also reports when it powers off for its UPS. Earlier releases always do.
        let decides_itself = self.shutdown.is_for_battery && Status::of(node).supply.is_some();
        !decides_itself
            && self.shutdown.powers_off(node)
            && self.shutdown.is_same_boot(node)
            && self.facts.now.since_ms(self.shutdown.since) < POWER_OFF_MS
    }

    fn resume(&self) -> Option<ShutdownStep> {
        let is_awaited = |node: &Node| {
            // The silence of a host that has powered off under this leader says nothing about its boot.
            let returned_at =
                self.heard().filter(|it| self.has_rebooted(it)).map(|it| it.up_changed_at).min();
            let silent_ms = self.facts.silent_ms.get(&node.id).copied().unwrap_or(0);
            let waited_ms = returned_at.map_or(silent_ms, |at| silent_ms.min(self.facts.now.since_ms(at)));
            !node.witness
                && self.shutdown.boots.contains_key(&node.id)
                && !self.is_heard(node)
                && waited_ms < RETURN_WAIT_MS
        };
        (!self.state.nodes.values().any(is_awaited)).then_some(ShutdownStep::Resume)
    }

    /// The VMs that can be stopped now: those that are on, and those whose cold migration began before the shutdown.
    fn running(&self) -> impl Iterator<Item = &'a Vm> {
        let (state, began) = (self.state, self.shutdown.began);
        state.vms.values().filter(move |vm| match state.migration_of(vm) {
            Some((it, _)) => {
                !it.is_committing
                    && (vm.is_on() || state.supports(Feature::ShutdownPerHost) && it.began < began)
            }
            None => vm.is_on(),
        })
    }

    fn is_reachable(&self, vm: &Vm) -> bool {
        vm.claim.as_ref().and_then(|claim| self.state.nodes.get(&claim.node)).is_some_and(|node| node.up)
    }

    fn stop(&self) -> Option<ShutdownStep> {
        let (shutdown, now) = (self.shutdown, self.facts.now);
        let reserve_ms = RESERVE_MS.min(shutdown.deadline.since_ms(shutdown.started_at) / 4);
        let guests_end = Timestamp(shutdown.deadline.0.saturating_sub(reserve_ms));
        let stopping = || self.state.vms.values().filter(|vm| vm.is_powering_off() && self.is_reachable(vm));
        let is_late = |vm: &&Vm| {
            vm.power.stop != StopMode::Force
                && now >= shutdown.stopped.get(&vm.id).map_or(guests_end, |at| guests_end.min(*at))
        };
        if let Some(vms) = ids(stopping().filter(is_late)) {
            return Some(ShutdownStep::Force { vms });
        }
        // No order applies to a VM that is off or cannot be reached, or when the time is over.
        let is_off = |vm: &Vm| !vm.is_on() && !vm.is_powering_off();
        let unordered: Vec<_> =
            self.running().filter(|vm| now >= guests_end || is_off(vm) || !self.is_reachable(vm)).collect();
        if !unordered.is_empty() {
            return stop(unordered, (guests_end.since_ms(now) / 1000) as u32);
        }
        if now >= shutdown.deadline {
            return Some(ShutdownStep::Halt);
        }
        if stopping().any(|vm| shutdown.stopped.contains_key(&vm.id)) {
            return None;
        }
        let mut groups = by_start_order(self.running());
        let need_s =
            |vms: &[&Vm]| vms.iter().map(|vm| u64::from(stop_timeout_s(self.state, vm))).max().unwrap_or(0);
        let total_s: u64 = groups.values().map(|vms| need_s(vms)).sum();
        if let Some((_, vms)) = groups.pop_last() {
            // Each group gets its share of the remaining time, and leaves the rest to the later ones.
            let share_s = guests_end.since_ms(now) / 1000 * need_s(&vms) / total_s;
            return stop(vms, share_s as u32);
        }
        let is_settled = stopping().next().is_none()
            && !self.state.vms.values().any(|vm| vm.is_on() || vm.needs_both_copies());
        is_settled.then_some(ShutdownStep::Halt)
    }

    fn start(&self) -> Option<ShutdownStep> {
        let (shutdown, vms) = (self.shutdown, &self.state.vms);
        let waited_ms = self.facts.now.since_ms(shutdown.since);
        let previous = || shutdown.starting.iter().filter_map(|id| vms.get(id));
        let is_starting = |vm: &Vm| {
            vm.power.want == WantPower::On && vm.status != VmStatus::Error && vm.task_state.is_some()
        };
        let deleted = shutdown.stopped.keys().filter(|id| !vms.contains_key(id)).copied().take(VMS_MAX);
        let Some((order, group)) =
            by_start_order(shutdown.stopped.keys().filter_map(|id| vms.get(id))).pop_first()
        else {
            let vms: Vec<VmId> = deleted.collect();
            return match vms.is_empty() {
                true => (waited_ms >= START_WAIT_MS || !previous().any(is_starting))
                    .then_some(ShutdownStep::Finish),
                false => Some(ShutdownStep::Start { vms }),
            };
        };
        if waited_ms < START_WAIT_MS
            && previous().any(|vm| vm.spec.policies.start_order < order && is_starting(vm))
        {
            return None;
        }
        // The VMs of a group that have started have used up their delay.
        let same_order = previous().filter(|vm| vm.spec.policies.start_order == order);
        let used_s = same_order.map(|vm| vm.spec.policies.start_delay_s).max().unwrap_or(0);
        let lower = previous().filter(|vm| vm.spec.policies.start_order < order && !is_starting(vm));
        let from = lower.filter_map(|vm| Some(vm.observed.as_ref()?.at)).fold(shutdown.since, Timestamp::max);
        let is_due = |vm: &&Vm| {
            self.facts.now.since_ms(from)
                >= u64::from(vm.spec.policies.start_delay_s.saturating_sub(used_s)) * 1000
        };
        ids(group.into_iter().filter(is_due)).map(|vms| ShutdownStep::Start { vms })
    }
}

fn stop(vms: Vec<&Vm>, timeout_s: u32) -> Option<ShutdownStep> {
    ids(vms.into_iter()).map(|vms| ShutdownStep::Stop { vms, timeout_s })
}

fn ids<'a>(vms: impl Iterator<Item = &'a Vm>) -> Option<Vec<VmId>> {
    Some(vms.map(|vm| vm.id).take(VMS_MAX).collect::<Vec<_>>()).filter(|ids| !ids.is_empty())
}
