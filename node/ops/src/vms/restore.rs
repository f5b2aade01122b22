//! Begins and closes the restore of a VM. `disk.rs` receives its disk.

use holm_api::{BeginRestore, restore as api};
use holm_model::access::AccessRole;
use holm_model::operation::Operation;
use holm_model::reply::Kind;
use holm_model::{Command, State, VmId, command, vm};
use holm_node_base::app::App;
use holm_wording::Worded;

use crate::{Accepted, Basis, Intent, Result, perform};

/// Begins the operation that restores the disk of a VM that is off.
///
/// # Errors
/// `wrong_state` if the VM is not off.
pub async fn begin(app: &App, intent: &Intent, name: &str, body: &BeginRestore) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Vm, name), |state| {
        let vm = intent.project.find_vm(state, name)?.id;
        let (request, expected) = (to_request(body), intent.expected);
        Ok(Command::BeginRestore(command::BeginRestore { vm, request, expected }))
    })
    .await
}

/// Closes a restore whose disk has arrived. With `abandon`, cancels one that is unfinished.
///
/// # Errors
/// `wrong_state` if the restore is unfinished and may not be abandoned.
pub async fn close(app: &App, intent: &Intent, name: &str, abandon: bool) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Vm, name), |state| {
        let vm = intent.project.find_vm(state, name)?.id;
        Ok(Command::CloseRestore(command::CloseRestore { vm, abandon, expected: intent.expected }))
    })
    .await
}

/// How to continue or abandon the VM's unfinished restore.
pub fn advice(state: &State, vm: &vm::Vm) -> Option<String> {
    let (operation, restore) =
        state.awaited_restore(vm).filter(|(_, restore)| restore.request.unattended.is_none())?;
    let off =
        if restore.request.off { ". The VM stays off afterwards if you continue with --off" } else { "" };
    Some(operation.advice()?.worded() + off)
}

pub fn to_request(body: &BeginRestore) -> vm::RestoreRequest {
    let predecessor = |predecessor: &api::Predecessor| vm::Predecessor {
        vm: VmId(predecessor.vm),
        cluster: predecessor.cluster.clone(),
        taken_at: predecessor.taken_at.as_ref().map(ToString::to_string),
    };
    let volume = |volume: &api::RestoreVolume| vm::RestoredVolume {
        name: volume.name.clone(),
        serial: volume.serial.clone(),
        size_gib: volume.size_gib,
        packed_bytes: volume.packed_bytes,
        sha256: volume.sha256.to_ascii_lowercase(),
    };
    vm::RestoreRequest {
        source: VmId(body.source),
        taken_at: body.taken_at.to_string(),
        place: body.place.clone(),
        disk_sha256: body.disk_sha256.as_deref().map(str::to_ascii_lowercase),
        packed_bytes: body.packed_bytes,
        off: body.off,
        origin: vm::Origin {
            instance_id: body.origin.instance_id.map(VmId),
            skips_user_data: body.origin.skips_user_data,
            predecessors: body.origin.predecessors.iter().map(predecessor).collect(),
        },
        volumes: body.volumes.iter().map(volume).collect(),
        profile: body.profile,
        unattended: None,
        completion: None,
        positions: None,
    }
}

pub fn shown_restore(state: &State, vm: &vm::Vm) -> Option<api::Restore> {
    state.restore_of(vm).map(|(operation, restore)| shown(state, vm, operation, restore))
}

pub fn shown(state: &State, vm: &vm::Vm, operation: &Operation, restore: &vm::Restore) -> api::Restore {
    let saved = &restore.request.volumes;
    let volumes = saved.iter().filter_map(|one| Some(state.volume_for_restore(vm, one, saved)?.name.clone()));
    let volumes: Vec<String> = volumes.collect();
    let local = state.local_volumes_of(vm).map(|(volume, _)| volume.name.clone());
    let kept_volumes = local.filter(|name| !volumes.contains(name)).collect();
    api::Restore {
        operation: operation.id.0,
        source: restore.request.source.0,
        taken_at: holm_api::Timestamp(restore.request.taken_at.clone()),
        place: restore.request.place.clone(),
        created_vm: restore.created_vm,
        lost_disk: restore.lost_disk,
        awaits_disk: operation.is_running(),
        next_step: advice(state, vm),
        volumes,
        kept_volumes,
        losses: restore.losses.clone(),
    }
}

pub fn shown_origin(vm: &vm::Vm) -> Option<api::Origin> {
    vm.origin.as_deref().map(to_api_origin)
}

pub fn to_api_origin(origin: &vm::Origin) -> api::Origin {
    let vm::Origin { instance_id, skips_user_data, predecessors } = origin;
    let predecessor = |predecessor: &vm::Predecessor| api::Predecessor {
        vm: predecessor.vm.0,
        cluster: predecessor.cluster.clone(),
        taken_at: predecessor.taken_at.clone().map(holm_api::Timestamp),
    };
    api::Origin {
        instance_id: instance_id.map(|id| id.0),
        skips_user_data: *skips_user_data,
        predecessors: predecessors.iter().map(predecessor).collect(),
    }
}
