//! `/v1/sites`: site files, their plans and their export, and the limits of the site's link.

use std::ops::RangeBounds;

use axum::Json;
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use holm_api::site::{ApplySite, ExportQuery, Link, LinkInterval, SiteExport, SitePlan, SiteStatus};
use holm_api::{Consistency, Deleted, List, ListQuery, ReadQuery};
use holm_macros::documented;
use holm_model::command::SiteChange;
use holm_model::reply::{Kind, Outcome};
use holm_model::{State as Model, VmId};
use holm_node_base::app::Shared;
use holm_node_ops::sites::readiness::{Verdict, check_here};
use holm_node_ops::sites::{self, link, link_interval};
use holm_node_ops::{Caller, Project, Result, Snapshot, check_is_own, run_blocking};
use holm_node_server::{
    Answer, Change, Keys, LargeChange, Named, NoBody, ProjectHeader, Query, Route, WriteHeaders, proxy, route,
};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed};

pub fn routes() -> Vec<Route> {
    vec![
        route!(apply, Operator, Project, AllCells, Relayed => "Apply {site_file}", SiteApplication),
        route!(plan, Operator, Project, AllCells, Relayed => "Plan a site file", AtOnce),
        route!(export, Operator, Project, AllCells, Relayed => "Export a site file", AtOnce),
        route!(list, Reader, Project, AllCells, Relayed),
        route!(show, Reader, Project, AllCells, Relayed),
        route!(cancel, Operator, Project, AllCells, Relayed => "Stop applying {site_file=site}", AtOnce),
        route!(forget, Operator, Project, AllCells, Relayed => "Forget {site_file=site}", Recorded),
        route!(show_link, Reader, Cluster, AllCells, Relayed),
        route!(show_link_interval, Reader, Cluster, AllCells, Relayed),
        route!(set_link, Administrator, Cluster, AllCells, Relayed => "Set the limits of the link", AtOnce),
        route!(
            GET,
            "/v1/from-nodes/{node}/readiness/{vm}",
            check_readiness,
            Administrator,
            Cluster,
            AllCells,
            Internal
        ),
    ]
}

async fn check_readiness(
    State(app): State<Shared>,
    Path((node, vm)): Path<(String, VmId)>,
) -> Result<Json<Verdict>> {
    check_is_own(app.raft.node_id(), &node)?;
    Ok(Json(check_here(&app, vm).await))
}

/// Apply a site file.
///
/// The whole file is checked first. The cluster then makes the changes by itself, with the rights of the caller. This replaces
/// an unfinished application of the same file.
#[documented(post, path = "/v1/sites", tag = "sites", params(WriteHeaders),
    request_body = ApplySite,
    responses((status = 202, body = SiteStatus)))]
async fn apply(
    State(app): State<Shared>,
    LargeChange(change): LargeChange<ApplySite>,
) -> Result<Answer<SiteStatus>> {
    let accepted = Box::pin(sites::apply(&app, &change.intent, &change.body)).await?;
    changed(&app, &change.intent, StatusCode::ACCEPTED, &accepted)
}

/// Compare a site file with the cluster, without changing anything.
#[documented(post, path = "/v1/site-plan", tag = "sites", params(WriteHeaders),
    request_body = ApplySite,
    responses((status = 200, body = SitePlan)))]
async fn plan(
    State(app): State<Shared>,
    LargeChange(change): LargeChange<ApplySite>,
) -> Result<Answer<SitePlan>> {
    let plan = Box::pin(sites::plan(&app, &change.intent, &change.body)).await?;
    Ok(Answer::read(&Snapshot::of(app.raft.state()), plan))
}

/// Describe the project as a site file, without its secrets. Cluster-wide settings need an administrator.
#[documented(get, path = "/v1/site-export", tag = "sites", params(ExportQuery, ProjectHeader),
    responses((status = 200, body = SiteExport)))]
async fn export(
    State(app): State<Shared>,
    caller: Caller,
    project: Project,
    Query(query): Query<ExportQuery>,
) -> Result<Answer<SiteExport>> {
    let snapshot = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    let published = snapshot.published();
    Ok(Answer::read(
        &snapshot,
        run_blocking(move || sites::export::export(&published.state, &caller, &project, &query)).await??,
    ))
}

/// List the site files that were applied in the project.
#[documented(get, path = "/v1/sites", tag = "sites", params(ListQuery, ProjectHeader),
    responses((status = 200, body = List<SiteStatus>)))]
async fn list(request: ListRequest<SiteStatus>) -> Result<Answer<List<SiteStatus>>> {
    request.answer().await
}

/// Show the latest application of a site file.
#[documented(get, path = "/v1/sites/{site}", tag = "sites",
    params(("site" = String, Path, description = "The name in the file"), ReadQuery, ProjectHeader),
    responses((status = 200, body = SiteStatus)))]
async fn show(request: ShowRequest<SiteStatus>) -> Result<Answer<SiteStatus>> {
    request.answer().await
}

/// Stop the application of a site file.
///
/// The changes that were made stay. An update of an image that has begun runs to its end.
#[documented(post, path = "/v1/sites/{site}/cancel", tag = "sites",
    params(("site" = String, Path, description = "The name in the file"), WriteHeaders),
    responses((status = 200, body = SiteStatus)))]
async fn cancel(
    State(app): State<Shared>,
    name: Named,
    change: Change<NoBody>,
) -> Result<Answer<SiteStatus>> {
    changed(
        &app,
        &change.intent,
        StatusCode::OK,
        &sites::change(&app, &change.intent, &name, SiteChange::Cancel).await?,
    )
}

/// Forget a site file. Its records stay.
#[documented(delete, path = "/v1/sites/{site}", tag = "sites",
    params(("site" = String, Path, description = "The name in the file"), WriteHeaders),
    responses((status = 202, body = Deleted)))]
async fn forget(request: DeleteRequest) -> Result<Answer<Deleted>> {
    request.answer::<SiteStatus>(
        &sites::change(&request.app, &request.intent, &request.name, SiteChange::Forget).await?,
    )
}

/// Show the limits of the site's link.
#[documented(get, path = "/v1/link", tag = "sites", params(ReadQuery),
    responses((status = 200, body = Link)))]
async fn show_link(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<Link>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, link::shown(&snapshot.state().fleet.link)))
}

/// Show the time between two heartbeats to the top.
#[documented(get, path = "/v1/link/interval", tag = "sites", params(ReadQuery),
    responses((status = 200, body = LinkInterval)))]
async fn show_link_interval(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
    request: Request,
) -> Result<Response> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let state = snapshot.state();
    let leader = app.raft.status().borrow().leader.filter(|id| *id != app.raft.node_id());
    if state.top.is_some()
        && let Some(leader) = leader.and_then(|id| state.nodes.get(&id))
        && let Ok(response) = proxy::forward(&app, leader, request).await
        && response.status().is_success()
    {
        return Ok(response);
    }
    let interval: LinkInterval = link_interval::read(&app, state).await;
    Ok(Answer::read(&snapshot, interval).into_response())
}

/// Replace the limits of the site's link.
#[documented(put, path = "/v1/link", tag = "sites", params(WriteHeaders),
    request_body = Link,
    responses((status = 200, body = Link)))]
async fn set_link(State(app): State<Shared>, change: Change<Link>) -> Result<Answer<Link>> {
    let accepted = link::set(&app, &change.intent, &change.body).await?;
    let shown =
        Link { interval_s: change.body.interval_s, ..link::shown(&accepted.published.state.fleet.link) };
    Ok(Answer::accepted(StatusCode::OK, &accepted, shown))
}

impl Listed for SiteStatus {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let own = view
            .state
            .fleet
            .sites
            .values()
            .filter(move |site| site.project == project && keys.contains(&site.name));
        Ok(own.map(|site| (site.name.clone(), sites::shown(site))))
    }
}

impl Record for SiteStatus {
    const KIND: Kind = Kind::Site;
    type Id = String;

    fn find(state: &Model, project: &Project, name: &str) -> Result<String> {
        Ok(sites::find(state, project, name)?.name.clone())
    }

    fn show(view: &View<'_>, name: &String) -> Option<Self> {
        view.state.fleet.site(view.project.name(), name).map(sites::shown)
    }

    changed_by!(Outcome::Site);
    name_and_revision!();
}
