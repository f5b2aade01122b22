//! `GET /v1/vms/{vm}/tunnel`: a connection to a TCP port of a guest.

use axum::extract::{Request, State};
use axum::response::Response;
use holm_api::TunnelQuery;
use holm_api::header::TUNNEL_PROTOCOL;
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::vms::location::{Place, place};
use holm_node_ops::vms::tunnel::connect;
use holm_node_ops::{Caller, Failure, Project, Result};
use holm_node_server::framing::GuestError;
use holm_node_server::proxy::forward;
use holm_node_server::{Named, ProjectHeader, Query, Route, route, upgrade};

pub fn routes() -> Vec<Route> {
    vec![
        // The tunnel leads into the guest.
        route!(tunnel, Operator, Project, OwnCells, Relayed => "Open a tunnel to {VM}", AtOnce),
    ]
}

/// Connect to a TCP port of the guest.
///
/// The connection is upgraded to `holm-tunnel`, and then carries raw bytes in both directions. `guest_unreachable`
/// means that the guest may still be booting, or that no process listens on the port.
#[documented(get, path = "/v1/vms/{vm}/tunnel", tag = "vms",
    params(
        ("vm" = String, Path, description = "Name or id"),
        TunnelQuery,
        ProjectHeader,
        ("Upgrade" = String, Header, description = "`holm-tunnel`"),
        ("Connection" = String, Header, description = "`upgrade`"),
        ("Holm-Framing" = Option<String>, Header, description = "`1` requests frames with keep-alives and an explicit end"),
    ),
    responses((status = 101, description = "The connection now leads to the guest's port")))]
async fn tunnel(
    State(app): State<Shared>,
    caller: Caller,
    project: Project,
    Named(name): Named,
    Query(query): Query<TunnelQuery>,
    request: Request,
) -> Result<Response> {
    if query.port == 0 {
        return Err(Failure::invalid_query("port", "must be between 1 and 65535, not 0"));
    }
    upgrade::require(request.headers(), TUNNEL_PROTOCOL, &format!("holm vm ssh {name}"))?;
    let vm = match place(&app, &project, &name).await? {
        Place::Here(vm) => vm,
        Place::There(node) => return forward(&app, &node, request).await,
    };
    let guest = connect(&app, &caller, vm, query.port).await?;
    Ok(upgrade::join(request, TUNNEL_PROTOCOL, guest, GuestError::Cuts))
}
