//! `/v1/from-top`: the requests that a top sends to its cells.

use axum::body::to_bytes;
use axum::extract::{Path, Request, State};
use axum::http::HeaderMap;
use axum::response::Response;
use axum::{Extension, Json};
use holm_api::site::SitePlan;
use holm_api::{Code, CreateVm, VmBackup};
use holm_model::VmId;
use holm_model::command::CopyCommon;
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_cells::exchange::{
    COMMON, CellUpdate, GENERATION, HOST_PLAN, HOSTS, HostCall, HostOrder, IMAGE, ImageState, RefusedValue,
    Release, Released, RestoreCopy, SITE, SITE_PLAN, SITE_STATES, SiteCall, SiteOrder, SiteReply, SiteStates,
    StatesQuery, TakeBack, TakenBack, UNDO_PLAN, UPDATES, UndoQuery, UpdateQuery, VM, WantedImage,
};
use holm_node_cells::fetch;
use holm_node_ops::cells::{arrival, from_top, report};
use holm_node_ops::trash::quota::{self, NEED_PATH, Need};
use holm_node_ops::{Caller, Failure, Project, Result, sites, upgrade};
use holm_node_server::{Change, LargeChange, NoBody, Route, route};

use crate::vms::create::render;

/// Most bytes of what a top writes for all its cells: some ten thousand records of each kind.
const COMMON_MAX: usize = 32 << 20;

/// They are not in the API's document: only another cluster calls them.
pub fn routes() -> Vec<Route> {
    vec![
        route!(POST, UPDATES, report_changes, Administrator, Cluster, AllCells, Internal => Step, AtOnce),
        route!(POST, IMAGE, image, Administrator, Cluster, AllCells, Internal => "Fetch an image from the top", AtOnce),
        route!(POST, COMMON, copy_common, Administrator, Cluster, AllCells, Internal => "Copy the top's shared records", AtOnce),
        route!(POST, SITE, take_site, Administrator, Cluster, AllCells, Internal => "Apply the top's order for {site_file}", AtOnce),
        route!(POST, SITE_PLAN, plan_site, Administrator, Cluster, AllCells, Internal => "Plan a site file", AtOnce),
        route!(POST, SITE_STATES, report_sites, Administrator, Cluster, AllCells, Internal => Step, AtOnce),
        route!(POST, UNDO_PLAN, plan_undo, Administrator, Cluster, AllCells, Internal => "Plan the undo of a rollout", AtOnce),
        route!(POST, HOSTS, take_hosts, Administrator, Cluster, AllCells, Internal => "Carry out a rollout to hosts", AtOnce),
        route!(POST, HOST_PLAN, plan_hosts, Administrator, Cluster, AllCells, Internal => "Plan a rollout to hosts", AtOnce),
        route!(GET, &format!("{NEED_PATH}/{{item}}"), quota_for_restore, Reader, Project, AllCells, Internal),
        route!(GET, &format!("{VM}/{{vm}}"), describe, Operator, Project, AllCells, Internal => "Describe {VM} to the top", AtOnce),
        route!(POST, &format!("{VM}/{{vm}}"), create, Operator, Project, AllCells, Internal => "Place {VM} at the top's request", Vm(Settled)),
        route!(POST, &format!("{VM}/{{vm}}/restore"), restore_copy, Administrator, Cluster, AllCells, Internal => "Receive {VM} from another cell", Vm(Settled)),
        route!(POST, &format!("{VM}/{{vm}}/conflicts"), conflicts, Administrator, Cluster, AllCells, Internal => "Check the move of {VM}", Vm(Settled)),
        route!(POST, &format!("{VM}/{{vm}}/release"), release, Operator, Project, AllCells, Internal => "Remove {VM} after its move", Vm(Settled)),
        route!(POST, &format!("{VM}/{{vm}}/take-back"), give_back, Operator, Project, AllCells, Internal => "Withdraw the request for {VM}", Vm(Settled)),
    ]
}

fn check(origin: Origin) -> Result<()> {
    match origin {
        Origin::Top => Ok(()),
        Origin::Local | Origin::Remote { .. } => {
            Err(Failure::new(Code::Forbidden, "only the top of this cluster can use this path"))
        }
    }
}

/// Waits for news if there are none, and reports the VMs that have changed.
async fn report_changes(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    change: Change<UpdateQuery>,
) -> Result<Json<CellUpdate>> {
    check(origin)?;
    report::changes(&app, change.body).await.map(Json)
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
    from_top::copy_common(&app, common).await?;
    Ok(Json(NoBody {}))
}

/// Says whether this cluster holds an image, and begins to fetch it if not.
async fn image(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    change: Change<WantedImage>,
) -> Result<Json<ImageState>> {
    check(origin)?;
    let held = match change.body.is_prefetch {
        true => fetch::ensure_named(&app, &change.body).await,
        false => fetch::ensure(&app, &change.body).await,
    };
    held.map(Json).map_err(|why| Failure::new(Code::WrongState, why))
}

/// Takes the order of a rollout, and reports its progress.
async fn take_site(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    LargeChange(change): LargeChange<SiteCall>,
) -> Result<Json<Option<SiteReply>>> {
    check(origin)?;
    Box::pin(sites::from_top::take(&app, &change.intent, &change.body)).await.map(Json)
}

async fn report_sites(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    change: Change<StatesQuery>,
) -> Result<Json<SiteStates>> {
    check(origin)?;
    sites::from_top::states(&app, &change.intent, &change.body).await.map(Json)
}

async fn plan_undo(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    change: Change<UndoQuery>,
) -> Result<Json<SitePlan>> {
    check(origin)?;
    Box::pin(sites::from_top::plan_undo(&app, &change.intent, &change.body)).await.map(Json)
}

async fn plan_site(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    LargeChange(change): LargeChange<SiteOrder>,
) -> Result<Json<SitePlan>> {
    check(origin)?;
    Box::pin(sites::from_top::plan(&app, &change.intent, &change.body)).await.map(Json)
}

/// Takes the next step of a rollout for the hosts, and reports its progress.
async fn take_hosts(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    change: Change<HostCall>,
) -> Result<Json<SiteReply>> {
    check(origin)?;
    Box::pin(upgrade::from_top::take(&app, &change.intent, &change.body)).await.map(Json)
}

async fn plan_hosts(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    change: Change<HostOrder>,
) -> Result<Json<SitePlan>> {
    check(origin)?;
    Box::pin(upgrade::from_top::plan(&app, &change.intent, &change.body)).await.map(Json)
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
    let Change { body, intent } = change;
    render(from_top::create(&app, &intent, vm, generation, body).await?, &intent.project, false)
}

/// Creates the copy of a VM that moves here.
async fn restore_copy(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    Path(vm): Path<VmId>,
    LargeChange(change): LargeChange<RestoreCopy>,
) -> Result<Json<NoBody>> {
    check(origin)?;
    Box::pin(arrival::begin(&app, &change.intent, vm, change.body)).await?;
    Ok(Json(NoBody {}))
}

/// Reports why that copy lacks settings of its VM.
async fn conflicts(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    Path(vm): Path<VmId>,
    LargeChange(change): LargeChange<VmBackup>,
) -> Result<Json<Vec<RefusedValue>>> {
    check(origin)?;
    arrival::conflicts(&app, &change.intent, vm, change.body).await.map(Json)
}

/// Says how to make a VM again, for a move to another cell. The disk is not part of it.
async fn describe(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    project: Project,
    Path(vm): Path<VmId>,
) -> Result<Json<VmBackup>> {
    check(origin)?;
    from_top::describe(&app, &project, vm).await.map(Json)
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
    from_top::release(&app, &caller, &project, vm, change.body).await.map(Json)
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
    from_top::give_back(&app, &caller, &project, vm, change.body).await.map(Json)
}

async fn quota_for_restore(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    caller: Caller,
    project: Project,
    Path(item): Path<String>,
) -> Result<Json<Option<Need>>> {
    check(origin)?;
    quota::need(&app, &caller, &project, &item).await.map(Json)
}
