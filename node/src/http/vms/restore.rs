//! `/v1/vms/{vm}/restore`: begins and closes the restore of a VM. `disk.rs` receives its disk.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::restore::CloseRestoreQuery;
use holm_api::{BeginRestore, Vm, restore as api};
use holm_model::reply::Kind;
use holm_model::{Command, command, vm};

use crate::app::Shared;
use crate::http::server::{
    Answer, Change, MatchHeader, Named, NoBody, Query, Route, WriteHeaders, changed, route,
};
use crate::ops::vms::restore::to_request;
use crate::ops::{Basis, Result, perform};

pub fn routes() -> Vec<Route> {
    vec![route!(begin_restore, Operator, Project), route!(close_restore, Operator, Project)]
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
        let vm = intent.project.find_vm(state, &name)?.id;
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
        let vm = intent.project.find_vm(state, &name)?.id;
        Ok(Command::CloseRestore(command::CloseRestore { vm, abandon, expected: intent.expected }))
    })
    .await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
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
