//! The operations that a top calls in its cells. The API must check that the request came over a connection to the
//! top.

use std::time::Duration;

use holm_api::{Code, CreateVm, VmBackup};
use holm_model::actions::{self, VmAction};
use holm_model::command::{CopyCommon, DeleteVm};
use holm_model::reply::Kind;
use holm_model::vm::VmStatus;
use holm_model::{Actor, Command, IdempotencyKey, Proposal, Reason, Reply, State as Model, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_cells::exchange::{Release, Released, TakeBack, TakenBack};
use holm_node_cells::take_back;

use crate::vms::create::{Created, create_for_top};
use crate::vms::lost;
use crate::vms::recipe::recipe;
use crate::{Caller, Failure, Intent, Project, READ_TIMEOUT, Result};

pub(super) const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Stores the records that the top has written for all its cells.
pub async fn copy_common(app: &App, common: CopyCommon) -> Result<()> {
    let actor = Actor { name: "top".to_owned(), project: String::new() };
    let (seen, command) = (app.raft.state().state.revision, Command::CopyCommon(common));
    match app.raft.propose(Proposal { key: None, seen, actor, command }, WRITE_TIMEOUT).await?.reply {
        Reply::Rejected(reason) => Err(reason.into()),
        Reply::Done(_) | Reply::Duplicate(_) => Ok(()),
    }
}

/// Creates a VM with the id that it has at the top. `generation` is that of the top when it sent the request.
pub async fn create(
    app: &Shared,
    intent: &Intent,
    vm: VmId,
    generation: Option<u32>,
    body: CreateVm,
) -> Result<Created> {
    let known = app.raft.state().state.top.as_ref().map(|top| top.common.as_of.generation);
    if generation.is_some_and(|generation| known.is_some_and(|known| generation < known)) {
        return Err(Failure::new(Code::Expired, "the top was recovered after it sent this request"));
    }
    let flavor = &body.flavor;
    let state = &app.raft.state().state;
    let is_common = state.top.as_ref().is_some_and(|top| top.common.flavors.contains(flavor));
    if !flavor.is_empty() && !is_common {
        let detail = format!("the cell has its own, different flavor `{flavor}`");
        return Err(Failure::new(Code::WrongState, detail).field("flavor"));
    }
    create_for_top(app, intent, vm, body).await
}

/// Describes a VM without its disk, for a move to another cell.
pub async fn describe(app: &App, project: &Project, vm: VmId) -> Result<VmBackup> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let record = published.state.vms.get(&vm).ok_or_else(|| Failure::not_found(Kind::Vm, &vm.to_string()))?;
    actions::check(&published.state, VmAction::Move, record)?;
    // The record of the loss and the backups would stay in this cell.
    lost::check_has_data(&published.state, record)?;
    // A top of an earlier release does not check this, and its move would delete the snapshots.
    if !record.snapshots.ids.is_empty() {
        let detail = format!("VM `{}` has snapshots, which cannot move to another cell", record.name);
        return Err(Failure::new(Code::WrongState, detail)
            .hint("delete them with `holm snapshot delete`, and repeat the move"));
    }
    Ok(recipe(&published.state, &project.of_record(&record.project), record, app.raft.now()))
}

/// Deletes a VM that has moved to another cell, unless it has changed since it was copied.
pub async fn release(
    app: &App,
    caller: &Caller,
    project: &Project,
    vm: VmId,
    body: Release,
) -> Result<Released> {
    let Release { key, seen, copied } = body;
    let actor = Actor { name: caller.name.clone(), project: project.name().to_owned() };
    let state = &app.raft.read(READ_TIMEOUT).await?.state;
    let command = deletion(state, DeleteVm { vm, expected: Some(copied) });
    let key = Some(IdempotencyKey { key, fingerprint: "release".to_owned() });
    let committed = app.raft.propose(Proposal { key, seen, actor, command }, WRITE_TIMEOUT).await?;
    let reply = match committed.reply {
        Reply::Duplicate(before) => *before,
        reply => reply,
    };
    Ok(match reply {
        Reply::Done(_) => Released::Released,
        Reply::Rejected(Reason::RevisionMismatch { .. }) => Released::Changed,
        Reply::Rejected(Reason::NotFound { .. }) => Released::Deleted,
        // An earlier request was so long ago that its answer is forgotten: the VM tells.
        Reply::Rejected(Reason::Expired { .. }) => {
            let published = app.raft.read(READ_TIMEOUT).await?;
            let stays = published.state.vms.get(&vm).is_some_and(|vm| vm.status != VmStatus::Deleting);
            if stays { Released::Changed } else { Released::Released }
        }
        Reply::Rejected(reason) => return Err(reason.into()),
        Reply::Duplicate(_) => {
            return Err(Failure::new(
                Code::Internal,
                "the stored response to the repeated request is itself marked as a duplicate",
            ));
        }
    })
}

/// Ensures that this cluster does not have a VM, and will not create it later.
pub async fn give_back(
    app: &App,
    caller: &Caller,
    project: &Project,
    vm: VmId,
    asked: TakeBack,
) -> Result<TakenBack> {
    let actor = Actor { name: caller.name.clone(), project: project.name().to_owned() };
    propose(app, take_back::use_up_key(vm, &asked, actor.clone())).await?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let delete = match take_back::finish(&published.state, vm, asked.even_if_built) {
        Ok(taken) => return Ok(taken),
        Err(delete) => deletion(&published.state, delete),
    };
    propose(app, Proposal { key: None, seen: published.state.revision, actor, command: delete }).await?;
    let is_there = app.raft.read(READ_TIMEOUT).await?.state.vms.contains_key(&vm);
    Ok(if is_there { TakenBack::Going } else { TakenBack::Gone })
}

/// The command that deletes a VM whose data is in another cell, or that was never built. Protection does not apply to it.
fn deletion(state: &Model, delete: DeleteVm) -> Command {
    // An unprotected VM must not raise the cluster's version.
    match state.vms.get(&delete.vm).is_some_and(|vm| vm.metadata.protected) {
        true => Command::DiscardVm(delete),
        false => Command::DeleteVm(delete),
    }
}

async fn propose(app: &App, proposal: Proposal) -> Result<()> {
    app.raft.propose(proposal, WRITE_TIMEOUT).await?;
    Ok(())
}
