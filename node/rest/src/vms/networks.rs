//! `/v1/vms/{vm}/networks`: changes the networks and published ports of a VM, and reports the ports that this closes.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{PatchVmNetworks, SetVmNetworks, Vm};
use holm_macros::documented;
use holm_node_base::app::{App, Shared};
use holm_node_ops::vms::networks::{self, PortsChanged};
use holm_node_ops::{Intent, Result};
use holm_node_server::{Answer, Change, MatchHeader, Named, Route, WriteHeaders, route};

use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![
        route!(set_networks, Operator, Project, OwnCells, Relayed => "Change the networks or ports of {VM}", AtOnce),
        route!(patch_networks, Operator, Project, OwnCells, Relayed => "Change the networks or ports of {VM}", AtOnce),
    ]
}

/// Replace the networks or the published ports of a VM.
///
/// The VM must be off to change its networks. `closed_ports` in the response lists the ports that are no longer
/// published.
#[documented(put, path = "/v1/vms/{vm}/networks", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = SetVmNetworks,
    responses((status = 200, body = Vm)))]
async fn set_networks(
    State(app): State<Shared>,
    name: Named,
    change: Change<SetVmNetworks>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    render(&app, &intent, networks::replace(&app, &intent, &name, &body).await?)
}

/// Publish or close single ports of a VM, or set its security groups.
///
/// The other ports stay published, including ports that a concurrent request publishes.
#[documented(patch, path = "/v1/vms/{vm}/networks", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchVmNetworks,
    responses((status = 200, body = Vm)))]
async fn patch_networks(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchVmNetworks>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    render(&app, &intent, networks::update(&app, &intent, &name, &body).await?)
}

fn render(app: &App, intent: &Intent, ports: PortsChanged) -> Result<Answer<Vm>> {
    let mut answer: Answer<Vm> = changed(app, intent, StatusCode::OK, &ports.accepted)?;
    answer.body.closed_ports = ports.closed;
    answer.body.warnings = ports.warnings;
    Ok(answer)
}
