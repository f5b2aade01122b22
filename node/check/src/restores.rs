//! Finds VMs that cannot start because their restore is unfinished.

use holm_api::check::{Finding, Level};

use crate::observations::Observations;

pub fn unfinished(observed: &Observations) -> Vec<Finding> {
    let findings = observed.vms.iter().filter_map(|vm| {
        let restore = vm.awaited_restore()?;
        // A move between cells continues by itself, and so does a restore without a next step.
        let level =
            if restore.place.is_some() && restore.next_step.is_some() { Level::Wrong } else { Level::Note };
        let next_step = restore.next_step.clone().unwrap_or_else(|| {
            format!("To see its progress, run `holm operation show {}`", restore.operation)
        });
        Some(Finding::new(
            "restores",
            level,
            format!("the restore of VM {} is unfinished. {next_step}", vm.name),
        ))
    });
    findings.collect()
}
