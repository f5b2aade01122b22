//! `/v1/vms/{vm}/restore`: begins and closes the restore of a VM. `disk.rs` receives its disk.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::restore::CloseRestoreQuery;
use holm_api::{BeginRestore, Vm};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::Result;
use holm_node_ops::vms::restore;
use holm_node_server::{Answer, Change, MatchHeader, Named, NoBody, Query, Route, WriteHeaders, route};

use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![
        route!(begin_restore, Operator, Project, OwnCells, Relayed => "Replace the disks of {VM} with a backup", AtOnce),
        route!(close_restore, Operator, Project, OwnCells, Relayed => "End the restore of {VM}", AtOnce),
    ]
}

/// Begin the operation that restores the disk of a VM that is off. The VM cannot be started until `PUT /v1/vms/{vm}/disk` has
/// stored that disk. The response names the operation in `restore.operation`.
#[documented(put, path = "/v1/vms/{vm}/restore", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = BeginRestore,
    responses((status = 200, body = Vm)))]
async fn begin_restore(
    State(app): State<Shared>,
    name: Named,
    change: Change<BeginRestore>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let accepted = restore::begin(&app, &intent, &name.0, &body).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Close a restore whose disk has arrived, or abandon an unfinished one. To abandon a restore that created its VM, cancel its
/// operation or delete the VM.
#[documented(delete, path = "/v1/vms/{vm}/restore", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), CloseRestoreQuery, WriteHeaders, MatchHeader),
    responses((status = 200, body = Vm)))]
async fn close_restore(
    State(app): State<Shared>,
    name: Named,
    Query(CloseRestoreQuery { abandon }): Query<CloseRestoreQuery>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    let accepted = restore::close(&app, &intent, &name.0, abandon).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}
