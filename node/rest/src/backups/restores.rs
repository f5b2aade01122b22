//! The routes that begin a restore. They differ only in how they name the backup and the VM.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};
use holm_api::backups::RestoreBackup;
use holm_api::restores::{CreateRestore, CreateRestoreQuery, RestorePlan};
use holm_api::{Operation, header};
use holm_macros::documented;
use holm_model::{TrashId, VmId};
use holm_node_base::app::Shared;
use holm_node_ops::backups::{catalog, volumes};
use holm_node_ops::{Failure, Intent, READ_TIMEOUT, Result, check_is_own, restores};
use holm_node_server::{Answer, Change, Named, Query, Route, WriteHeaders, route};
use holm_vmm::storage::RestoreSpace;
use serde::Deserialize;

use crate::operations::{self, begun_with};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create_restore, Operator, Project, AllCells, Relayed => "Restore {VM} from a backup", ByHandler),
        route!(restore_backup, Operator, Project, AllCells, Relayed => "Restore {backup}", ByHandler),
        route!(restore_in_place, Operator, Project, OwnCells, Relayed => "Replace the disks of {VM} with a backup", ByHandler),
        route!(
            GET,
            "/v1/from-nodes/{node}/restore-space",
            own_space,
            Administrator,
            Cluster,
            AllCells,
            Internal
        ),
    ]
}

/// Restore a VM from a repository, or from files that you send.
///
/// The VM stays in the project of the backup, unless you name another. `warnings` names each setting that the VM does not get.
/// With `record`, wait until the VM is `SHUTOFF`, and send its disks to `PUT /v1/vms/{vm}/disk`. The cluster then applies the
/// remaining settings, and starts the VM if it was running. Until then, the same request returns the same operation.
#[documented(post, path = "/v1/restores", tag = "backups", params(CreateRestoreQuery, WriteHeaders),
    request_body = CreateRestore,
    responses((status = 202, body = Operation), (status = 200, body = RestorePlan)))]
async fn create_restore(
    State(app): State<Shared>,
    headers: HeaderMap,
    Query(query): Query<CreateRestoreQuery>,
    Change { body, intent }: Change<CreateRestore>,
) -> Result<Response> {
    Box::pin(respond(&app, &intent, headers.contains_key(header::PROJECT), body, query.dry_run)).await
}

/// Restore a backup as a new VM, or give its disks to the VM that it was made of.
///
/// This is `POST /v1/restores` with `backup`. If the cluster lacks the VM's image, the node imports it from the backup before
/// it responds. The backup of a detached volume becomes a new volume, or fills one that has no data.
#[documented(post, path = "/v1/backups/{backup}/restore", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), WriteHeaders),
    request_body = RestoreBackup,
    responses((status = 202, body = Operation)))]
async fn restore_backup(
    State(app): State<Shared>,
    headers: HeaderMap,
    name: Named,
    Change { body, intent }: Change<RestoreBackup>,
) -> Result<Response> {
    let body = CreateRestore { backup: Some(name.0), options: body, ..CreateRestore::default() };
    Box::pin(respond(&app, &intent, headers.contains_key(header::PROJECT), body, false)).await
}

/// Give a VM the disks of a backup.
///
/// This is `POST /v1/restores` with the options `name` and `replace_disk`. It also reaches a VM in a cell.
#[documented(post, path = "/v1/vms/{vm}/restore", tag = "backups",
    params(("vm" = String, Path, description = "Name or id"), CreateRestoreQuery, WriteHeaders),
    request_body = CreateRestore,
    responses((status = 202, body = Operation), (status = 200, body = RestorePlan)))]
async fn restore_in_place(
    State(app): State<Shared>,
    name: Named,
    Query(query): Query<CreateRestoreQuery>,
    Change { mut body, intent }: Change<CreateRestore>,
) -> Result<Response> {
    body.options = RestoreBackup { name: Some(name.0), replace_disk: true, project: None, ..body.options };
    Box::pin(respond(&app, &intent, true, body, query.dry_run)).await
}

#[derive(Deserialize)]
struct SpaceQuery {
    trash: Option<TrashId>,
    vm: Option<VmId>,
}

async fn own_space(
    State(app): State<Shared>,
    node: Named,
    Query(query): Query<SpaceQuery>,
) -> Result<Json<RestoreSpace>> {
    check_is_own(app.raft.node_id(), &node.0)?;
    Ok(Json(match query.vm {
        Some(vm) => holm_node_ops::trash::second_copy::own_source(&app, vm).await?,
        None => restores::space::own(&app, query.trash).await?,
    }))
}

async fn respond(
    app: &Shared,
    intent: &Intent,
    is_project_named: bool,
    mut body: CreateRestore,
    is_dry_run: bool,
) -> Result<Response> {
    if is_project_named {
        body.options.project.get_or_insert_with(|| intent.project.name().to_owned());
    }
    if is_dry_run {
        holm_node_base::audit::notes::dry_run();
    }
    if let Some(reference) = body.backup.as_ref().filter(|_| body.record.is_none())
        && let Ok(backup) =
            catalog::find(&app.raft.read(READ_TIMEOUT).await?.state, &intent.project, reference)
        && backup.content.volume.is_some()
    {
        if is_dry_run {
            return Err(Failure::invalid_query("dry_run", "is not available for the backup of a volume"));
        }
        let accepted = volumes::restore(app, intent, backup, &body.options).await?;
        return Ok(operations::begun(app, &accepted).await?.into_response());
    }
    let (intent, request) = restores::resolve(app, intent, body).await?;
    if is_dry_run {
        let (snapshot, plan) = restores::dry_run(app, &intent, &Arc::new(request)).await?;
        return Ok(Answer::<RestorePlan>::read(&snapshot, plan).into_response());
    }
    let mut begun = restores::begin(app, &intent, request).await?;
    let mut answer: Answer<Operation> = begun_with(app, &begun.accepted, begun.operation, Vec::new()).await?;
    // From cluster version 8 on, the operation has most of them.
    begun.warnings.retain(|warning| !answer.body.warnings.contains(warning));
    answer.body.warnings.append(&mut begun.warnings);
    Ok(answer.into_response())
}
