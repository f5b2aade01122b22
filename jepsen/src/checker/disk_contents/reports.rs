//! Holm reports exactly the disks that are missing, and `holm check` lists each difference between records and files.

use crate::history::disks::{Disk, Observation};

/// Checks the faults, statuses, alerts and findings.
pub(super) fn violations(found: &Observation) -> Vec<String> {
    let mut violations = unlisted(found);
    for (name, vm) in &found.world.vms {
        let is_incomplete = vm.disks().any(Disk::is_missing);
        let has_alert = vm.disks().any(|disk| found.alerts.contains(&disk.id));
        if is_incomplete && vm.fault.is_none() {
            violations.push(format!("{name} lacks a disk, but has no fault"));
        }
        if is_incomplete && !has_alert {
            violations.push(format!("{name} lacks a disk, but has no alert"));
        }
        if let Some(fault) =
            vm.fault.as_ref().filter(|it| !is_incomplete && it.contains("missing") && vm.status != "ERROR")
        {
            violations.push(format!("{name} has all its disks, but the fault: {fault}"));
        }
        let wrong =
            vm.snapshots.iter().filter(|(_, it)| it.is_reported_missing != it.disks().any(Disk::is_missing));
        violations.extend(
            wrong.map(|(key, _)| format!("the status of snapshot {key} of {name} contradicts its files")),
        );
    }
    let wrong = found.world.all_volumes().filter(|it| it.is_reported_missing != it.disk.is_missing());
    violations.extend(wrong.map(|it| format!("the status of volume {} contradicts its file", it.name)));
    violations
}

/// The differences between records and files that no finding names together with a command.
pub(super) fn unlisted(found: &Observation) -> Vec<String> {
    let is_listed = |key: &String| found.findings.iter().any(|it| it.contains(key) && it.contains("`holm "));
    let unlisted = differences(found).into_iter().filter(|(_, keys)| !keys.iter().any(is_listed));
    unlisted.map(|(difference, _)| format!("`holm check` does not report that {difference}")).collect()
}

/// Each difference, with the names and ids by which a finding can refer to it.
pub(super) fn differences(found: &Observation) -> Vec<(String, Vec<String>)> {
    let vms = found.world.vms.iter();
    let roots = vms.clone().map(|(name, vm)| (name, &vm.root));
    let volumes = found.world.all_volumes().map(|volume| (&volume.name, &volume.disk));
    let snapshots =
        vms.flat_map(|(_, vm)| &vm.snapshots).flat_map(|(name, it)| it.disks().map(move |disk| (name, disk)));
    let unsound =
        roots.chain(volumes).chain(snapshots).filter(|(_, disk)| !disk.is_sound()).map(|(name, disk)| {
            let problem = if disk.is_missing() { "is missing" } else { "has another size than its record" };
            (format!("{} of {name} {problem}", disk.file), vec![format!("`{name}`")])
        });
    let strays = found.strays.iter().map(|disk| {
        // The id of a VM covers its snapshots, and a node's name is too short to be an id.
        let ids = disk.file.split(['/', '.']).filter(|part| part.len() == 36).map(str::to_owned);
        (format!("{} belongs to no record", disk.file), ids.collect())
    });
    let lost = found.trash.iter().filter(|(_, item)| item.is_lost);
    let lost = lost.map(|(id, _)| (format!("trash item {id} had no record"), vec![id.to_string()]));
    unsound.chain(strays).chain(lost).collect()
}
