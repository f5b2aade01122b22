//! Sets a VM's readiness check, records its results, and reboots a guest that has stopped passing it.

use crate::apply::context::Cx;
use crate::apply::vm::power_cycle;
use crate::command::{ReadinessResult, ReportReadiness};
use crate::records::alert::{AlertKind, Subject};
use crate::records::vm::{StopMode, Vm};
use crate::rules::guests::stop_timeout_s;
use crate::rules::readiness::{self, Readiness, ReadinessState};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn checked_readiness(
        &self,
        check: Option<&Readiness>,
    ) -> Result<Option<Box<Readiness>>, Reason> {
        let check = check.filter(|_| self.supports(Feature::Readiness));
        check.map(|it| it.validate().map(|()| Box::new(it.clone()))).transpose()
    }

    pub(super) fn set_readiness(&self, vm: &mut Vm, check: &Readiness) -> Result<(), Reason> {
        let check = self.checked_readiness(Some(check).filter(|it| **it != Readiness::default()))?;
        // A mistake in a new check must not reboot a guest that has passed the old one.
        if check != vm.spec.readiness {
            (vm.spec.readiness, vm.readiness) = (check, None);
        }
        Ok(())
    }

    pub(super) fn report_readiness(&mut self, c: &ReportReadiness) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        let is_current = vm.claim.as_ref().is_some_and(|it| it.epoch == c.epoch) && vm.power.run == c.run;
        if !is_current || readiness::active_check(self.state, &vm) != Some(&c.check) {
            return Ok(Outcome::Nothing);
        }
        let has_passed = readiness::has_passed(&vm, &c.boot);
        let had_failed = readiness::failure(&vm).is_some();
        let mut record = vm.readiness.clone().unwrap_or_default();
        (record.epoch, record.run) = (c.epoch, c.run);
        record.passed_in = (has_passed || c.result == ReadinessResult::Passed).then(|| limits::clip(&c.boot));
        match &c.result {
            ReadinessResult::Booting => {
                record.state = ReadinessState::Waiting;
                self.event(Kind::Vm, vm.id, &vm.name, "booting", "");
            }
            ReadinessResult::Passed => {
                record.state = ReadinessState::Ready;
                self.event(Kind::Vm, vm.id, &vm.name, "ready", "");
            }
            ReadinessResult::Failed { cause, wants_reboot } => {
                let cause = limits::clip(cause);
                let mut message = readiness::problem(&vm, &cause);
                if *wants_reboot && has_passed && readiness::may_reboot(self.state, self.at, &vm) {
                    let stop = StopMode::Graceful { timeout_s: stop_timeout_s(self.state, &vm) };
                    power_cycle(&mut vm, stop)?;
                    record.reboots = readiness::recent_reboots(&vm, self.at).chain([self.at]).collect();
                    message = codes::readiness_reboot(&message, &record.reboots.len(), &c.check.max_reboots);
                }
                let since = record.last_failure.take().filter(|_| had_failed).map_or(self.at, |(at, _)| at);
                (record.state, record.last_failure) = (ReadinessState::Failed, Some((since, cause)));
                self.event(Kind::Vm, vm.id, &vm.name, "not-ready", message.clone());
                // The reboot can cure the guest before the leader looks at the state.
                self.raise_alert((AlertKind::VmNotReady, Subject::Vm(vm.id)), &message);
            }
        }
        vm.readiness = Some(record);
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }
}
