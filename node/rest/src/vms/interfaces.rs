//! `/v1/vms/{vm}/interfaces`: single network interfaces of a VM.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{InterfaceOptions, PortRequest, Vm};
use holm_macros::documented;
use holm_node_base::app::{App, Shared};
use holm_node_ops::vms::interfaces;
use holm_node_ops::vms::networks::PortsChanged;
use holm_node_ops::waits::{Goal, Setting};
use holm_node_ops::{Intent, Result};
use holm_node_server::{Answer, Change, MatchHeader, Named, NamedPair, NoBody, Route, WriteHeaders, route};

use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![
        route!(attach_interface, Operator, Project, OwnCells, Relayed => "Attach a network interface to {VM}", Vm(Reconfigured)),
        route!(patch_interface, Operator, Project, OwnCells, Relayed => "Change the interface of {VM} on {network}", Vm(Reconfigured)),
        route!(detach_interface, Operator, Project, OwnCells, Relayed => "Detach {VM} from {network}", Vm(Reconfigured)),
    ]
}

/// Attach a network interface to a VM, also while it runs.
///
/// Unless the request says otherwise, the interface takes over the VM's security groups and its lowest limits. The change is complete when
/// the VM no longer has `pending`.
#[documented(post, path = "/v1/vms/{vm}/interfaces", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PortRequest,
    responses((status = 202, body = Vm)))]
async fn attach_interface(
    State(app): State<Shared>,
    name: Named,
    change: Change<PortRequest>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    render(&app, &intent, interfaces::attach(&app, &intent, &name, &body).await?, &body.network, true)
}

/// Change the security groups, bandwidth limits or extra addresses of an interface.
#[documented(patch, path = "/v1/vms/{vm}/interfaces/{network}", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"),
        ("network" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = InterfaceOptions,
    responses((status = 202, body = Vm)))]
async fn patch_interface(
    State(app): State<Shared>,
    NamedPair(name, network): NamedPair,
    change: Change<InterfaceOptions>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    render(&app, &intent, interfaces::update(&app, &intent, &name, &network, &body).await?, &network, true)
        .map(|answer| answer.goal(Some(Goal::Done)))
}

/// Detach a network interface from a VM, also while it runs.
///
/// `closed_ports` in the response lists the published ports that led to it. The change is complete when the VM no longer
/// has `pending`.
#[documented(delete, path = "/v1/vms/{vm}/interfaces/{network}", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"),
        ("network" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Vm)))]
async fn detach_interface(
    State(app): State<Shared>,
    NamedPair(name, network): NamedPair,
    change: Change<NoBody>,
) -> Result<Answer<Vm>> {
    let intent = change.intent;
    render(&app, &intent, interfaces::detach(&app, &intent, &name, &network).await?, &network, false)
}

fn render(
    app: &App,
    intent: &Intent,
    ports: PortsChanged,
    network: &str,
    is_attached: bool,
) -> Result<Answer<Vm>> {
    let mut answer: Answer<Vm> = changed(app, intent, StatusCode::ACCEPTED, &ports.accepted)?;
    answer.body.closed_ports = ports.closed;
    answer.body.warnings = ports.warnings;
    // An interface of the VM comes first, because a shared network can have the name of the project's own.
    let own = answer.body.ports.iter().rfind(|port| is_attached && port.network == network);
    let usable = ports.accepted.published.state.find_usable_network(&answer.body.project, network);
    let id = own.map(|port| holm_model::NetworkId(port.network_id)).or(usable.map(|it| it.id));
    Ok(answer.setting(id.map(|id| Setting::Interface { id, is_attached })))
}
