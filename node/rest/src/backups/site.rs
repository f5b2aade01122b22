//! `/v1/site-restores`

use axum::extract::State;
use holm_api::backups::{RestoreSite, SiteRestore};
use holm_api::{Operation, ReadQuery};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::backups::site;
use holm_node_ops::{Project, Result, Snapshot};
use holm_node_server::{Answer, Change, Named, ProjectHeader, Query, Route, WriteHeaders, route};

use crate::operations::begun;

pub fn routes() -> Vec<Route> {
    vec![
        route!(restore_site, Operator, Project, AllCells, Relayed => "Restore all lost VMs", ByHandler),
        route!(show_site_restore, Reader, Project, AllCells, Relayed),
    ]
}

/// Restore every VM that has lost its disks or is missing.
///
/// The operation succeeds only if no VM awaits its data afterwards. It never replaces a disk. A repeated request returns the
/// running operation, or continues with the VMs that remain. It has the rights of its caller, so a token that is limited to a
/// project restores only that project.
#[documented(post, path = "/v1/site-restores", tag = "backups", params(WriteHeaders),
    request_body = RestoreSite,
    responses((status = 202, body = Operation)))]
async fn restore_site(State(app): State<Shared>, change: Change<RestoreSite>) -> Result<Answer<Operation>> {
    begun(&app, &site::begin(&app, &change.intent, &change.body).await?).await
}

/// Show the result of a site restore for each VM.
#[documented(get, path = "/v1/site-restores/{operation}", tag = "backups",
    params(("operation" = String, Path, description = "The id of the operation"), ReadQuery, ProjectHeader),
    responses((status = 200, body = SiteRestore)))]
async fn show_site_restore(
    State(app): State<Shared>,
    project: Project,
    name: Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<SiteRestore>> {
    let read = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&read, site::shown(read.state(), &project, &name)?))
}
