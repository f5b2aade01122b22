//! The operations that a top calls in its cells. The API must check that the request came over a connection to the
//! top.

use std::time::Duration;

use holm_api::{Code, CreateVm, VmBackup};
use holm_model::actions::{self, VmAction};
use holm_model::alerts::Readings;
use holm_model::cell::Top;
use holm_model::command::{CopyCommon, DeleteVm, SetTop, TopLinkChange};
use holm_model::reply::Kind;
use holm_model::vm::VmStatus;
use holm_model::{Actor, Command, IdempotencyKey, Proposal, Reason, Reply, State as Model, VmId};

use crate::app::{App, Shared};
use crate::cells::exchange::{CellUpdate, Release, Released, TakeBack, TakenBack, UpdateQuery};
use crate::cells::{take_back, updates};
use crate::ops::usage::current::disk_percent;
use crate::ops::vms::create::{Created, create_for_top};
use crate::ops::vms::lost;
use crate::ops::vms::recipe::recipe;
use crate::ops::{Caller, Failure, Intent, Project, READ_TIMEOUT, Result, run_blocking};

/// Longest wait for news.
const WAIT_MAX: Duration = Duration::from_secs(30);
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Reports the VMs that have changed. If there are none, waits for a change first.
pub async fn report_changes(app: &Shared, query: UpdateQuery) -> Result<CellUpdate> {
    follow_top(app, &query);
    app.has_served_top.store(true, std::sync::atomic::Ordering::Relaxed);
    let mut states = app.raft.watch();
    let before = states.borrow_and_update().state.clone();
    let copied = |state: &Model| state.top.as_ref().map(|top| top.common.as_of);
    let is_old = |state: &Model| {
        state.vms.ptr_eq(&before.vms)
            && state.nodes.ptr_eq(&before.nodes)
            && state.images.ptr_eq(&before.images)
            && copied(state) == copied(&before)
            && state.version() == before.version()
    };
    if query.since.0 > 0 && !before.vms.values().any(|vm| vm.revision > query.since) {
        let wait = Duration::from_millis(query.wait_ms).min(WAIT_MAX);
        let changed = states.wait_for(|published| !is_old(&published.state));
        let _ = tokio::time::timeout(wait, changed).await;
    }
    let readings = readings(app).await;
    let published = app.raft.state();
    run_blocking(move || {
        let mut update = updates::make(&published.state, &query);
        update.summary.problems = Some(crate::diagnostics::problems::for_top(&published.state, &readings));
        update.summary.hosts = Some(published.state.host_summary());
        update
    })
    .await
}

async fn readings(app: &App) -> Readings {
    let mut levels = app.disk_levels.lock().await;
    if levels.is_due() {
        levels.record(disk_percent(app, &app.raft.state().state).await);
    }
    Readings { now: app.raft.now(), disk_percent: levels.percent.clone(), ..Readings::default() }
}

/// Records the top's current addresses and certificate authority.
fn follow_top(app: &Shared, query: &UpdateQuery) {
    let state = &app.raft.state().state;
    if let Some(command) = change_of_top(state, query) {
        let (app, actor) = (app.clone(), Actor { name: "top".to_owned(), project: String::new() });
        let proposal = Proposal { key: None, seen: state.revision, actor, command };
        // It is asked for again with the next question.
        holm_vmm::task::spawn(async move { app.raft.propose(proposal, WRITE_TIMEOUT).await });
    }
}

fn change_of_top(state: &Model, query: &UpdateQuery) -> Option<Command> {
    let top = state.top.as_ref().filter(|_| !query.addresses.is_empty())?;
    let (standby, fingerprint) = (query.standby.clone(), query.fingerprint);
    if state.version() < holm_model::top_link::VERSION {
        let now = Top { addresses: query.addresses.clone(), fingerprint, ..top.clone() };
        return (now != *top).then_some(Command::SetTop(SetTop { top: Some(now) }));
    }
    let nodes: Vec<_> = query.addresses.iter().filter(|it| !standby.contains(it)).cloned().collect();
    let known = &state.top_link.addresses;
    let is_new = known.nodes != nodes || known.standby != standby || top.fingerprint != fingerprint;
    is_new.then_some(Command::ChangeTopLink(TopLinkChange::Follow { nodes, standby, fingerprint }))
}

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
