//! A new condition fails the trial of a release, also under a leader of the previous one. Release 0.6.0 detects old faults
//! of the hardware and must still pass, so it reports them when its trial has ended.

use holm_model::condition::{DISK_FAILING, DISK_WORN, TEST_GUEST_FAILED};
use holm_model::node::NodeReport;
use holm_model::{NodeId, State};

use super::evaluate::WATCHDOG_LOST;
use crate::host::ups::command::UPS_CYCLE_UNAVAILABLE;

/// A cluster of this version has already run a release that detects these faults.
const DETECTED_SINCE: u32 = 9;
const DEFERRED: [&str; 5] =
    [TEST_GUEST_FAILED, DISK_FAILING, DISK_WORN, WATCHDOG_LOST, UPS_CYCLE_UNAVAILABLE];

pub fn defer_during_trial(report: &mut NodeReport, state: &State, me: NodeId) {
    let trial = state
        .running_upgrade()
        .filter(|upgrade| state.version() < DETECTED_SINCE && upgrade.stage(me).is_on_trial());
    if let Some(before) = trial.and_then(|upgrade| upgrade.nodes.get(&me)?.before.as_ref()) {
        report
            .conditions
            .retain(|name, _| before.conditions.contains(name) || !DEFERRED.contains(&name.as_str()));
    }
}
