//! The routes by which a node sends a migrating VM, or a snapshot of a replicated VM. They are not part of the public API.

use std::time::Duration;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use holm_api::{Code, header};
use holm_model::{Epoch, NodeId, SnapshotId, VmId};
use holm_node_agent::mirror_snapshots;
use holm_node_base::app::transfers::{Channel, IncomingLink};
use holm_node_base::app::{App, Shared};
use holm_node_base::listen::Origin;
use holm_node_base::peer::bulk::PROTOCOL;
use holm_node_ops::{Failure, Result};
use holm_node_server::caller::Credential;
use holm_node_server::{Route, route, upgrade};
use hyper_util::rt::TokioIo;

/// The source can apply the reservation before this node does.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(5);

pub fn routes() -> Vec<Route> {
    vec![
        route!(POST, "/v1/from-nodes/{node}/incoming/{vm}/{epoch}/{channel}", connect, Reader, Cluster, AllCells, Internal => Step, AtOnce),
        route!(POST, "/v1/from-nodes/{node}/copies/{vm}/snapshots/{snapshot}", accept_snapshot, Reader, Cluster, AllCells, Internal => Step, AtOnce),
    ]
}

async fn connect(
    State(app): State<Shared>,
    path: std::result::Result<Path<(NodeId, VmId, Epoch, Channel)>, PathRejection>,
    mut request: Request,
) -> Result<Response> {
    let caller = calling_node(&request)?;
    let Path((node, vm, epoch, channel)) =
        path.map_err(|rejection| Failure::new(Code::NotFound, rejection.body_text()))?;
    upgrade::require(request.headers(), PROTOCOL, "holm vm migrate")?;
    let source = source_of(&app, node, vm, epoch).await?;
    if caller.is_some_and(|caller| caller != source) {
        return Err(Failure::new(Code::Forbidden, format!("only node {source} can send VM {vm}")));
    }
    let upgraded = hyper::upgrade::on(&mut request);
    holm_vmm::task::spawn(async move {
        if let Ok(connection) = upgraded.await {
            app.transfers.offer(IncomingLink {
                vm,
                epoch,
                channel,
                link: Box::new(TokioIo::new(connection)),
            });
        }
    });
    Ok(upgrade::switch_to(PROTOCOL))
}

async fn accept_snapshot(
    State(app): State<Shared>,
    path: std::result::Result<Path<(NodeId, VmId, SnapshotId)>, PathRejection>,
    mut request: Request,
) -> Result<Response> {
    let caller = calling_node(&request)?;
    let Path((node, vm, snapshot)) =
        path.map_err(|rejection| Failure::new(Code::NotFound, rejection.body_text()))?;
    upgrade::require(request.headers(), PROTOCOL, "holm vm snapshot create")?;
    let me = app.raft.node_id();
    let sender = mirror_snapshots::sender_of(&app.raft.state().state, me, vm, snapshot);
    let sender = sender.filter(|_| node == me && app.caught_up()).ok_or_else(|| {
        Failure::new(Code::WrongState, format!("node {me} does not expect snapshot {snapshot} of VM {vm}"))
    })?;
    if caller.is_some_and(|caller| caller != sender) {
        return Err(Failure::new(
            Code::Forbidden,
            format!("only node {sender} can send snapshots of VM {vm}"),
        ));
    }
    let upgraded = hyper::upgrade::on(&mut request);
    holm_vmm::task::spawn(async move {
        if let Ok(connection) = upgraded.await {
            Box::pin(mirror_snapshots::receive(app, vm, snapshot, Box::new(TokioIo::new(connection)))).await;
        }
    });
    Ok(upgrade::switch_to(PROTOCOL))
}

/// The member that sent the request. None in an open cluster, whose nodes do not identify themselves.
pub fn calling_node(request: &Request) -> Result<Option<NodeId>> {
    let origin =
        request.extensions().get::<Origin>().filter(|origin| matches!(origin, Origin::Remote { .. }));
    let is_forwarded = request.headers().contains_key(header::CALLER);
    match origin.map(|origin| Credential::of(origin, request.headers())) {
        Some(Credential::Node(node)) if !is_forwarded => Ok(Some(node)),
        // The gate refuses this in a closed cluster.
        Some(Credential::None) => Ok(None),
        _ => Err(Failure::new(Code::Forbidden, "only the nodes of this cluster can use this path")
            .hint("use `holm vm migrate`")),
    }
}

/// The node that holds the VM, if this node is `node` and has the reservation `epoch`.
async fn source_of(app: &App, node: NodeId, vm: VmId, epoch: Epoch) -> Result<NodeId> {
    let mut states = app.raft.watch();
    // The check below reports a time-out.
    let _ = tokio::time::timeout(REPLICA_TIMEOUT, async {
        states.wait_for(|now| now.state.revision >= epoch.0).await.is_ok()
    })
    .await;
    let (published, me) = (app.raft.state(), app.raft.node_id());
    let record = published.state.vms.get(&vm).filter(|record| {
        node == me && record.destination.as_ref().is_some_and(|to| (to.node, to.epoch) == (me, epoch))
    });
    let source = record.and_then(|record| record.claim.as_ref()).map(|claim| claim.node);
    source.ok_or_else(|| {
        Failure::new(Code::WrongState, format!("node {me} has no reservation for VM {vm} at epoch {epoch}"))
    })
}
