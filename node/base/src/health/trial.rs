//! A new condition fails the trial of a release, also under a leader of the previous one. A release that detects more old
//! faults must still pass, so it reports them when its trial has ended.

use holm_model::condition::{DISK_FAILING, DISK_WORN, TEST_GUEST_FAILED};
use holm_model::node::NodeReport;
use holm_model::version::Feature;
use holm_model::{NodeId, State};

use super::evaluate::{VM_DEVICE_FAILED, WATCHDOG_LOST};
use crate::host::ups::command::UPS_CYCLE_UNAVAILABLE;

/// A cluster with the given feature has already run a release that detects all these faults.
const DETECTED_SINCE: [(&str, Feature); 6] = [
    (TEST_GUEST_FAILED, Feature::HardwareChecks),
    (DISK_FAILING, Feature::HardwareChecks),
    (WATCHDOG_LOST, Feature::HardwareChecks),
    (UPS_CYCLE_UNAVAILABLE, Feature::HardwareChecks),
    (DISK_WORN, Feature::DeviceChecks),
    (VM_DEVICE_FAILED, Feature::DeviceChecks),
];

pub fn defer_during_trial(report: &mut NodeReport, state: &State, me: NodeId) {
    let trial = state.running_upgrade().filter(|upgrade| upgrade.stage(me).is_on_trial());
    if let Some(before) = trial.and_then(|upgrade| upgrade.nodes.get(&me)?.before.as_ref()) {
        report
            .conditions
            .retain(|name, _| before.conditions.contains(name) || !is_newly_detected(name, state.version()));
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
