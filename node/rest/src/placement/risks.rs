//! `/v1/risks` and `/v1/vms/{vm}/risk`: the results for each VM of the loss of its node, its disk or the site.

use std::collections::BTreeSet;
use std::ops::RangeBounds;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::risk::{AcceptRisk, RevokeRisk, VmRisk};
use holm_api::{List, ProjectListQuery, ReadQuery};
use holm_macros::documented;
use holm_model::backups::covers;
use holm_model::backups::volumes::{is_detached, of_item};
use holm_model::{Kind, Outcome, State as Model, Timestamp, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_ops::backups::detached::find_detached;
use holm_node_ops::{Accepted, Failure, Project, Result, Snapshot, risks, run_blocking};
use holm_node_server::page::Page;
use holm_node_server::{Answer, Change, Named, ProjectHeader, Query, Route, WriteHeaders, route};
use holm_sched::questions::risk::Assessor;

use super::n_plus_one::voters;

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Project, OwnCells, Relayed),
        route!(show, Reader, Project, OwnCells, Relayed),
        route!(accept, Administrator, Project, OwnCells, Relayed => "Accept the risks of {VM}", AtOnce),
        route!(revoke, Administrator, Project, OwnCells, Relayed => "Revoke the accepted risks of {VM}", AtOnce),
    ]
}

/// List the risks of the VMs, and of the volumes that no VM has.
///
/// The VMs of cells have the status `unknown` here. A request for one of them goes to its cell.
#[documented(get, path = "/v1/risks", tag = "risks", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<VmRisk>)))]
async fn list(
    State(app): State<Shared>,
    project: Project,
    Query(query): Query<ProjectListQuery>,
) -> Result<Answer<List<VmRisk>>> {
    let page = Page::<VmId>::new(query.limit, query.marker.as_deref())?;
    let read = Snapshot::take(&app.raft, query.consistency).await?;
    let chosen = project.known(read.state())?.to_owned();
    let lists_all = query.all_projects && !project.is_only();
    let (published, voters, now) = (read.published(), voters(&app), app.raft.now());
    let listed = run_blocking(move || {
        let state = &published.state;
        let is_listed = |owner: &str| lists_all || owner == chosen;
        let own = state
            .vms
            .range(page.keys())
            .filter(|(_, vm)| !project.has_cell_limit() && is_listed(&vm.project) && covers(state, None, vm));
        let of_cells = state
            .cells
            .vms()
            .range(page.keys())
            .filter(|(_, vm)| is_listed(vm.project()) && project.covers(state, vm.site()));
        let mut ids: BTreeSet<VmId> = own.map(|(id, _)| *id).chain(of_cells.map(|(id, _)| *id)).collect();
        let volumes = state.volumes.values();
        let volumes = volumes
            .filter(|it| !project.has_cell_limit() && is_listed(&it.project) && is_detached(state, it));
        ids.extend(volumes.map(|it| VmId(it.id.0)).filter(|id| page.keys().contains(id)));
        let mut assessor = Assessor::new(state, &voters, now);
        let rest = ids.into_iter().filter_map(|id| {
            let own = assess(state, &mut assessor, id, now);
            Some((id, own.or_else(|| state.cells.vms().get(&id).map(risks::of_cell_vm))?))
        });
        page.cut(state.revision, rest)
    })
    .await?;
    Ok(Answer::read(&read, listed))
}

/// Show the results for a VM of the loss of its node, its disk or the site.
#[documented(get, path = "/v1/vms/{vm}/risk", tag = "risks",
    params(("vm" = String, Path, description = "Name or id of a VM or of a detached volume"), ReadQuery, ProjectHeader),
    responses((status = 200, body = VmRisk)))]
async fn show(
    State(app): State<Shared>,
    project: Project,
    name: Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<VmRisk>> {
    let read = Snapshot::take(&app.raft, query.consistency).await?;
    let vm = match find_detached(read.state(), &project, &name.0).filter(|_| !project.has_cell_limit()) {
        Some(volume) => VmId(volume?.id.0),
        None => project.find_vm(read.state(), &name.0)?.id,
    };
    let risk = assessed(&app, read.state(), vm)
        .await?
        .ok_or_else(|| Failure::not_found(Kind::Vm, name.0.as_str()))?;
    Ok(Answer::read(&read, risk))
}

/// Accept the present risks of a VM.
///
/// An acceptance does not apply while its risk is worse than it is now.
#[documented(post, path = "/v1/vms/{vm}/risk/accept", tag = "risks",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders),
    request_body = AcceptRisk,
    responses((status = 200, body = VmRisk)))]
async fn accept(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<AcceptRisk>,
) -> Result<Answer<VmRisk>> {
    let voters = voters(&app);
    let accepted = risks::accept(&app, &intent, &name.0, &body, &voters).await?;
    changed(&app, &accepted).await
}

/// Revoke the acceptance of a VM's risks.
#[documented(post, path = "/v1/vms/{vm}/risk/revoke", tag = "risks",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders),
    request_body = Option<RevokeRisk>,
    responses((status = 200, body = VmRisk)))]
async fn revoke(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<RevokeRisk>,
) -> Result<Answer<VmRisk>> {
    let accepted = risks::revoke(&app, &intent, &name.0, &body).await?;
    changed(&app, &accepted).await
}

async fn changed(app: &App, accepted: &Accepted) -> Result<Answer<VmRisk>> {
    let Outcome::Vm(vm) = accepted.done.outcome else { return Err(Failure::unexpected(accepted)) };
    let risk = assessed(app, &accepted.published.state, vm).await?;
    Ok(Answer::accepted(StatusCode::OK, accepted, risk.ok_or_else(|| Failure::gone(Kind::Vm, accepted))?))
}

async fn assessed(app: &App, state: &Model, vm: VmId) -> Result<Option<VmRisk>> {
    let (state, voters, now) = (Box::new(state.clone()), voters(app), app.raft.now());
    run_blocking(move || assess(&state, &mut Assessor::new(&state, &voters, now), vm, now)).await
}

/// `id` can be the UUID of a volume.
fn assess(state: &Model, assessor: &mut Assessor<'_>, id: VmId, now: Timestamp) -> Option<VmRisk> {
    match state.vms.get(&id) {
        Some(vm) => Some(risks::shown(state, assessor, vm, now)),
        None => of_item(state, id).map(|volume| risks::of_volume(state, assessor, volume, now)),
    }
}
