//! How a cell makes sure that it has nothing of a VM, and that no request that is still on its way creates it. Pure: the simulation
//! of cells drives this code too.

use holm_model::command::DeleteVm;
use holm_model::vm::VmStatus;
use holm_model::{Actor, Command, IdempotencyKey, Proposal, Revision, State, VmId};

use super::exchange::{TakeBack, TakenBack};

/// The first step: uses up the key under which the VM was handed over. A refusal is kept under the key as well, so whatever comes later
/// with this key is refused.
pub fn use_up_key(vm: VmId, asked: &TakeBack, actor: Actor) -> Proposal {
    let key = IdempotencyKey { key: asked.key.clone(), fingerprint: "take back".to_owned() };
    // No record has this revision, so nothing is deleted.
    let command = Command::DeleteVm(DeleteVm { vm, expected: Some(Revision(u64::MAX)) });
    Proposal { key: Some(key), seen: asked.seen, actor, command }
}

/// The second step, in a state after the first: an answer, or the deletion that is still needed.
///
/// # Errors
/// The deletion.
pub fn finish(state: &State, vm: VmId, even_if_built: bool) -> Result<TakenBack, DeleteVm> {
    let Some(record) = state.vms.get(&vm) else { return Ok(TakenBack::Gone) };
    match record.status {
        VmStatus::Deleting => Ok(TakenBack::Going),
        VmStatus::Error => Err(DeleteVm { vm, expected: Some(record.revision) }),
        _ if even_if_built && !state.is_protected(record) => Err(DeleteVm { vm, expected: None }),
        _ => Ok(TakenBack::Built),
    }
}
