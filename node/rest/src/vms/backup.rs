//! `GET /v1/vms/{vm}/backup`: a VM's record and its local disks, from the node that holds the VM. The client
//! then reports that it has stored them.

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use holm_api::{BackupQuery, Vm};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::vms::location::{Place, place};
use holm_node_ops::{self as ops, Caller, Project, Result};
use holm_node_server::proxy::forward;
use holm_node_server::{Answer, Change, Named, NoBody, ProjectHeader, Query, Route, WriteHeaders, route};

use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![
        // A backup contains the guest's data.
        route!(backup, Operator, Project, OwnCells, Relayed => "Download the disks of {VM}", AtOnce),
        route!(backup_stored, Operator, Project, OwnCells, Relayed => "Record a stored backup of {VM}", AtOnce),
    ]
}

/// Download a VM's record and its local disks, as of one moment.
///
/// `holm vm backup` uses this route. The body is a sequence of parts. Each part has one byte for its kind, four
/// bytes for its length, and its content. Kind 0 is a status message in JSON. Kind 1 is the next bytes of a disk,
/// compressed with zstd. The root disk comes first, and the message `volume` begins each local volume.
#[documented(get, path = "/v1/vms/{vm}/backup", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), BackupQuery, ProjectHeader),
    responses((status = 200, body = Vec<u8>, content_type = "application/octet-stream")))]
async fn backup(
    State(app): State<Shared>,
    caller: Caller,
    project: Project,
    Named(name): Named,
    Query(query): Query<BackupQuery>,
    request: Request,
) -> Result<Response> {
    let pause_limit = ops::vms::backup::pause_limit(query.max_pause_s)?;
    let vm = match place(&app, &project, &name).await? {
        Place::Here(vm) => vm,
        Place::There(node) => return forward(&app, &node, request).await,
    };
    let parts = ops::vms::backup::start(app, &caller, &project, vm, pause_limit, query).await?;
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], Body::from_stream(parts)).into_response())
}

/// Record that a complete backup of a VM was stored.
///
/// This sets `last_backup_at`, which the alert `backup-too-old` watches. `holm vm backup` sends the request itself. Send it
/// from your own backup tool after each successful run.
#[documented(post, path = "/v1/vms/{vm}/backup/stored", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders),
    responses((status = 200, body = Vm)))]
async fn backup_stored(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    let accepted = ops::alerts::record_backup(&app, &intent, &name).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}
