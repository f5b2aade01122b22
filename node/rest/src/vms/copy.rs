//! `/v1/vms/{vm}/clone`, `image`, `rebuild`, `rescue`, `unrescue` and `eject`.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{CloneVm, CreateVmImage, ImageChoice, Operation, RebootVm, Vm};
use holm_macros::documented;
use holm_model::Outcome;
use holm_node_base::app::{App, Shared};
use holm_node_ops::admission::Admitted;
use holm_node_ops::vms::{copy, iso, reimage};
use holm_node_ops::waits::Setting;
use holm_node_ops::{Intent, Result};
use holm_node_server::{Answer, Change, MatchHeader, Named, NoBody, Route, WriteHeaders, route};

use crate::operations::begun;
use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![
        route!(clone_vm, Operator, Project, OwnCells, Relayed => "Clone {VM}", ByHandler),
        route!(create_image, Operator, Project, OwnCells, Relayed => "Create {image} from {VM}", ByHandler),
        route!(rebuild, Operator, Project, OwnCells, Relayed => "Rebuild {VM}", ByHandler),
        route!(rescue, Operator, Project, OwnCells, Relayed => "Rescue {VM}", Vm(Booted(System::Rescue))),
        route!(unrescue, Operator, Project, OwnCells, Relayed => "End the rescue of {VM}", Vm(Booted(System::Own))),
        route!(eject, Operator, Project, OwnCells, Relayed => "Eject the ISO of {VM}", Vm(Settled)),
    ]
}

/// Clone a VM or one of its snapshots into a new VM on the same node.
///
/// The new VM is the `target` of the operation. It starts when its disks are complete, and is deleted if the operation does not
/// succeed. `warnings` lists the settings that it does not get. A node that cannot take it is refused with `limit_reached`.
#[documented(post, path = "/v1/vms/{vm}/clone", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = CloneVm,
    responses((status = 202, body = Operation)))]
async fn clone_vm(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<CloneVm>,
) -> Result<Answer<Operation>> {
    operation(&app, copy::clone_vm(&app, &intent, &name.0, &body).await?).await
}

/// Create an image from the root disk of a VM or of one of its snapshots.
///
/// The image exists when the operation has succeeded. It contains the guest's secrets, and none of the VM's volumes.
#[documented(post, path = "/v1/vms/{vm}/image", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = CreateVmImage,
    responses((status = 202, body = Operation)))]
async fn create_image(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<CreateVmImage>,
) -> Result<Answer<Operation>> {
    operation(&app, copy::create_image(&app, &intent, &name.0, &body).await?).await
}

/// Replace the root disk of a VM with a new one from an image.
///
/// The data on the root disk is destroyed. The VM keeps its name, id, addresses, published ports, volumes and snapshots. A running
/// VM is shut down, and is started again afterwards.
#[documented(post, path = "/v1/vms/{vm}/rebuild", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = Option<ImageChoice>,
    responses((status = 202, body = Operation)))]
async fn rebuild(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<ImageChoice>,
) -> Result<Answer<Operation>> {
    begun(&app, &reimage::rebuild(&app, &intent, &name.0, &body).await?).await
}

/// Boot a VM from a temporary copy of an image, with its root disk attached as the second disk.
#[documented(post, path = "/v1/vms/{vm}/rescue", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = Option<ImageChoice>,
    responses((status = 202, body = Vm)))]
async fn rescue(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<ImageChoice>,
) -> Result<Answer<Vm>> {
    let admitted = reimage::rescue(&app, &intent, &name.0, &body).await?;
    let record = match &admitted.accepted.done.outcome {
        Outcome::Vm(id) => admitted.accepted.published.state.vms.get(id),
        _ => None,
    };
    let setting = record.and_then(|it| it.rescue.as_ref()).map(|it| Setting::Rescue(it.image));
    Ok(vm(&app, &intent, admitted)?.setting(setting))
}

/// End the rescue of a VM. The temporary disk is deleted, and the VM boots from its root disk.
#[documented(post, path = "/v1/vms/{vm}/unrescue", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Vm)))]
async fn unrescue(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    vm(&app, &intent, reimage::unrescue(&app, &intent, &name.0).await?)
}

/// Eject the ISO of a VM. A VM that is on is restarted, and boots from its root disk.
#[documented(post, path = "/v1/vms/{vm}/eject", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = Option<RebootVm>, responses((status = 202, body = Vm)))]
async fn eject(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<RebootVm>,
) -> Result<Answer<Vm>> {
    vm(&app, &intent, iso::eject(&app, &intent, &name.0, &body).await?)
}

async fn operation(app: &App, admitted: Admitted) -> Result<Answer<Operation>> {
    let mut answer = begun(app, &admitted.accepted).await?;
    answer.body.warnings = admitted.warnings;
    Ok(answer)
}

fn vm(app: &App, intent: &Intent, admitted: Admitted) -> Result<Answer<Vm>> {
    let mut answer: Answer<Vm> = changed(app, intent, StatusCode::ACCEPTED, &admitted.accepted)?;
    answer.body.warnings = admitted.warnings;
    Ok(answer)
}
