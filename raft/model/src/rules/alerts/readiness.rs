//! The problem of a guest that fails its readiness check.

use super::verdict::Verdict;
use crate::records::vm::Vm;
use crate::rules::readiness::{ReadinessState, failure, problem, state_of};
use crate::state::replicated::State;
use crate::values::id::Timestamp;

/// An alert lasts through a reboot, until the guest passes again.
pub fn not_ready(_: &State, _: Timestamp, vm: &Vm) -> Verdict {
    if vm.spec.readiness.is_none() || !vm.is_on() || state_of(vm) == ReadinessState::Ready {
        return Verdict::Clear;
    }
    failure(vm).map_or(Verdict::Undecided, |cause| Verdict::Problem(problem(vm, cause)))
}
