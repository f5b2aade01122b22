//! `/v1/vms/{vm}/restore`: begins and closes the restore of a VM. `disk.rs` receives its disk.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::restore::{self as api, CloseRestoreQuery};
use holm_api::{BeginRestore, Code, Vm};
use holm_model::reply::Kind;
use holm_model::{Command, VmId, command, vm};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::app::Shared;
use crate::http::server::{
    Answer, Basis, Change, Failure, MatchHeader, Named, NoBody, Query, Result, WriteHeaders, changed, find,
    perform,
};

pub fn routes() -> OpenApiRouter<Shared> {
    OpenApiRouter::new().routes(routes!(begin_restore, close_restore))
}

/// Begin to restore the disk of a VM that is off. The VM cannot be started until `PUT /v1/vms/{vm}/disk` has stored that disk.
#[utoipa::path(put, path = "/v1/vms/{vm}/restore", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = BeginRestore,
    responses((status = 200, body = Vm)))]
async fn begin_restore(
    State(app): State<Shared>,
    name: Named,
    change: Change<BeginRestore>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let accepted = perform(&app.raft, &intent, Basis::of(Kind::Vm, &name), |state| {
        let vm = find::<Vm>(state, &intent.project, &name.0)?;
        let (request, expected) = (to_request(&body), intent.expected);
        Ok(Command::BeginRestore(command::BeginRestore { vm, request, expected }))
    })
    .await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Remove the record of a restore whose disk has arrived, or abandon an unfinished one. To abandon a restore that created its VM,
/// delete the VM.
#[utoipa::path(delete, path = "/v1/vms/{vm}/restore", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), CloseRestoreQuery, WriteHeaders, MatchHeader),
    responses((status = 200, body = Vm)))]
async fn close_restore(
    State(app): State<Shared>,
    name: Named,
    Query(CloseRestoreQuery { abandon }): Query<CloseRestoreQuery>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    let accepted = perform(&app.raft, &intent, Basis::of(Kind::Vm, &name), |state| {
        let vm = find::<Vm>(state, &intent.project, &name.0)?;
        Ok(Command::CloseRestore(command::CloseRestore { vm, abandon, expected: intent.expected }))
    })
    .await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Refuses to copy a VM whose restore is unfinished, because the copy would lack its data.
///
/// # Errors
/// `wrong_state`, with the next step.
pub fn check_is_finished(vm: &vm::Vm) -> Result<()> {
    let Some(advice) = vm.restore_advice() else { return Ok(()) };
    Err(Failure::new(Code::WrongState, format!("the restore of VM `{}` is unfinished", vm.name)).hint(advice))
}

pub fn to_request(body: &BeginRestore) -> vm::RestoreRequest {
    let predecessor = |predecessor: &api::Predecessor| vm::Predecessor {
        vm: VmId(predecessor.vm),
        cluster: predecessor.cluster.clone(),
        taken_at: predecessor.taken_at.as_ref().map(ToString::to_string),
    };
    vm::RestoreRequest {
        source: VmId(body.source),
        taken_at: body.taken_at.to_string(),
        place: body.place.clone(),
        disk_sha256: body.disk_sha256.as_deref().map(str::to_ascii_lowercase),
        origin: vm::Origin {
            instance_id: body.origin.instance_id.map(VmId),
            skips_user_data: body.origin.skips_user_data,
            predecessors: body.origin.predecessors.iter().map(predecessor).collect(),
        },
    }
}

pub fn shown_restore(vm: &vm::Vm) -> Option<api::Restore> {
    let restore = vm.restore.as_deref()?;
    // The record does not contain the options of the interrupted command.
    let off = if restore.request.place.is_some() {
        ". To keep the VM off afterwards, continue with --off"
    } else {
        ""
    };
    Some(api::Restore {
        source: restore.request.source.0,
        taken_at: holm_api::Timestamp(restore.request.taken_at.clone()),
        place: restore.request.place.clone(),
        created_vm: restore.created_vm,
        awaits_disk: vm.awaited_restore().is_some(),
        next_step: vm.restore_advice().map(|advice| advice + off),
    })
}

pub fn shown_origin(vm: &vm::Vm) -> Option<api::Origin> {
    let origin = vm.origin.as_deref()?;
    let predecessor = |predecessor: &vm::Predecessor| api::Predecessor {
        vm: predecessor.vm.0,
        cluster: predecessor.cluster.clone(),
        taken_at: predecessor.taken_at.clone().map(holm_api::Timestamp),
    };
    Some(api::Origin {
        instance_id: origin.instance_id.map(|id| id.0),
        skips_user_data: origin.skips_user_data,
        predecessors: origin.predecessors.iter().map(predecessor).collect(),
    })
}
