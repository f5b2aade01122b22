//! `/v1/vms/{vm}/guest`: the report of the guest's agent, from the node that holds the VM.

use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use holm_api::Code;
use holm_api::guest::{Guest, GuestInterface};
use holm_macros::documented;
use holm_model::vm::GUEST_AGENT_TAG;
use holm_node_base::app::{Shared, chain};
use holm_node_ops::vms::location::{Place, place};
use holm_node_ops::{Failure, Project, Result};
use holm_node_server::proxy::forward;
use holm_node_server::{Named, ProjectHeader, Route, route};
use holm_vmm::hypervisor;
use holm_vmm::task::may_block;

pub fn routes() -> Vec<Route> {
    vec![
        route!(show_guest, Operator, Project, OwnCells, Relayed => "Read the guest settings of {VM}", AtOnce),
    ]
}

/// Get the network interfaces and addresses that the guest's agent reports.
#[documented(get, path = "/v1/vms/{vm}/guest", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), ProjectHeader), responses((status = 200, body = Guest)))]
async fn show_guest(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    request: Request,
) -> Result<Response> {
    let vm = match place(&app, &project, &name).await? {
        Place::Here(vm) => vm,
        Place::There(node) => return forward(&app, &node, request).await,
    };
    let reported = may_block(app.hypervisor.guest_interfaces(vm)).await.map_err(|error| match error {
        hypervisor::Error::Refused(why) => {
            Failure::new(Code::WrongState, why).hint("check the service of `qemu-ga` in the guest")
        }
        error => Failure::new(Code::Unavailable, chain(&error)).hint("try again"),
    })?;
    let reported = reported.ok_or_else(|| {
        Failure::new(
            Code::WrongState,
            format!("VM `{name}` is not running with the device for a guest agent"),
        )
        .hint(format!("run `holm vm set {name} --tag {GUEST_AGENT_TAG}`, and then start or reboot the VM. A simulated VM has no agent"))
    })?;
    let interfaces = reported.into_iter().map(|it| GuestInterface {
        name: it.name,
        mac: it.mac.map(|mac| mac.to_string()),
        addresses: it.addresses.iter().map(ToString::to_string).collect(),
    });
    Ok(Json(Guest { interfaces: interfaces.collect() }).into_response())
}
