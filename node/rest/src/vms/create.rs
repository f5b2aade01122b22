//! `POST /v1/vms`: creates VMs, or explains their placement with `dry_run`.

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use holm_api::{CreateVm, CreateVmQuery, CreatedVms, Explanation, Vm};
use holm_macros::documented;
use holm_model::reply::Kind;
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Failure, Project, Result};
use holm_node_server::{Answer, Change, Query, Route, WriteHeaders, route};

use super::convert;

pub fn routes() -> Vec<Route> {
    vec![route!(create, Operator, Project, OwnCells, Relayed => "Create {VM}", Create)]
}

/// Create a VM, or `count` VMs.
///
/// The response is sent when the records are durable. The VMs are then in BUILD. With `dry_run`, no VM is created,
/// and the response explains the placement on every node.
#[documented(post, path = "/v1/vms", tag = "vms", params(CreateVmQuery, WriteHeaders),
    request_body = CreateVm,
    responses((status = 202, body = Created), (status = 200, body = Explanation)))]
async fn create(
    State(app): State<Shared>,
    Query(query): Query<CreateVmQuery>,
    change: Change<CreateVm>,
) -> Result<Response> {
    let Change { body, intent } = change;
    if query.dry_run {
        holm_node_base::audit::notes::dry_run();
        holm_node_base::audit::notes::name(holm_model::reply::Kind::Vm, &body.name);
        let (snapshot, explanation) = ops::vms::create::explain(&app, &intent, &body).await?;
        return Ok(Answer::read(&snapshot, explanation).into_response());
    }
    let created = ops::vms::create::create(&app, &intent, &body).await?;
    render(created, &intent.project, body.count.is_some())
}

/// Renders one VM, or a list for a batch. The list omits VMs that were deleted since.
pub fn render(created: ops::vms::create::Created, project: &Project, is_batch: bool) -> Result<Response> {
    let ops::vms::create::Created { accepted, ids, refused, warnings } = created;
    let state = &accepted.published.state;
    let mut vms = ids.iter().filter_map(|id| match state.vms.get(id) {
        Some(vm) => Some(convert::vm(state, project, vm)),
        None => state.cells.vms().get(id).map(|vm| convert::cell_vm(state, vm)),
    });
    if is_batch {
        let vms = CreatedVms { items: vms.collect(), refused, warnings, revision: accepted.done.revision.0 };
        return Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, vms).into_response());
    }
    let vm = Vm { warnings, ..vms.next().ok_or_else(|| Failure::gone(Kind::Vm, &accepted))? };
    let (location, revision) = (format!("/v1/vms/{}", vm.id), vm.revision);
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, vm)
        .location(location)
        .etag(revision)
        .into_response())
}

/// One VM, or a list if the request has `count`.
#[derive(utoipa::ToSchema)]
#[serde(untagged)]
#[allow(dead_code)] // Only its description is used.
enum Created {
    Vm(Box<Vm>),
    Vms(CreatedVms),
}
