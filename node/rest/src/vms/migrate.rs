//! `POST /v1/vms/{vm}/migrate`, and a running migration as REST shows it.

use axum::extract::{FromRequest, Request, State};
use axum::response::{IntoResponse, Response};
use holm_api::{MigrateVm, MigrateVmQuery, MigrationPlan, Operation, VmMigration};
use holm_macros::documented;
use holm_model::State as Model;
use holm_model::vm::Vm;
use holm_node_base::app::Shared;
use holm_node_ops::vms::migrate::{self, Migrated};
use holm_node_ops::{Project, Result, node_name};
use holm_node_server::proxy::{forward, was_forwarded};
use holm_node_server::{Answer, Change, MatchHeader, Named, Query, Route, WriteHeaders, route};

use crate::operations::begun;

pub fn routes() -> Vec<Route> {
    vec![route!(migrate_vm, Operator, Project, OwnCells, Relayed => "Migrate {VM}", ByHandler)]
}

/// Migrate a VM with its local disks and snapshots to another node of its cluster.
///
/// The response is the operation that does the work. A running guest keeps running, unless `cold` is set. If no node can take
/// the VM, the request is refused with `wrong_state` and the obstacles. A dry run responds with the plan, which lists the
/// obstacles instead. So does a request for the node that already has the VM, which changes nothing.
#[documented(post, path = "/v1/vms/{vm}/migrate", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), MigrateVmQuery, WriteHeaders, MatchHeader),
    request_body = Option<MigrateVm>,
    responses((status = 202, body = Operation),
        (status = 200, body = MigrationPlan, description = "A dry run, or the VM is already on the requested node")))]
async fn migrate_vm(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<MigrateVmQuery>,
    request: Request,
) -> Result<Response> {
    if query.dry_run
        && !was_forwarded(request.headers())
        && let Some(node) = migrate::measuring_node(&app, &project, &name)
    {
        return forward(&app, &node, request).await;
    }
    let Change { body, intent } = Change::<MigrateVm>::from_request(request, &app).await?;
    if query.dry_run {
        holm_node_base::audit::notes::dry_run();
        holm_node_base::audit::notes::name(holm_model::reply::Kind::Vm, &name);
        let (read, plan) = Box::pin(migrate::dry_run(&app, &intent, &name, &body)).await?;
        return Ok(Answer::read(&read, plan).into_response());
    }
    match Box::pin(migrate::migrate(&app, &intent, &name, &body)).await? {
        Migrated::Begun(accepted) => Ok(begun(&app, &accepted).await?.into_response()),
        Migrated::AlreadyThere(read, plan) => Ok(Answer::read(&read, *plan).into_response()),
    }
}

/// The running migration of `vm`.
pub fn running(state: &Model, vm: &Vm) -> Option<VmMigration> {
    let (operation, migration) = state.migration_of(vm)?;
    Some(VmMigration {
        operation: operation.id.0,
        from: node_name(state, migration.from),
        to: migration.to.map(|node| node_name(state, node)),
        live: migration.is_live,
    })
}
