//! Decides how cloud-init sees a restored guest.
//!
//! With the instance id that is stored on the disk, cloud-init changes nothing. That needs the MAC addresses of the backup,
//! because cloud-init configures the network only for a new instance id. A new instance id also runs the user data, so the guest
//! then gets none.

use uuid::Uuid;

use super::Origin;
use crate::backup::VmBackup;
use crate::vm::{CreateVm, Vm};

/// The origin of the VM that `body` creates. `is_copy` states that the VM of the backup still exists in this cluster.
pub fn for_new_vm(
    backup: &VmBackup,
    has_booted: bool,
    body: &CreateVm,
    cluster: Uuid,
    is_copy: bool,
) -> Origin {
    let fits = body
        .networks
        .as_ref()
        .is_some_and(|ports| backup.fits_interfaces(ports.iter().map(|port| port.mac.as_deref())));
    let fits = fits && !backup.has_shifted_interfaces;
    // In any other cluster the VM may still run, and go on making backups.
    let has_ended = backup.cluster_id == Some(cluster);
    Origin {
        instance_id: fits.then(|| backup.guest_instance_id()),
        skips_user_data: !fits && has_booted,
        predecessors: if is_copy { Vec::new() } else { backup.predecessors_of_successor(has_ended) },
    }
}

/// The origin of `vm` once it has the disk of `backup`.
pub fn for_disk(backup: &VmBackup, vm: &Machine, is_own_backup: bool) -> Origin {
    let before = vm.origin.clone();
    let fits = fits(backup, vm);
    let instance_id = if fits { backup.guest_instance_id() } else { Uuid::new_v4() };
    let was_withheld = before.skips_user_data && backup.vm.user_data.is_none();
    Origin {
        instance_id: Some(instance_id).filter(|id| *id != vm.id),
        skips_user_data: !fits || !is_own_backup || was_withheld,
        predecessors: before.predecessors,
    }
}

/// Whether `vm` has the MAC addresses of the backup.
pub fn fits(backup: &VmBackup, vm: &Machine) -> bool {
    backup.fits_interfaces(vm.macs.iter().map(|mac| Some(mac.as_str())))
}

/// The identity of an existing VM.
pub struct Machine {
    pub id: Uuid,
    pub origin: Origin,
    pub macs: Vec<String>,
}

impl From<&Vm> for Machine {
    fn from(vm: &Vm) -> Self {
        let macs = vm.ports.iter().map(|port| port.mac.clone()).collect();
        Self { id: vm.id, origin: vm.origin.clone().unwrap_or_default(), macs }
    }
}

/// Why `vm` cannot keep the instance id of the backup, if it cannot. `is_new` states that the restore has created it.
pub fn cause_of_new_id(backup: &VmBackup, vm: &Machine, is_new: bool) -> Option<&'static str> {
    match is_new && backup.has_shifted_interfaces {
        true => Some("has different interface names from the backup"),
        false => (!fits(backup, vm)).then_some("has different MAC addresses from the backup"),
    }
}

/// The warning for a guest that has booted before, and now gets a new instance id.
pub fn new_machine_warning(name: &str, cause: &str, has_password: bool) -> String {
    let password = if has_password {
        "sets the console password again"
    } else {
        "locks the password of the default user"
    };
    format!(
        "VM {name} {cause}, so cloud-init treats it as a new machine. It configures the network, creates new SSH host keys \
         and {password}. Your SSH keys still work. The old user data is not run again"
    )
}
