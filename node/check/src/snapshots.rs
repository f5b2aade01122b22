//! Finds snapshot schedules that fail.

use holm_api::check::{Finding, Level};
use holm_api::sentences::schedule_failure;
use holm_model::alert::AlertKind;

use crate::observations::Observations;

pub fn failing_schedules(observed: &Observations) -> Vec<Finding> {
    let failures = observed.vms.iter().filter_map(|vm| {
        let message = schedule_failure(&vm.name, vm.snapshot_schedule.as_ref()?)?;
        Some(Finding::new("snapshots", Level::Wrong, message).about(AlertKind::SnapshotsFailing, &vm.name))
    });
    failures.collect()
}
