//! Decides whether a VM has a reason to leave its node.
//!
//! A VM that cannot start leaves at once. A move restarts a running guest, so it needs a lasting fault, and a node that has been
//! fit for as long. A switch that reboots takes the LAN from all its nodes, and therefore moves nothing.

use holm_model::hypervisors::{simulates, stranded};
use holm_model::node::Node;
use holm_model::version::Feature;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{Message, State, Timestamp, codes, fitness, retries};

/// The number of lease times after which a fault counts as lasting. A switch needs minutes to boot.
const STORAGE_LEASES: u64 = 4;
const NETWORK_LEASES: u64 = 20;
/// The shortest time between two moves of a running guest.
const MOVE_PAUSE_MS: u64 = 3_600_000;

pub struct Departure<'a> {
    pub reason: Message,
    from: &'a Node,
    /// For a running guest: the time since which its next node must have been fit.
    fit_since: Option<Timestamp>,
}

impl Departure<'_> {
    /// Whether `node` is worth the move. The filters still apply.
    pub fn accepts(&self, state: &State, vm: &Vm, node: &Node) -> bool {
        // A network that no node has must not keep a VM on a failed disk.
        let helps = fitness::storage_fault(self.from).is_some() || fitness::fault(state, vm, node).is_none();
        node.id != self.from.id
            && (simulates(self.from) || !simulates(node))
            && self.fit_since.is_none_or(|since| helps && fitness::unchanged_since(state, vm, node) <= since)
    }
}

pub fn departure<'a>(state: &'a State, vm: &Vm, now: Timestamp) -> Option<Departure<'a>> {
    let from = state.nodes.get(&vm.claim.as_ref()?.node).filter(|node| node.up)?;
    if let Some(reason) = stranded(state, vm) {
        return Some(Departure { reason, from, fit_since: None });
    }
    let is_candidate = vm.is_failover_in_force()
        && state.supports(Feature::FitNodes)
        && (vm.is_on() || retries::is_allowed(state, vm))
        && vm.recovery.vacate.is_none()
        && state.holding_shutdown().is_none()
        && fitness::unreadable_storage(from).is_none();
    if !is_candidate {
        return None;
    }
    let is_starting = vm.status == VmStatus::Build || vm.recovery.failed_starts > 0;
    let (cause, fit_since) = match failed_start(vm, from, now).filter(|_| is_starting) {
        Some(cause) => (cause, None),
        None => lasting_fault(state, vm, from, now).map(|(cause, since)| (cause, Some(since)))?,
    };
    (keeps_data(state, vm) && state.second_run_risk(vm, Some(from.id)).is_none()).then(|| Departure {
        reason: codes::labelled(&from.name, &cause),
        from,
        fit_since,
    })
}

/// A node gives a failed failover back by itself, unless it cannot record that on its disk.
fn failed_start(vm: &Vm, node: &Node, now: Timestamp) -> Option<Message> {
    let could_not_give_back = vm.recovery.failing_over
        && vm.recovery.failed_starts > 0
        && has_stayed(vm, now, retries::PAUSE_MAX_MS);
    fitness::storage_fault(node)
        .or_else(|| Some(vm.fault.as_ref().filter(|_| could_not_give_back)?.message.clone()))
}

/// The fault, and the time since which it has lasted at least.
fn lasting_fault(state: &State, vm: &Vm, node: &Node, now: Timestamp) -> Option<(Message, Timestamp)> {
    let (cause, leases) = match fitness::storage_fault(node) {
        Some(cause) => (cause, STORAGE_LEASES),
        None => (fitness::network_fault(fitness::networks_of(state, vm), node)?, NETWORK_LEASES),
    };
    let since = Timestamp(now.0.checked_sub(leases * state.policy.lease_ttl_ms)?);
    let is_operator_at_work =
        state.freeze.is_some() || node.maintenance.is_some() || vm.paused || vm.rescue.is_some();
    let is_due = fitness::unchanged_since(state, vm, node) <= since && has_stayed(vm, now, MOVE_PAUSE_MS);
    (is_due && !is_operator_at_work).then_some((cause, since))
}

fn has_stayed(vm: &Vm, now: Timestamp, for_ms: u64) -> bool {
    vm.recovery.left_fault_at.is_none_or(|at| now.since_ms(at) >= for_ms)
}

/// `required_node` also checks the volumes, and that the other copy is current.
fn keeps_data(state: &State, vm: &Vm) -> bool {
    let is_uncertain = vm.claim.as_ref().is_some_and(|claim| state.is_uncertain(claim.epoch));
    let has_not_run = vm.status == VmStatus::Build || vm.recovery.failing_over;
    vm.keeps_disks() || vm.spec.size.disk_gib == 0 || has_not_run && !vm.root.exists && !is_uncertain
}
