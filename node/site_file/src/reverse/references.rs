//! The references of records to each other.

use holm_model::site_journal::Journal;

use crate::Record;

/// The keys of the networks, groups, flavors and USB devices that `record` needs.
pub fn references(record: &Record) -> Vec<String> {
    let group = |name: &String| format!("security_groups/{name}");
    match record {
        Record::SecurityGroup(it) => {
            it.rules.iter().flatten().filter_map(|rule| rule.remote_group.as_ref()).map(group).collect()
        }
        Record::Vm(vm) => {
            let mut keys = vec![format!("flavors/{}", vm.request.flavor)];
            keys.extend(vm.request.group.iter().map(|name| format!("server_groups/{name}")));
            keys.extend(vm.request.usb.iter().map(|name| format!("usb_devices/{name}")));
            for port in vm.request.networks.iter().flatten() {
                keys.push(format!("networks/{}", port.network));
                keys.extend(port.security_groups.iter().flatten().map(group));
            }
            keys
        }
        _ => Vec::new(),
    }
}

/// A backup schedule shows a deleted VM by its id. It must cover the VM that has the name after the undo.
pub fn with_vm_names(mut record: Record, journal: &Journal) -> Record {
    let Record::BackupSchedule(schedule) = &mut record else { return record };
    for (key, entry) in &journal.entries {
        let Some(name) = key.strip_prefix("vms/") else { continue };
        let deleted = entry.earlier.iter().filter(|it| it.is_deleted).map(|it| &it.id);
        for id in deleted.chain(entry.created.iter().map(|it| &it.id)) {
            schedule.vms.iter_mut().filter(|vm| **vm == *id).for_each(|vm| *vm = name.to_owned());
        }
    }
    record
}
