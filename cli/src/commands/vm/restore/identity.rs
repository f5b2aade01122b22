//! Decides how cloud-init sees a restored guest.
//!
//! With the instance id that is stored on the disk, cloud-init changes nothing. That needs the MAC addresses of the backup,
//! because cloud-init configures the network only for a new instance id. A new instance id also runs the user data, so the guest
//! then gets none.

use holm_api::{CreateVm, Origin, Vm, VmBackup};
use uuid::Uuid;

use super::choose::Destination;
use super::warn;
use crate::commands::vm::backup::record::BackupRecord;

/// Whether cloud-init may have set the guest up before the backup.
pub fn has_booted(kept: &BackupRecord) -> bool {
    kept.disk.is_some() || kept.backup.was_on
}

/// The origin of the VM that `body` creates. `is_copy` states that the VM of the backup still exists in this cluster.
pub fn for_new_vm(kept: &BackupRecord, body: &CreateVm, here: &Destination, is_copy: bool) -> Origin {
    let backup = &kept.backup;
    let fits = body
        .networks
        .as_ref()
        .is_some_and(|ports| backup.fits_interfaces(ports.iter().map(|port| port.mac.as_deref())));
    let fits = fits && !backup.has_shifted_interfaces;
    // In any other cluster the VM may still run, and go on making backups.
    let has_ended = backup.cluster_id == Some(here.id);
    Origin {
        instance_id: fits.then(|| backup.guest_instance_id()),
        skips_user_data: !fits && has_booted(kept),
        predecessors: if is_copy { Vec::new() } else { backup.predecessors_of_successor(has_ended) },
    }
}

/// The origin of `vm` once it has the disk of `backup`.
pub fn for_disk(backup: &VmBackup, vm: &Vm, is_own_backup: bool) -> Origin {
    let before = vm.origin.clone().unwrap_or_default();
    let fits = fits(backup, vm);
    let instance_id = if fits { backup.guest_instance_id() } else { Uuid::new_v4() };
    let was_withheld = before.skips_user_data && backup.vm.user_data.is_none();
    Origin {
        instance_id: Some(instance_id).filter(|id| *id != vm.id),
        skips_user_data: !fits || !is_own_backup || was_withheld,
        predecessors: before.predecessors,
    }
}

fn fits(backup: &VmBackup, vm: &Vm) -> bool {
    backup.fits_interfaces(vm.ports.iter().map(|port| Some(port.mac.as_str())))
}

/// Warns if `vm` cannot keep the instance id of the backup.
pub fn warn_if_new_machine(kept: &BackupRecord, vm: &Vm) {
    if !fits(&kept.backup, vm) {
        warn_new_machine(kept, &vm.name, "has different MAC addresses from the backup");
    }
}

/// Warns if `vm`, which the restore created, cannot keep the instance id of the backup.
pub fn warn_if_created_as_new_machine(kept: &BackupRecord, vm: &Vm) {
    match kept.backup.has_shifted_interfaces {
        true => warn_new_machine(kept, &vm.name, "has different interface names from the backup"),
        false => warn_if_new_machine(kept, vm),
    }
}

pub fn warn_new_machine(kept: &BackupRecord, name: &str, cause: &str) {
    if has_booted(kept) {
        warn(&format!(
            "VM {name} {cause}, so cloud-init treats it as a new machine. It configures the network, creates new SSH host keys \
             and locks the password of the default user. Your SSH keys still work. The old user data is not run again"
        ));
    }
}
