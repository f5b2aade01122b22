//! Accepts the line of a node of a cell. The node proves its own key in the TLS handshake, and needs no other credential.

use axum::extract::{Request, State};
use axum::response::Response;
use axum::{Extension, Json};
use holm_api::Code;
use holm_model::cell::Cell;
use holm_model::lines::{Line, Statement};
use holm_model::takeover::Contact;
use holm_model::{ClusterId, Incarnation, State as Model};
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_base::peer::line::{ID, PATH, PROTOCOL};
use holm_node_cells::exchange::CELL_ID;
use holm_node_ops::{self as ops, Failure, Result, check_is_own};
use holm_node_server::{NamedPair, Route, route, upgrade};

use super::from_cells::accept;

pub fn routes() -> Vec<Route> {
    vec![
        route!(GET, PATH, line, Reader, Public, AllCells, Internal),
        route!(GET, "/v1/from-nodes/{node}/lines/{cell}", contacts, Reader, Cluster, AllCells, Internal),
    ]
}

async fn line(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    mut request: Request,
) -> Result<Response> {
    upgrade::require(request.headers(), PROTOCOL, "holm cell join")?;
    let unknown =
        || Failure::new(Code::Unauthenticated, "no cell of this cluster has registered the key of this node");
    let uuid = |name| request.headers().get(name)?.to_str().ok()?.parse().ok();
    let (Origin::Remote { holder: Some(holder), address, .. }, Some(cell), Some(id)) =
        (origin, uuid(CELL_ID).map(ClusterId), uuid(ID).map(Incarnation))
    else {
        return Err(unknown());
    };
    let has_revoked = move |cell: &Cell| cell.revoked.iter().any(|key| holm_trust::holder(*key) == holder);
    if app.raft.state().state.cells.cells.get(&cell).is_some_and(has_revoked) {
        app.lobby.note_returned(cell, address.ip());
    }
    let identify = move |state: &Model| {
        let cell = state.cells.cells.get(&cell).filter(|it| !has_revoked(it))?;
        let node = cell.roster()?.nodes.iter().find(|it| it.key.map(holm_trust::holder) == Some(holder))?;
        Some((
            cell.name.clone(),
            Line { id, node: node.id, name: node.name.clone(), statement: Statement::default() },
        ))
    };
    let known = identify(&app.raft.state().state).ok_or_else(|| match app.caught_up() {
        true => unknown(),
        false => Failure::new(Code::Unavailable, "this node of the top is starting"),
    })?;
    let upgrading = hyper::upgrade::on(&mut request);
    holm_vmm::task::spawn(async move {
        let Ok(upgraded) = upgrading.await else { return };
        let mut states = app.raft.watch();
        tokio::select! {
            () = app.lines.serve(cell, &known.0, known.1.clone(), upgraded) => {}
            _ = states.wait_for(|now| identify(&now.state).as_ref() != Some(&known)) => {}
        }
    });
    Ok(accept(PROTOCOL, &request))
}

async fn contacts(State(app): State<Shared>, NamedPair(node, cell): NamedPair) -> Result<Json<Vec<Contact>>> {
    check_is_own(app.raft.node_id(), &node)?;
    Ok(Json(app.lines.contacts(ops::cells::find(&app.raft.state().state, &cell)?)))
}
