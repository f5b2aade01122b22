//! Finds snapshot schedules that fail.

use holm_model::alert::AlertKind;

use super::observations::Observations;
use super::{Finding, Level};
use crate::sentences::schedule_failure;

pub fn failing_schedules(observed: &Observations) -> Vec<Finding> {
    let failures = observed.vms.iter().filter_map(|vm| {
        let message = schedule_failure(&vm.name, vm.snapshot_schedule.as_ref()?)?;
        Some(Finding::new("snapshots", Level::Wrong, message).about(AlertKind::SnapshotsFailing, &vm.name))
    });
    failures.collect()
}
