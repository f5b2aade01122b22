//! `/v1/nodes/{node}/drain` and `/maintenance`: draining a node, and announcing work on it. The leader's drain
//! controller does the rest; this answer comes from the same code, so it says what will really happen.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use holm_api::{BeginMaintenance, Code, DrainNode, DrainProgress, DrainQuery, Node, ReadQuery};
use holm_model::command::{DrainRequest, SetNodeDrain, SetNodeMaintenance};
use holm_model::reply::Kind;
use holm_model::vm::{Availability, DEFAULT_STOP_TIMEOUT_S, Vm};
use holm_model::{Command, State as Model, limits, node};
use holm_sched::Policy;
use holm_sched::drain_outlook::{DrainOutlook, may_run};

use super::convert;
use super::records::find;
use crate::app::Shared;
use crate::http::placement::dry_run::state_after;
use crate::http::server::{
    Answer, Change, MatchHeader, Named, NoBody, Query, Record, Route, WriteHeaders, change, changed, route,
};
use crate::ops::{Basis, Failure, Result, Snapshot, perform, run_blocking, vm_name};

/// Number of VMs that a refusal names; more would hide the rest of the sentence.
const NAMES_MAX: usize = 8;

pub fn routes() -> Vec<Route> {
    vec![
        route!(drain, Administrator, Cluster),
        route!(show_drain, Reader, Cluster),
        route!(cancel_drain, Administrator, Cluster),
        route!(begin_maintenance, Administrator, Cluster),
        route!(end_maintenance, Administrator, Cluster),
    ]
}

/// Empty a node: it is cordoned, failover VMs leave it, and pinned ones are stopped or kept. On a node that is being
/// drained, given fields change. With `dry_run` nothing changes, and the answer says what would happen.
#[utoipa::path(post, path = "/v1/nodes/{node}/drain", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), DrainQuery, WriteHeaders, MatchHeader),
    request_body = Option<DrainNode>,
    responses((status = 202, body = DrainProgress), (status = 200, body = DrainProgress)))]
async fn drain(
    State(app): State<Shared>,
    name: Named,
    Query(query): Query<DrainQuery>,
    change: Change<DrainNode>,
) -> Result<Response> {
    let Change { body, intent } = change;
    check_timeout(body.timeout_s)?;
    let build = |state: &Model| {
        let node = find(state, &name.0)?;
        let drain = Some(request(state, node, &body)?);
        Ok(Command::SetNodeDrain(SetNodeDrain { node: node.id, drain, expected: intent.expected }))
    };
    if query.dry_run {
        let snapshot = Snapshot::take(&app.raft, holm_api::Consistency::Linearizable).await?;
        let (after, _) = state_after(snapshot.state(), intent.actor(), build(snapshot.state())?)?;
        let forecast = run_blocking(move || progress(&after, find(&after, &name.0)?)).await??;
        let forecast = DrainProgress { since: None, dry_run: true, ..forecast };
        return Ok(Answer::read(&snapshot, forecast).into_response());
    }
    let accepted = perform(&app.raft, &intent, Basis::Fresh, build).await?;
    let published = Arc::clone(&accepted.published);
    let (id, gone) = (Node::changed(&accepted.done.outcome), Failure::gone(Kind::Node, &accepted));
    let left = run_blocking(move || {
        let node = id.and_then(|id| published.state.nodes.get(&id)).ok_or(gone)?;
        progress(&published.state, node)
    });
    let answer = Answer::accepted(StatusCode::ACCEPTED, &accepted, left.await??);
    Ok(answer.into_response())
}

/// Show the VMs that are left on a node that is being drained, and what happens to each.
#[utoipa::path(get, path = "/v1/nodes/{node}/drain", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = DrainProgress)))]
async fn show_drain(
    State(app): State<Shared>,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<DrainProgress>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let published = snapshot.published();
    let progress = run_blocking(move || progress(&published.state, find(&published.state, &name)?)).await??;
    Ok(Answer::read(&snapshot, progress))
}

/// Call off a drain. VMs that have left stay away, stopped ones stay off, and the node stays cordoned until it is
/// uncordoned.
#[utoipa::path(delete, path = "/v1/nodes/{node}/drain", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 200, body = Node)))]
async fn cancel_drain(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Node>> {
    let expected = intent.expected;
    let command = |_: &Model, node| Ok(Command::SetNodeDrain(SetNodeDrain { node, drain: None, expected }));
    change(&app, &intent, &name, StatusCode::OK, command).await
}

/// Announce work on a machine: its node is cordoned and drained, and not fenced until maintenance ends, even while it
/// is off or reboots.
#[utoipa::path(put, path = "/v1/nodes/{node}/maintenance", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = Option<BeginMaintenance>,
    responses((status = 202, body = Node)))]
async fn begin_maintenance(
    State(app): State<Shared>,
    name: Named,
    body: Change<BeginMaintenance>,
) -> Result<Answer<Node>> {
    let Change { body, intent } = body;
    check_timeout(body.timeout_s)?;
    if let Some(reason) = &body.reason {
        limits::text("reason", reason, limits::MESSAGE_MAX)?;
    }
    let drain = DrainNode { timeout_s: body.timeout_s, pinned: body.pinned };
    let command = |state: &Model| {
        let node = find(state, &name.0)?;
        Ok(Command::SetNodeMaintenance(SetNodeMaintenance {
            node: node.id,
            on: true,
            reason: body.reason.clone(),
            drain: Some(request(state, node, &drain)?),
            expected: intent.expected,
        }))
    };
    let accepted = perform(&app.raft, &intent, Basis::Fresh, command).await?;
    changed(&app, &intent, StatusCode::ACCEPTED, &accepted)
}

/// End maintenance: the node takes VMs again, and the VMs that its drain stopped are started.
#[utoipa::path(delete, path = "/v1/nodes/{node}/maintenance", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 200, body = Node)))]
async fn end_maintenance(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Node>> {
    let expected = intent.expected;
    let command = |_: &Model, node| {
        Ok(Command::SetNodeMaintenance(SetNodeMaintenance {
            node,
            on: false,
            reason: None,
            drain: None,
            expected,
        }))
    };
    change(&app, &intent, &name, StatusCode::OK, command).await
}

fn check_timeout(timeout_s: Option<u32>) -> Result<()> {
    let most = limits::STOP_TIMEOUT_S_MAX;
    match timeout_s {
        Some(timeout_s) if timeout_s == 0 || timeout_s > most => {
            Err(Failure::invalid("timeout_s", format!("is {timeout_s}, must be 1 to {most}")))
        }
        _ => Ok(()),
    }
}

/// Builds the request. Fields that are left out stay as the present drain has them. Stopping pinned VMs is never a
/// default, and neither is leaving them on a machine that somebody wants to switch off. Apply cannot tell that a copied field is
/// outdated, so `state` must be [`Basis::Fresh`].
fn request(state: &Model, node: &node::Node, body: &DrainNode) -> Result<DrainRequest> {
    let stop_timeout_s = body.timeout_s.or(node.drain.map(|drain| drain.stop_timeout_s));
    let pinned = body.pinned.or(node.drain.map(|drain| drain.pinned));
    let pinned = match pinned {
        Some(pinned) => pinned,
        None => {
            let there = state.vms_on(node.id).filter(|vm| is_pinned(vm) && may_run(vm));
            let names: Vec<String> = there.map(|vm| vm_name(state, vm.id)).collect();
            if !names.is_empty() {
                return Err(missing_pinned(node, &names));
            }
            node::DrainPinned::Keep
        }
    };
    Ok(DrainRequest { stop_timeout_s: stop_timeout_s.unwrap_or(DEFAULT_STOP_TIMEOUT_S), pinned })
}

fn is_pinned(vm: &Vm) -> bool {
    vm.spec.availability == Availability::Pinned
}

fn missing_pinned(node: &node::Node, names: &[String]) -> Failure {
    let more = if names.len() > NAMES_MAX {
        format!(" and {} more", names.len() - NAMES_MAX)
    } else {
        String::new()
    };
    let listed = names[..names.len().min(NAMES_MAX)].join(", ");
    let verb = if names.len() == 1 { "runs" } else { "run" };
    let detail = format!(
        "`pinned` is missing: {listed}{more} {verb} on {} and {verb} nowhere else; choose what the drain does with them",
        node.name
    );
    Failure::new(Code::MissingField, detail).field("pinned").hint(
        "`stop` shuts them down, and starts them when the node is uncordoned; `keep` lets them run, so the machine \
         cannot be switched off",
    )
}

fn progress(state: &Model, node: &node::Node) -> Result<DrainProgress> {
    let drain = convert::node_drain(state, node).ok_or_else(|| {
        Failure::new(Code::NotFound, format!("node `{}` is not being drained", node.name))
            .hint("POST to the same path begins a drain")
    })?;
    let policy = Policy::of(&state.scheduler);
    let outlook = DrainOutlook::new(state, &policy, &BTreeSet::new());
    let left = outlook.left.iter().filter(|left| left.node == node.id);
    Ok(DrainProgress {
        node: node.name.clone(),
        node_id: node.id.0,
        node_up: node.up,
        since: Some(drain.since),
        maintenance: node.maintenance.is_some(),
        stop_timeout_s: drain.stop_timeout_s,
        pinned: drain.pinned,
        done: drain.done,
        left: left.map(|left| convert::left_vm(state, &outlook, left)).collect(),
        dry_run: false,
        revision: state.revision.0,
    })
}
