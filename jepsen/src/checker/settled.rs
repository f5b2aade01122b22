//! An acknowledged create ends: after healing every VM is ACTIVE, or ERROR with a reason, and no step is under way. A
//! record that stays in a step is a violation.

use holm_api::{Vm, VmStatus};

use super::Verdict;

const NAME: &str = "settled";

/// Judges the remaining VMs, as one node shows them after the time they had to settle.
pub fn check(vms: &[Vm]) -> Verdict {
    let judged = vms.iter().map(|vm| (vm.name.as_str(), VmProgress::of(vm))).collect::<Vec<_>>();
    judge(&judged)
}

/// Status, step and reason of one VM.
#[derive(Clone, Debug, PartialEq, Eq)]
struct VmProgress {
    status: VmStatus,
    busy: bool,
    reason: Option<String>,
}

impl VmProgress {
    fn of(vm: &Vm) -> Self {
        let reason = vm.fault.as_ref().map(|fault| fault.message.clone());
        Self { status: vm.status, busy: vm.task_state.is_some(), reason }
    }
}

/// Whether no VM is in a step any more.
pub fn is_settled(vms: &[Vm]) -> bool {
    vms.iter().all(|vm| vm.task_state.is_none() && !matches!(vm.status, VmStatus::Build | VmStatus::Deleting))
}

fn judge(vms: &[(&str, VmProgress)]) -> Verdict {
    let mut violations = Vec::new();
    let mut errors = 0;
    for (name, vm) in vms {
        match (vm.status, vm.busy, vm.reason.as_deref()) {
            (VmStatus::Active, false, _) => {}
            (VmStatus::Error, false, Some(reason)) if !reason.is_empty() => errors += 1,
            (VmStatus::Error, false, _) => violations.push(format!("{name} is in ERROR without a reason")),
            (status, _, reason) => {
                violations.push(format!("{name} ended in {status} ({})", reason.unwrap_or("no reason")));
            }
        }
    }
    Verdict::of(NAME, violations, format!("{} ACTIVE, {errors} ERROR", vms.len() - errors))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vm(status: VmStatus, busy: bool, reason: Option<&str>) -> VmProgress {
        VmProgress { status, busy, reason: reason.map(str::to_owned) }
    }

    #[test]
    fn active_and_error_with_a_reason_are_ends() {
        let vms =
            [("a", vm(VmStatus::Active, false, None)), ("b", vm(VmStatus::Error, false, Some("no disk")))];
        assert!(judge(&vms).is_valid());
    }

    #[test]
    fn a_vm_that_hangs_and_an_error_without_a_reason_are_invalid() {
        for bad in [
            vm(VmStatus::Build, true, Some("waiting")),
            vm(VmStatus::Active, true, None),
            vm(VmStatus::Deleting, true, None),
            vm(VmStatus::Shutoff, false, None),
            vm(VmStatus::Error, false, None),
            vm(VmStatus::Error, false, Some("")),
        ] {
            assert!(!judge(&[("a", bad.clone())]).is_valid(), "{bad:?}");
        }
    }
}
