//! A new condition fails the trial of a release, a rolling reboot and a rollout, also under a leader or a top of the previous release.
//! A release that detects more old faults must still pass, so it reports them when the comparison has ended.

use holm_model::alert::{AlertKind, Subject};
use holm_model::condition::{
    DISK_FAILING, DISK_WORN, KVM_MISSING, RIVAL_RECOVERY, TEST_GUEST_FAILED, problem_kind,
};
use holm_model::hypervisors::simulates;
use holm_model::node::{HypervisorKind, Node, NodeReport};
use holm_model::problem_kind::Severity;
use holm_model::problems::Problem;
use holm_model::version::Feature;
use holm_model::{NodeId, State};

use super::evaluate::{VM_DEVICE_FAILED, WATCHDOG_LOST};
use crate::host::ups::command::UPS_CYCLE_UNAVAILABLE;

/// A cluster with the given feature has already run a release that detects all these faults.
const DETECTED_SINCE: [(&str, Feature); 7] = [
    (TEST_GUEST_FAILED, Feature::HardwareChecks),
    (DISK_FAILING, Feature::HardwareChecks),
    (WATCHDOG_LOST, Feature::HardwareChecks),
    (UPS_CYCLE_UNAVAILABLE, Feature::HardwareChecks),
    (DISK_WORN, Feature::DeviceChecks),
    (VM_DEVICE_FAILED, Feature::DeviceChecks),
    (RIVAL_RECOVERY, Feature::RivalRecoveries),
];

/// Whether an upgrade or a rolling reboot is comparing the hosts with their earlier state.
pub fn compares_hosts(state: &State) -> bool {
    state.running_upgrade().is_some() || state.running_reboot().is_some()
}

pub fn defer_during_trial(report: &mut NodeReport, state: &State, me: NodeId) {
    let of_upgrade = state.running_upgrade().and_then(|run| run.nodes.get(&me)?.before.as_ref());
    let of_reboot = state.running_reboot().and_then(|run| Some(&run.running_turn_of(me)?.before));
    if let Some(before) = of_upgrade.or(of_reboot) {
        report
            .conditions
            .retain(|name, _| before.conditions.contains(name) || !is_newly_detected(name, state.version()));
    }
    // This condition refuses VMs, so it would also stop the drains of the other nodes.
    let simulates_silently =
        |node: &Node| simulates(node) && node.conditions().all(|(name, _)| name != KVM_MISSING);
    if compares_hosts(state) && state.nodes.get(&me).is_some_and(simulates_silently) {
        report.conditions.remove(KVM_MISSING);
    }
}

/// Turns a problem that no rollout can have caused into a warning, for the top's comparison of a cell with its earlier state.
pub fn excuse_for_rollout(problem: &mut Problem, state: &State) {
    // The guest has had its hypervisor before, but 0.7.0 did not report that.
    if problem.kind == AlertKind::VmHypervisorFaulty {
        problem.severity = Severity::Warning;
    }
    let Subject::Node(id) = problem.subject else { return };
    let Some(node) = state.nodes.get(&id) else { return };
    let before = state.upgrade.as_ref().and_then(|run| run.nodes.get(&id)?.before.as_ref());
    let has_simulated =
        simulates(node) || before.is_some_and(|it| it.hypervisor == HypervisorKind::Simulated);
    let is_old = |name: &str| name == RIVAL_RECOVERY || name == KVM_MISSING && has_simulated;
    let causes =
        node.conditions().map(|(name, _)| name).filter(|name| problem_kind(name) == Some(problem.kind));
    let causes = Vec::from_iter(causes);
    if !causes.is_empty() && causes.into_iter().all(is_old) {
        problem.severity = Severity::Warning;
    }
}

fn is_newly_detected(condition: &str, version: u32) -> bool {
    DETECTED_SINCE.iter().any(|(name, since)| *name == condition && version < since.version())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_is_deferred_only_in_the_first_release_that_detects_it() {
        let deferred = |condition| [8, 9, 10].map(|version| is_newly_detected(condition, version));
        assert_eq!(deferred("DiskFailing"), [true, false, false]);
        assert_eq!(deferred("DiskWorn"), [true, true, false]);
        assert_eq!(deferred("DiskFull"), [false, false, false]);
    }
}
