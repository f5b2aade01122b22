//! `/v1/cells/{cell}/nodes`: the machines of a cell, and the repairs over their own lines.

use axum::Json;
use axum::extract::State;
use holm_api::cell_node::{CellNode, NodeLogs, NodeLogsQuery, RebootCellNode, RecoverCellNode, RepairReport};
use holm_api::support::SupportBundle;
use holm_macros::documented;
use holm_model::Kind;
use holm_node_base::app::Shared;
use holm_node_base::peer::line::Repair;
use holm_node_ops::cells::nodes;
use holm_node_ops::cells::repairs::Machine;
use holm_node_ops::{Caller, Failure, Project, READ_TIMEOUT, Result};
use holm_node_server::{Change, Named, NamedPair, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list_nodes, Reader, Cluster, OwnCells, Relayed),
        route!(node_logs, Administrator, Cluster, OwnCells, Relayed => Export("Read the logs of {machine=node} of {cell}"), AtOnce),
        route!(node_bundle, Administrator, Cluster, OwnCells, Relayed => Export("Download a support bundle from {machine=node} of {cell}"), AtOnce),
        route!(describe_recovery, Administrator, Cluster, OwnCells, Relayed => Export("Examine the quorum on {machine=node} of {cell}"), AtOnce),
        route!(restart_node, Administrator, Cluster, OwnCells, Relayed => "Restart holmd on {machine=node} of {cell}", AtOnce),
        route!(reboot_node, Administrator, Cluster, OwnCells, Relayed => "Reboot {machine=node} of {cell}", AtOnce),
        route!(confirm_hardware, Administrator, Cluster, OwnCells, Relayed => "Confirm the hardware of {machine=node} of {cell}", AtOnce),
        route!(recover_node, Administrator, Cluster, OwnCells, Relayed => "Recover {machine=node} of {cell}", AtOnce),
    ]
}

/// List the machines of a cell, with the faults that they report over their own lines.
#[documented(get, path = "/v1/cells/{cell}/nodes", tag = "cells", params(("cell" = String, Path, description = "Name or id")),
    responses((status = 200, body = Vec<CellNode>)))]
async fn list_nodes(State(app): State<Shared>, name: Named, caller: Caller) -> Result<Json<Vec<CellNode>>> {
    let (published, project) = (app.raft.read(READ_TIMEOUT).await?, Project::new(&caller, None)?);
    let cell =
        project.find_cell(&published.state, &name).ok_or_else(|| Failure::not_found(Kind::Cell, &name))?;
    nodes::list(&published.state, cell, &app.lines.of(cell.id)).map(Json)
}

/// Read the logs of a machine over its line.
#[documented(get, path = "/v1/cells/{cell}/nodes/{node}/logs", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"),
        ("node" = String, Path, description = "Name or id of the node, or id of its line"), NodeLogsQuery),
    responses((status = 200, body = NodeLogs)))]
async fn node_logs(
    State(app): State<Shared>,
    NamedPair(cell, node): NamedPair,
    caller: Caller,
    Query(query): Query<NodeLogsQuery>,
) -> Result<Json<NodeLogs>> {
    Machine::find(&app, &caller, &cell, &node).await?.logs(query.lines).await.map(Json)
}

/// Collect a support bundle over the line of a machine.
#[documented(get, path = "/v1/cells/{cell}/nodes/{node}/support-bundle", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"),
        ("node" = String, Path, description = "Name or id of the node, or id of its line")),
    responses((status = 200, body = SupportBundle)))]
async fn node_bundle(
    State(app): State<Shared>,
    NamedPair(cell, node): NamedPair,
    caller: Caller,
) -> Result<Json<SupportBundle>> {
    Machine::find(&app, &caller, &cell, &node).await?.support_bundle().await.map(Json)
}

/// Show which voters a machine reaches, and what a recovery would cost.
#[documented(get, path = "/v1/cells/{cell}/nodes/{node}/recovery", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"),
        ("node" = String, Path, description = "Name or id of the node, or id of its line")),
    responses((status = 200, body = RepairReport)))]
async fn describe_recovery(
    State(app): State<Shared>,
    NamedPair(cell, node): NamedPair,
    caller: Caller,
) -> Result<Json<RepairReport>> {
    Machine::find(&app, &caller, &cell, &node).await?.describe_recovery().await.map(Json)
}

/// Restart the daemon of a machine over its line.
///
/// Its VMs keep running. The response arrives when the daemon runs again.
#[documented(post, path = "/v1/cells/{cell}/nodes/{node}/restart", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"),
        ("node" = String, Path, description = "Name or id of the node, or id of its line"), WriteHeaders),
    responses((status = 200, body = RepairReport)))]
async fn restart_node(
    State(app): State<Shared>,
    NamedPair(cell, node): NamedPair,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Json<RepairReport>> {
    Machine::find(&app, &intent.caller, &cell, &node)
        .await?
        .repair(&app, &intent, Repair::Restart)
        .await
        .map(Json)
}

/// Reboot a machine over its line.
///
/// The host must allow reboots. The response arrives when the reboot has begun.
#[documented(post, path = "/v1/cells/{cell}/nodes/{node}/reboot", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"),
        ("node" = String, Path, description = "Name or id of the node, or id of its line"), WriteHeaders),
    request_body = RebootCellNode, responses((status = 200, body = RepairReport)))]
async fn reboot_node(
    State(app): State<Shared>,
    NamedPair(cell, node): NamedPair,
    Change { intent, body }: Change<RebootCellNode>,
) -> Result<Json<RepairReport>> {
    Machine::find(&app, &intent.caller, &cell, &node).await?.reboot(&app, &intent, &body).await.map(Json)
}

/// Confirm that a machine with changed hardware is the only one with its node's data.
///
/// The response arrives when its daemon runs.
#[documented(post, path = "/v1/cells/{cell}/nodes/{node}/confirm-hardware", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"),
        ("node" = String, Path, description = "Name or id of the node, or id of its line"), WriteHeaders),
    responses((status = 200, body = RepairReport)))]
async fn confirm_hardware(
    State(app): State<Shared>,
    NamedPair(cell, node): NamedPair,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Json<RepairReport>> {
    Machine::find(&app, &intent.caller, &cell, &node)
        .await?
        .repair(&app, &intent, Repair::ConfirmHardware)
        .await
        .map(Json)
}

/// Recover a cell from quorum loss on one of its machines, as `holmd recover` does.
///
/// The top refuses while it hears a machine that is declared off, and permits one recovery per generation.
#[documented(post, path = "/v1/cells/{cell}/nodes/{node}/recovery", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"),
        ("node" = String, Path, description = "Name or id of the node, or id of its line"), WriteHeaders),
    request_body = RecoverCellNode, responses((status = 200, body = RepairReport)))]
async fn recover_node(
    State(app): State<Shared>,
    NamedPair(cell, node): NamedPair,
    Change { intent, body }: Change<RecoverCellNode>,
) -> Result<Json<RepairReport>> {
    Machine::find(&app, &intent.caller, &cell, &node).await?.recover(&app, &intent, body).await.map(Json)
}
