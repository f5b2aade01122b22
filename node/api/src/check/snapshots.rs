//! Finds snapshot schedules that fail.

use super::observations::Observations;
use super::{Finding, Level};
use crate::sentences::schedule_failure;

pub fn failing_schedules(observed: &Observations) -> Vec<Finding> {
    let failures =
        observed.vms.iter().filter_map(|vm| schedule_failure(&vm.name, vm.snapshot_schedule.as_ref()?));
    failures.map(|message| Finding::new("snapshots", Level::Wrong, message)).collect()
}
