//! The restore of a VM from a backup.

use holm_api::{BeginRestore, Code, restore as api};
use holm_model::{VmId, vm};

use crate::ops::{Failure, Result};

/// Refuses to copy a VM whose restore is unfinished, because the copy would lack its data.
///
/// # Errors
/// `wrong_state`, with the next step.
pub fn check_is_finished(vm: &vm::Vm) -> Result<()> {
    let Some(advice) = vm.restore_advice() else { return Ok(()) };
    Err(Failure::new(Code::WrongState, format!("the restore of VM `{}` is unfinished", vm.name)).hint(advice))
}

pub fn to_request(body: &BeginRestore) -> vm::RestoreRequest {
    let predecessor = |predecessor: &api::Predecessor| vm::Predecessor {
        vm: VmId(predecessor.vm),
        cluster: predecessor.cluster.clone(),
        taken_at: predecessor.taken_at.as_ref().map(ToString::to_string),
    };
    vm::RestoreRequest {
        source: VmId(body.source),
        taken_at: body.taken_at.to_string(),
        place: body.place.clone(),
        disk_sha256: body.disk_sha256.as_deref().map(str::to_ascii_lowercase),
        origin: vm::Origin {
            instance_id: body.origin.instance_id.map(VmId),
            skips_user_data: body.origin.skips_user_data,
            predecessors: body.origin.predecessors.iter().map(predecessor).collect(),
        },
    }
}

pub fn shown_origin(vm: &vm::Vm) -> Option<api::Origin> {
    let origin = vm.origin.as_deref()?;
    let predecessor = |predecessor: &vm::Predecessor| api::Predecessor {
        vm: predecessor.vm.0,
        cluster: predecessor.cluster.clone(),
        taken_at: predecessor.taken_at.clone().map(holm_api::Timestamp),
    };
    Some(api::Origin {
        instance_id: origin.instance_id.map(|id| id.0),
        skips_user_data: origin.skips_user_data,
        predecessors: origin.predecessors.iter().map(predecessor).collect(),
    })
}
