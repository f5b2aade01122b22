//! `/v1/support-bundle`. It needs no quorum, because each node contributes from its own copy of the state. Records are copied by
//! lists of allowed fields, and all text passes through the [`Redactor`].

mod host;
mod records;

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use futures::future::join_all;
use holm_api::support::{SupportBundle, SupportBundleQuery};
use holm_api::{Code, header as holm};
use holm_macros::documented;
use holm_model::node::Node;
use holm_node_base::app::Shared;
use holm_node_base::diagnostics::redact::Redactor;
use holm_node_base::peer;
use holm_node_ops::{self as ops, Caller, Failure, Result, check_is_own, node_name, run_blocking, timestamp};
use holm_node_server::{Named, Query, Route, route};

use crate::cells::caller::for_cell;
use crate::cells::relay::check_link;

const PATH: &str = "/v1/support-bundle";
const NODE_TIMEOUT: Duration = Duration::from_secs(20);
const CELL_TIMEOUT: Duration = Duration::from_secs(120);

/// The text of each file, by its path.
type Files = BTreeMap<String, String>;

pub fn routes() -> Vec<Route> {
    vec![
        route!(support_bundle, Administrator, Cluster, AllCells, Relayed => Export("Download a support bundle"), AtOnce),
        route!(GET, "/v1/from-nodes/{node}/support", own_files, Administrator, Cluster, AllCells, Internal),
    ]
}

/// Collect versions, checks, events and logs from all nodes.
///
/// The response contains no secrets. It needs no quorum, and `missing` names the nodes that did not respond.
#[documented(get, path = "/v1/support-bundle", tag = "health", params(SupportBundleQuery),
    responses((status = 200, body = SupportBundle)))]
async fn support_bundle(
    State(app): State<Shared>,
    Query(query): Query<SupportBundleQuery>,
    request: Request,
) -> Result<Response> {
    if let Some(cell) = query.cell {
        return from_cell(&app, &cell, request).await;
    }
    let published = app.raft.state();
    let state = &published.state;
    let of_nodes = join_all(
        state
            .nodes
            .values()
            .map(|node| async { (node.name.clone(), files_of(&app, node).await) })
            .collect::<Vec<_>>(),
    );
    let ((mut files, mut missing), of_nodes) = tokio::join!(records::collect(&app), of_nodes);
    for (node, collected) in of_nodes {
        match collected {
            Ok(of_node) => {
                files.extend(of_node.into_iter().map(|(name, text)| (format!("nodes/{node}/{name}"), text)))
            }
            Err(why) => missing.push(format!("the logs of node `{node}`: {why}")),
        }
    }
    Ok(Json(SupportBundle {
        cluster: state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default(),
        collected_by: node_name(state, app.raft.node_id()),
        collected_at: timestamp(holm_node_base::host::clock::now()),
        files: redacted(&app, files).await?,
        missing,
    })
    .into_response())
}

async fn own_files(State(app): State<Shared>, node: Named) -> Result<Json<Files>> {
    check_is_own(app.raft.node_id(), &node.0)?;
    redacted(&app, host::collect(&app).await).await.map(Json)
}

/// Also asks a node that is recorded as down, because that record may be out of date without a quorum.
async fn files_of(app: &Shared, node: &Node) -> std::result::Result<Files, String> {
    if node.id == app.raft.node_id() {
        return Ok(host::collect(app).await);
    }
    let path = format!("/v1/from-nodes/{}/support", node.id);
    let headers =
        [(holm::FORWARDED_BY, app.raft.node_id().0.into()), (holm::CALLER, Caller::root().to_header())];
    let response = peer::read_json(app.raft.trust(), node.id, &node.api_addr, &path, headers);
    match tokio::time::timeout(NODE_TIMEOUT, response).await {
        Ok(Err(error)) if error.kind() == std::io::ErrorKind::NotFound => {
            Err("it runs an earlier release".to_owned())
        }
        Ok(response) => response.map_err(|error| format!("it cannot be reached ({error})")),
        Err(_) => Err("it did not respond in time".to_owned()),
    }
}

async fn redacted(app: &Shared, files: Files) -> Result<Files> {
    let passwords = app.passwords.get().cloned().unwrap_or_default();
    let redactor = Redactor::new(&app.raft.state().state, &passwords);
    run_blocking(move || files.into_iter().map(|(name, text)| (name, redactor.redact(&text))).collect()).await
}

async fn from_cell(app: &Shared, name: &str, request: Request) -> Result<Response> {
    let published = app.raft.state();
    let cell = &published.state.cells.cells[&ops::cells::find(&published.state, name)?];
    let unreachable = |why: String| {
        Failure::new(Code::CellUnreachable, format!("cell `{}` is unreachable: {why}", cell.name))
            .hint(format!("run `holm support-bundle` on a node of that cell, or add `--node` with a node that has a line in `holm cell node list {}`", cell.name))
    };
    // Without a quorum, the top's record of the link may be out of date.
    check_link(app, &holm_model::cell::Cell { up: true, ..cell.clone() }).await.map_err(unreachable)?;
    let mut request = for_cell(app, cell, request, PATH)?;
    request.headers_mut().remove(holm::SEEN);
    match tokio::time::timeout(CELL_TIMEOUT, app.links.send(cell.id, request)).await {
        Ok(Ok(response)) => Ok(response.map(axum::body::Body::new)),
        Ok(Err(error)) => Err(unreachable(error.to_string())),
        Err(_) => Err(unreachable("it did not respond in time".to_owned())),
    }
}
