//! Decides how cloud-init sees a restored guest.
//!
//! With the instance id that is stored on the disk, cloud-init changes nothing. That needs the MAC addresses of the backup,
//! because cloud-init configures the network only for a new instance id. A new instance id also runs the user data, so the guest
//! then gets none.

use holm_api::{CreateVm, Origin};
use holm_model::State;
use holm_model::vm::Vm;
use uuid::Uuid;

use super::request::{Purpose, Request};
use crate::vms::restore::shown_origin;

/// The origin of the VM that `body` creates, and the warning if its guest becomes a new machine.
pub fn for_new_vm(
    state: &State,
    request: &Request,
    body: &CreateVm,
    is_copy: bool,
) -> (Origin, Option<String>) {
    let record = &request.record;
    let has_macs = body
        .networks
        .as_ref()
        .is_some_and(|ports| record.fits_interfaces(ports.iter().map(|port| port.mac.as_deref())));
    let fits = has_macs && !record.has_shifted_interfaces;
    let is_new_machine = !fits && request.has_booted();
    // In any other cluster the VM may still run, and go on making backups.
    let has_ended = state.cluster.as_ref().is_some_and(|cluster| record.cluster_id == Some(cluster.id.0));
    let origin = match request.purpose {
        Purpose::Restore => Origin {
            instance_id: fits.then(|| record.guest_instance_id()),
            skips_user_data: is_new_machine,
            predecessors: if is_copy { Vec::new() } else { record.predecessors_of_successor(has_ended) },
        },
        Purpose::Drill { .. } => Origin {
            instance_id: Some(record.guest_instance_id()),
            skips_user_data: true,
            predecessors: Vec::new(),
        },
        // The VM keeps its id, so that id cannot be the new instance id.
        Purpose::Move { .. } => Origin {
            instance_id: if is_new_machine { Some(Uuid::now_v7()) } else { record.instance_id },
            skips_user_data: is_new_machine,
            predecessors: record.predecessors_of_successor(true),
        },
    };
    let changed = if record.has_shifted_interfaces { "interface names" } else { "MAC addresses" };
    (origin, is_new_machine.then(|| warning(&body.name, changed, body.password_hash.is_some(), body.no_seed)))
}

/// The origin of `vm` once it has the restored disk, and the warning if its guest becomes a new machine.
pub fn for_disk(state: &State, request: &Request, vm: &Vm, is_own_backup: bool) -> (Origin, Option<String>) {
    let (record, before) = (&request.record, shown_origin(vm).unwrap_or_default());
    let macs: Vec<String> = state.ports_of(vm.id).iter().map(|port| port.mac.to_string()).collect();
    let fits = record.fits_interfaces(macs.iter().map(|mac| Some(mac.as_str())));
    let instance_id = if fits { record.guest_instance_id() } else { Uuid::now_v7() };
    let was_withheld = before.skips_user_data && record.vm.user_data.is_none();
    let origin = Origin {
        instance_id: Some(instance_id).filter(|id| *id != vm.id.0),
        skips_user_data: !fits || !is_own_backup || was_withheld,
        predecessors: before.predecessors,
    };
    let has_password = state.seeds.get(&vm.id).is_some_and(|seed| seed.password_hash.is_some());
    (
        origin,
        (!fits && request.has_booted())
            .then(|| warning(&vm.name, "MAC addresses", has_password, vm.spec.has_no_seed)),
    )
}

fn warning(name: &str, changed: &str, has_password: bool, has_no_seed: bool) -> String {
    if has_no_seed {
        return format!(
            "VM {name} has different {changed} from the backup, and no seed. It keeps the backup's host name, SSH host keys and \
             network settings, so you may have to change those on its console"
        );
    }
    let password = if has_password {
        "sets the console password again"
    } else {
        "locks the password of the default user"
    };
    format!(
        "VM {name} has different {changed} from the backup, so cloud-init treats it as a new machine. It configures the network, \
         creates new SSH host keys and {password}. Your SSH keys still work. The old user data is not run again"
    )
}
