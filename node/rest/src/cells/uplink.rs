//! A node's way to the top, for the other nodes of its cell.

use axum::extract::{Request, State};
use axum::response::Response;
use axum::{Extension, Json};
use holm_api::Code;
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_base::peer::frames::disable_tcp_keepalive;
use holm_node_base::peer::uplink::{self, ADDRESS, Connection, RELAY_PROTOCOL, Status};
use holm_node_ops::cells::top::no_cell;
use holm_node_ops::{Failure, Result, check_is_own};
use holm_node_server::gate::may_be_open_node;
use holm_node_server::session::Session;
use holm_node_server::{Named, Route, route, upgrade};
use hyper_util::rt::TokioIo;

pub fn routes() -> Vec<Route> {
    vec![
        route!(GET, "/v1/from-nodes/{node}/uplink", status, Reader, Cluster, AllCells, Internal),
        route!(GET, "/v1/from-nodes/{node}/uplink/tunnel", tunnel, Reader, Cluster, AllCells, Internal),
    ]
}

fn addresses(app: &Shared, node: &Named) -> Result<Vec<String>> {
    check_is_own(app.raft.node_id(), &node.0)?;
    Ok(app.raft.state().state.top.as_ref().ok_or_else(no_cell)?.addresses.clone())
}

async fn status(State(app): State<Shared>, node: Named) -> Result<Json<Status>> {
    Ok(Json(uplink::status(&addresses(&app, &node)?)))
}

/// Passes bytes between another node and a recorded address of the top.
async fn tunnel(
    State(app): State<Shared>,
    node: Named,
    Extension(origin): Extension<Origin>,
    mut request: Request,
) -> Result<Response> {
    upgrade::require(request.headers(), RELAY_PROTOCOL, "holm cell join")?;
    if !matches!(origin, Origin::Remote { node: Some(_), .. }) && !may_be_open_node(&app, &origin) {
        return Err(Failure::new(Code::Forbidden, "only the nodes of this cluster can use this path"));
    }
    let wanted = request.headers().get(ADDRESS);
    let address = addresses(&app, &node)?.into_iter().find(|it| wanted.is_some_and(|wanted| wanted == it));
    let address = address
        .ok_or_else(|| Failure::new(Code::TopUnreachable, "this is not a recorded address of the top"))?;
    let opened = uplink::open_for_member(&address).await;
    let Connection { socket, tcp } =
        opened.map_err(|error| Failure::new(Code::TopUnreachable, error.to_string()))?;
    // The other node sends the beats.
    disable_tcp_keepalive(&tcp);
    let (member, session) = (hyper::upgrade::on(&mut request), Session::of(&request));
    holm_vmm::task::spawn(async move {
        if let Ok(member) = member.await {
            Session::join(session, TokioIo::new(member), socket).await;
        }
    });
    Ok(upgrade::switch_to(RELAY_PROTOCOL))
}
