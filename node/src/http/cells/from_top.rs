//! `/v1/from-top`: what a top asks of its cells: news, images, to create a VM under its id, and to take it back.

use std::time::Duration;

use axum::body::to_bytes;
use axum::extract::{Path, Request, State};
use axum::http::HeaderMap;
use axum::response::Response;
use axum::{Extension, Json};
use holm_api::{Code, CreateVm, VmBackup};
use holm_model::cell::Top;
use holm_model::command::{CopyCommon, DeleteVm, SetTop};
use holm_model::vm::VmStatus;
use holm_model::{Actor, Command, IdempotencyKey, Kind, Proposal, Reason, Reply, State as Model, VmId};

use crate::app::{App, Shared};
use crate::cells::exchange::{
    COMMON, GENERATION, IMAGE, ImageState, NEWS, News, NewsQuery, Release, Released, TakeBack, TakenBack, VM,
    WantedImage,
};
use crate::cells::{fetch, news, take_back};
use crate::http::server::{Change, NoBody, Route, route};
use crate::http::vms::create::create_under;
use crate::http::vms::recipe::recipe;
use crate::listen::Origin;
use crate::ops::vms::restore::check_is_finished;
use crate::ops::{Caller, Failure, Project, READ_TIMEOUT, Result, run_blocking};

/// Longest wait for news.
const WAIT_MAX: Duration = Duration::from_secs(30);
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Most bytes of what a top writes for all its cells: some ten thousand records of each kind.
const COMMON_MAX: usize = 32 << 20;

/// They are not in the API's document: only another cluster calls them.
pub fn routes() -> Vec<Route> {
    vec![
        route!(POST, NEWS, tell_news, Administrator, Cluster),
        route!(POST, IMAGE, image, Administrator, Cluster),
        route!(POST, COMMON, copy_common, Administrator, Cluster),
        route!(GET, &format!("{VM}/{{vm}}"), tell_recipe, Operator, Project),
        route!(POST, &format!("{VM}/{{vm}}"), create, Operator, Project),
        route!(POST, &format!("{VM}/{{vm}}/release"), release, Operator, Project),
        route!(POST, &format!("{VM}/{{vm}}/take-back"), give_back, Operator, Project),
    ]
}

fn check(origin: Origin) -> Result<()> {
    match origin {
        Origin::Top => Ok(()),
        Origin::Local | Origin::Remote { .. } => {
            Err(Failure::new(Code::Forbidden, "only the top of this cluster calls this path"))
        }
    }
}

/// Waits for news if there are none, and reports the VMs that have changed.
async fn tell_news(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    change: Change<NewsQuery>,
) -> Result<Json<News>> {
    check(origin)?;
    let query = change.body;
    follow_top(&app, &query);
    let mut states = app.raft.watch();
    let before = states.borrow_and_update().state.clone();
    let copied = |state: &Model| state.top.as_ref().map(|top| top.common.as_of);
    let is_old = |state: &Model| {
        state.vms.ptr_eq(&before.vms)
            && state.nodes.ptr_eq(&before.nodes)
            && state.images.ptr_eq(&before.images)
            && copied(state) == copied(&before)
    };
    if query.since.0 > 0 && !before.vms.values().any(|vm| vm.revision > query.since) {
        let wait = Duration::from_millis(query.wait_ms).min(WAIT_MAX);
        let changed = states.wait_for(|published| !is_old(&published.state));
        let _ = tokio::time::timeout(wait, changed).await;
    }
    let published = app.raft.state();
    let news = run_blocking(move || news::make(&published.state, &query)).await?;
    Ok(Json(news))
}

/// Takes over where the top is now, and by which authority it is known.
fn follow_top(app: &Shared, query: &NewsQuery) {
    let state = &app.raft.state().state;
    let Some(top) = state.top.clone().filter(|_| !query.addresses.is_empty()) else { return };
    let now = Top { addresses: query.addresses.clone(), fingerprint: query.fingerprint, ..top.clone() };
    if now != top {
        let (app, actor) = (app.clone(), Actor { name: "top".to_owned(), project: String::new() });
        let command = Command::SetTop(SetTop { top: Some(now) });
        let proposal = Proposal { key: None, seen: state.revision, actor, command };
        // It is asked for again with the next question.
        tokio::spawn(async move { app.raft.propose(proposal, WRITE_TIMEOUT).await });
    }
}

/// Takes over what the top has written for all its cells.
async fn copy_common(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    request: Request,
) -> Result<Json<NoBody>> {
    check(origin)?;
    let bytes = to_bytes(request.into_body(), COMMON_MAX).await;
    let bytes = bytes.map_err(|error| Failure::new(Code::BodyTooLarge, error.to_string()))?;
    let common: CopyCommon = serde_json::from_slice(&bytes)
        .map_err(|error| Failure::new(Code::InvalidField, error.to_string()))?;
    let actor = Actor { name: "top".to_owned(), project: String::new() };
    let (seen, command) = (app.raft.state().state.revision, Command::CopyCommon(common));
    match app.raft.propose(Proposal { key: None, seen, actor, command }, WRITE_TIMEOUT).await?.reply {
        Reply::Rejected(reason) => Err(reason.into()),
        Reply::Done(_) | Reply::Duplicate(_) => Ok(Json(NoBody {})),
    }
}

/// Says whether this cluster holds an image, and begins to fetch it if not.
async fn image(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    change: Change<WantedImage>,
) -> Result<Json<ImageState>> {
    check(origin)?;
    let held = fetch::ensure(&app, &change.body);
    held.map(Json).map_err(|why| Failure::new(Code::WrongState, why))
}

/// Creates a VM under the id that it has at the top.
async fn create(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    Path(vm): Path<VmId>,
    headers: HeaderMap,
    change: Change<CreateVm>,
) -> Result<Response> {
    check(origin)?;
    let generation = headers.get(GENERATION).and_then(|text| text.to_str().ok()?.parse::<u32>().ok());
    let known = app.raft.state().state.top.as_ref().map(|top| top.common.as_of.generation);
    if generation.is_some_and(|generation| known.is_some_and(|known| generation < known)) {
        return Err(Failure::new(Code::Expired, "the top was recovered since it sent this request"));
    }
    let flavor = &change.body.flavor;
    let state = &app.raft.state().state;
    let is_common = state.top.as_ref().is_some_and(|top| top.common.flavors.contains(flavor));
    if !flavor.is_empty() && !is_common {
        let detail = format!("it has another flavor `{flavor}` of its own");
        return Err(Failure::new(Code::WrongState, detail).field("flavor"));
    }
    create_under(&app, vm, change).await
}

/// Says how to make a VM again, for a move to another cell. The disk is not part of it.
async fn tell_recipe(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    project: Project,
    Path(vm): Path<VmId>,
) -> Result<Json<VmBackup>> {
    check(origin)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let record = published.state.vms.get(&vm).ok_or_else(|| Failure::not_found(Kind::Vm, &vm.to_string()))?;
    check_is_finished(record)?;
    Ok(Json(recipe(&published.state, &project.of_record(&record.project), record, app.raft.now())))
}

/// Deletes a VM that has moved to another cell, unless it was changed since it was copied.
async fn release(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    caller: Caller,
    project: Project,
    Path(vm): Path<VmId>,
    change: Change<Release>,
) -> Result<Json<Released>> {
    check(origin)?;
    let Release { key, seen, copied } = change.body;
    let actor = Actor { name: caller.name, project: project.name().to_owned() };
    let command = Command::DeleteVm(DeleteVm { vm, expected: Some(copied) });
    let key = Some(IdempotencyKey { key, fingerprint: "release".to_owned() });
    let committed = app.raft.propose(Proposal { key, seen, actor, command }, WRITE_TIMEOUT).await?;
    let reply = match committed.reply {
        Reply::Duplicate(before) => *before,
        reply => reply,
    };
    Ok(Json(match reply {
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
                "the stored answer to the repeated request is itself marked as a duplicate",
            ));
        }
    }))
}

/// Makes sure that this cluster has nothing of a VM, and creates it no more.
async fn give_back(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    caller: Caller,
    project: Project,
    Path(vm): Path<VmId>,
    change: Change<TakeBack>,
) -> Result<Json<TakenBack>> {
    check(origin)?;
    let asked = change.body;
    let actor = Actor { name: caller.name, project: project.name().to_owned() };
    propose(&app, take_back::use_up_key(vm, &asked, actor.clone())).await?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let delete = match take_back::finish(&published.state, vm, asked.even_if_built) {
        Ok(taken) => return Ok(Json(taken)),
        Err(delete) => Command::DeleteVm(delete),
    };
    propose(&app, Proposal { key: None, seen: published.state.revision, actor, command: delete }).await?;
    let is_there = app.raft.read(READ_TIMEOUT).await?.state.vms.contains_key(&vm);
    Ok(Json(if is_there { TakenBack::Going } else { TakenBack::Gone }))
}

async fn propose(app: &App, proposal: Proposal) -> Result<()> {
    app.raft.propose(proposal, WRITE_TIMEOUT).await?;
    Ok(())
}
