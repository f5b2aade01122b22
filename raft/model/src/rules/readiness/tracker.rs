//! Turns a node's attempts at one VM's check into reports. A new daemon starts the timers again, which only delays a report.

use super::{Readiness, ReadinessState, active_check, current, has_passed, may_reboot, state_of};
use crate::command::{ReadinessResult, ReportReadiness};
use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::id::{Epoch, Timestamp};

/// The result of one attempt. Each failure has its cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Attempt {
    Passed,
    Failed(String),
    /// The cause may be outside the guest, so it is a problem but never leads to a reboot.
    Obstructed(String),
}

#[derive(Debug, Default)]
pub struct Tracker {
    subject: Option<(Epoch, u64, Readiness)>,
    /// The time of the previous attempt, if it failed and the check was not interrupted since.
    failed_at_ms: Option<u64>,
    /// It continues through interruptions and failed boots, so that neither can hide a failure by recurring.
    failing_ms: u64,
    /// Since when the guest has failed without any obstacle to a reboot.
    rebootable_since_ms: Option<u64>,
}

impl Tracker {
    /// Notes that the guest cannot be checked now, for example because it is paused.
    pub fn interrupt(&mut self) {
        (self.failed_at_ms, self.rebootable_since_ms) = (None, None);
    }

    /// The report that is due after `attempt`. `steady_ms` is the time on any clock that never jumps.
    pub fn decide(
        &mut self,
        state: &State,
        vm: &Vm,
        boot: &str,
        attempt: Attempt,
        now: Timestamp,
        steady_ms: u64,
    ) -> Option<ReportReadiness> {
        let (epoch, run, check) = (vm.claim.as_ref()?.epoch, vm.power.run, active_check(state, vm)?);
        let has_passed = has_passed(vm, boot);
        let has_rebooted = !has_passed && current(vm).is_some_and(|it| it.passed_in.is_some());
        let subject = Some((epoch, run, check.clone()));
        if self.subject != subject || has_rebooted || attempt == Attempt::Passed {
            *self = Self { subject, ..Self::default() };
        }
        let is_rebootable = has_passed && matches!(attempt, Attempt::Failed(_)) && may_reboot(state, now, vm);
        let result = match attempt {
            Attempt::Passed if has_passed && state_of(vm) == ReadinessState::Ready => return None,
            Attempt::Passed => ReadinessResult::Passed,
            _ if has_rebooted => ReadinessResult::Booting,
            Attempt::Failed(cause) | Attempt::Obstructed(cause) => {
                let limit_ms = u64::from(check.limit_s(has_passed)) * 1_000;
                self.failing_ms += self.failed_at_ms.replace(steady_ms).map_or(0, |at| steady_ms - at);
                self.rebootable_since_ms =
                    is_rebootable.then_some(self.rebootable_since_ms.unwrap_or(steady_ms));
                let wants_reboot = self.rebootable_since_ms.is_some_and(|at| steady_ms - at >= limit_ms);
                let is_new = self.failing_ms >= limit_ms && state_of(vm) != ReadinessState::Failed;
                (is_new || wants_reboot).then_some(ReadinessResult::Failed { cause, wants_reboot })?
            }
        };
        Some(ReportReadiness { vm: vm.id, epoch, run, check: check.clone(), boot: boot.to_owned(), result })
    }
}
