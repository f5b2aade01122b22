//! `/v1/vms/{vm}/attach` and `/v1/vms/{vm}/detach`: the volumes of an existing VM.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Vm, VolumeAttachment};
use holm_macros::documented;
use holm_node_base::app::{App, Shared};
use holm_node_ops::admission::Admitted;
use holm_node_ops::vms::attachments;
use holm_node_ops::waits::Setting;
use holm_node_ops::{Intent, Result};
use holm_node_server::{Answer, Change, MatchHeader, Named, Route, WriteHeaders, route};

use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![
        route!(attach, Operator, Project, OwnCells, Relayed => "Attach {volume} to {VM}", Vm(Reconfigured)),
        route!(detach, Operator, Project, OwnCells, Relayed => "Detach {volume} from {VM}", Vm(Reconfigured)),
    ]
}

/// Attach a local or shared volume to a VM.
///
/// A local volume that has no node yet gets the VM's node. The change is complete when the VM no longer has `pending`.
#[documented(post, path = "/v1/vms/{vm}/attach", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = VolumeAttachment,
    responses((status = 202, body = Vm)))]
async fn attach(
    State(app): State<Shared>,
    name: Named,
    change: Change<VolumeAttachment>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    holm_node_base::audit::notes::name(holm_model::reply::Kind::Volume, &body.volume);
    render(&app, &intent, attachments::attach(&app, &intent, &name, &body).await?, &body.volume, true)
}

/// Detach a volume from a VM, and keep the volume.
///
/// Unmount the volume in the guest first. The volume stays in use until the VM no longer has `pending`.
#[documented(post, path = "/v1/vms/{vm}/detach", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = VolumeAttachment,
    responses((status = 202, body = Vm)))]
async fn detach(
    State(app): State<Shared>,
    name: Named,
    change: Change<VolumeAttachment>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    holm_node_base::audit::notes::name(holm_model::reply::Kind::Volume, &body.volume);
    render(&app, &intent, attachments::detach(&app, &intent, &name, &body).await?, &body.volume, false)
}

fn render(
    app: &App,
    intent: &Intent,
    admitted: Admitted,
    volume: &str,
    is_attached: bool,
) -> Result<Answer<Vm>> {
    let mut answer = changed::<Vm>(app, intent, StatusCode::ACCEPTED, &admitted.accepted)?;
    answer.body.warnings = admitted.warnings;
    let found = admitted.accepted.published.state.find_volume(&answer.body.project, volume);
    Ok(answer.setting(found.map(|it| Setting::Volume { id: it.id, is_attached })))
}
