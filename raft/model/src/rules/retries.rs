//! Retries of a VM whose start has failed or that is in a crash loop.
//!
//! Between the attempts, the VM is in ERROR and off, so an operator can repair it with the usual commands. `retry_at` records
//! that it should run. A stop, a start and a deletion end the retries. An operation that needs the VM off takes over the start.

use crate::records::vm::Vm;
use crate::rules::actions::{self, VmAction};
use crate::rules::disk_faults::missing_disk;
use crate::state::replicated::State;
use crate::values::id::Timestamp;

/// The pause after the first failed start. It doubles with each further one.
const FIRST_PAUSE_MS: u64 = 30_000;
/// The longest pause, which is also that of a crash loop.
pub const PAUSE_MAX_MS: u64 = 180_000;

pub(crate) fn pause_ms(vm: &Vm) -> u64 {
    match vm.recovery.failed_starts {
        failed @ 1..=3 => FIRST_PAUSE_MS << (failed - 1),
        _ => PAUSE_MAX_MS,
    }
}

/// Whether `vm` awaits a retry, and nothing must keep it off.
pub fn is_allowed(state: &State, vm: &Vm) -> bool {
    let Some(node) = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)) else { return false };
    vm.recovery.retry_at.is_some()
        && (node.up && node.drain.is_none() && node.maintenance.is_none() || must_fail_over(state, vm))
        && state.holding_shutdown().is_none()
        && missing_disk(state, vm).is_none()
        && actions::check(state, VmAction::Start, vm).is_ok()
        && state.second_run_risk(vm, Some(node.id)).is_none()
}

pub fn is_due(state: &State, vm: &Vm, now: Timestamp) -> bool {
    vm.recovery.retry_at.is_some_and(|at| at <= now || must_fail_over(state, vm)) && is_allowed(state, vm)
}

fn must_fail_over(state: &State, vm: &Vm) -> bool {
    let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
    vm.yields_to_fence() && node.is_some_and(|node| node.fence.is_some())
}
