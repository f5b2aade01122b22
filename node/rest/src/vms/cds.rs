//! `/v1/vms/{vm}/cds/{drive}`: the CD drives of a VM with a screen.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::vm::InsertCd;
use holm_api::{Code, Vm};
use holm_macros::documented;
use holm_model::Kind;
use holm_model::screen::Drive;
use holm_node_base::app::Shared;
use holm_node_ops::vms::iso;
use holm_node_ops::waits::Setting;
use holm_node_ops::{Failure, Intent, Result};
use holm_node_server::{Answer, Change, MatchHeader, NamedPair, NoBody, Route, WriteHeaders, route};

use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![
        route!(insert_cd, Operator, Project, OwnCells, Relayed => "Insert a CD into {VM}", ByHandler),
        route!(eject_cd, Operator, Project, OwnCells, Relayed => "Eject a CD of {VM}", ByHandler),
    ]
}

/// Insert or replace a CD, also while the VM runs.
///
/// The change is complete when `run_screen.pending_cds` no longer lists the drive.
#[documented(put, path = "/v1/vms/{vm}/cds/{drive}", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"),
        ("drive" = u8, Path, description = "`1` or `2`"), WriteHeaders, MatchHeader),
    request_body = InsertCd,
    responses((status = 202, body = Vm)))]
async fn insert_cd(
    State(app): State<Shared>,
    path: NamedPair,
    Change { body, intent }: Change<InsertCd>,
) -> Result<Answer<Vm>> {
    holm_node_base::audit::notes::name(Kind::Image, &body.image);
    change(&app, &intent, path, Some(&body.image)).await
}

/// Eject a CD without restarting the VM, even if the guest has locked the drive.
#[documented(delete, path = "/v1/vms/{vm}/cds/{drive}", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"),
        ("drive" = u8, Path, description = "`1` or `2`"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Vm)))]
async fn eject_cd(
    State(app): State<Shared>,
    path: NamedPair,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    change(&app, &intent, path, None).await
}

async fn change(
    app: &Shared,
    intent: &Intent,
    NamedPair(name, number): NamedPair,
    image: Option<&str>,
) -> Result<Answer<Vm>> {
    let drive = number.parse().ok().and_then(Drive::from_number).ok_or_else(|| {
        Failure::new(Code::NotFound, format!("there is no CD drive `{number}`")).hint("use drive 1 or 2")
    })?;
    let admitted = iso::set_cd(app, intent, &name, drive, image).await?;
    let mut answer: Answer<Vm> = changed(app, intent, StatusCode::ACCEPTED, &admitted.accepted)?;
    answer.body.warnings = admitted.warnings;
    let change = admitted.accepted.done.revision;
    Ok(answer.setting(Some(Setting::Cd { drive, change, is_inserted: image.is_some() })))
}
