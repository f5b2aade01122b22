//! `/v1/access`: which credentials the cluster requires. `/v1/whoami`: the caller as the cluster identified it.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{AccessStatus, NodeAccess, ReadQuery, SetAccess, WhoAmI};
use holm_macros::documented;
use holm_model::State as Model;
use holm_node_base::app::Shared;
use holm_node_ops::people::grants;
use holm_node_ops::{self as ops, Caller, Result, Snapshot};
use holm_node_server::{Answer, Change, GoalHeader, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show, Reader, Project, OwnCells, Relayed => Unrecorded, OfAccess),
        route!(set, Administrator, Project, AllCells, Relayed => "Change the access mode", AtOnce),
        route!(rotate, Administrator, Project, AllCells, Relayed => "Replace the certificate authority and the keys of all nodes", KeyRotation),
        route!(whoami, Reader, Project, OwnCells, Relayed),
    ]
}

/// Show which credentials the cluster requires, and which nodes have a key.
#[documented(get, path = "/v1/access", tag = "access", params(ReadQuery, GoalHeader),
    responses((status = 200, body = AccessStatus)))]
async fn show(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<AccessStatus>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, shown(snapshot.state())))
}

/// Change which credentials the cluster requires.
///
/// Set an open cluster to `switching` first, so that its nodes create their keys. `closed` is refused until every
/// node has a key and the cluster has a certificate authority.
#[documented(put, path = "/v1/access", tag = "access", params(WriteHeaders),
    request_body = SetAccess,
    responses((status = 200, body = AccessStatus)))]
async fn set(State(app): State<Shared>, change: Change<SetAccess>) -> Result<Answer<AccessStatus>> {
    let Change { body, intent } = change;
    let accepted = ops::cluster::set_access_mode(&app, &intent, &body).await?;
    let status = shown(&accepted.published.state);
    Ok(Answer::accepted(StatusCode::OK, &accepted, status))
}

/// Replace the certificate authority and the keys of all nodes.
///
/// Use this after a machine was stolen, and remove its node first. The keys are replaced one by one after this
/// response. A node that is down replaces its key when it returns. VMs, access tokens and logins keep working. Join
/// tokens become invalid. A cell also replaces its secret for the top, which `needs_new_secret` of `GET /v1/top` shows.
#[documented(post, path = "/v1/access/rotate", tag = "access", params(WriteHeaders),
    responses((status = 202, body = AccessStatus)))]
async fn rotate(
    State(app): State<Shared>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<AccessStatus>> {
    let accepted = ops::cluster::rotate_keys(&app, &intent).await?;
    let status = shown(&accepted.published.state);
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, status))
}

pub fn shown(state: &Model) -> AccessStatus {
    let (authority, rotation) = (state.access.authority.as_ref(), state.access.rotation.as_ref());
    let node = |node: &holm_model::node::Node| NodeAccess {
        name: node.name.clone(),
        has_key: node.key.is_some(),
        needs_new_key: rotation.is_some_and(|rotation| rotation.nodes.contains(&node.id)),
    };
    AccessStatus {
        mode: state.access.mode,
        fingerprint: authority.map(|authority| authority.certificate.fingerprint().to_string()),
        needs_new_authority: rotation.is_some_and(|rotation| rotation.needs_authority),
        nodes: state.nodes.values().map(node).collect(),
        revision: state.revision.0,
    }
}

/// Show the name, role and project of the caller.
#[documented(get, path = "/v1/whoami", tag = "access", responses((status = 200, body = WhoAmI)))]
async fn whoami(State(app): State<Shared>, caller: Caller) -> axum::Json<WhoAmI> {
    let holm_api::Grant { role, project, cells } = grants::shown(&caller.held()[0]);
    let published = app.raft.state();
    let person = caller.person.and_then(|id| published.state.access.people.get(&id));
    axum::Json(WhoAmI {
        role: role.released(),
        effective_role: Some(role),
        project,
        cells,
        person: caller.person,
        display_name: person.and_then(|it| it.shown_name()).map(str::to_owned),
        grants: caller.grants.iter().map(grants::shown).collect(),
        name: caller.name,
    })
}
