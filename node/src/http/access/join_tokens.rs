//! `/v1/join-tokens`: tokens that admit nodes, or other clusters as cells.

use std::ops::RangeBounds;

use axum::extract::State;
use holm_api::{Code, CreateJoinToken, Deleted, JoinToken, List, ListQuery};
use holm_model::reply::{Kind, Outcome};
use holm_model::secret::Digest;
use holm_model::{Command, JoinTokenId, NodeId, State as Model, access, command, node};
use holm_trust::token::{CellInvitation, Invitation, new_secret};
use uuid::Uuid;

use crate::app::{App, Shared};
use crate::cells::conduct::fingerprint;
use crate::http::nodes::records::find;
use crate::http::server::{
    Answer, Change, DeleteRequest, Keys, ListRequest, Listed, MatchHeader, Record, Route, View, WriteHeaders,
    created, route,
};
use crate::ops::recovery::await_own_report;
use crate::ops::{Basis, Failure, Project, Result, node_name, perform, timestamp};

/// Validity of a token unless the request gives another, in seconds.
const TTL_S: u64 = 3_600;
/// Number of members whose addresses a token holds. The joining node tries one after the other.
const ADDRESSES: usize = 5;

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Administrator, Cluster),
        route!(list, Administrator, Cluster),
        route!(delete, Administrator, Cluster),
    ]
}

/// Create a token that admits nodes, or cells with `for_cells`. Only this answer holds the `token` for `holmd join` or `holm cell join`.
#[utoipa::path(post, path = "/v1/join-tokens", tag = "join-tokens", params(WriteHeaders),
    request_body = Option<CreateJoinToken>,
    responses((status = 201, body = JoinToken)))]
async fn create(State(app): State<Shared>, change: Change<CreateJoinToken>) -> Result<Answer<JoinToken>> {
    let Change { body, intent } = change;
    intent.refuse_if_match()?;
    await_own_report(&app).await;
    let (id, secret) = (JoinTokenId(Uuid::now_v7()), new_secret());
    let command = |state: &Model| {
        if let Some(top) = state.top.as_ref().filter(|_| body.for_cells) {
            let detail = format!("this cluster is itself a cell, of `{}`: make the token there", top.name);
            return Err(Failure::new(Code::WrongState, detail).field("for_cells"));
        }
        let replaces = match &body.replaces {
            Some(name) => {
                let node = find(state, name)?.id;
                Some(access::Replacement { node, confirm_node_off: body.confirm_node_off })
            }
            None => None,
        };
        Ok(Command::CreateJoinToken(command::CreateJoinToken {
            id,
            secret: Digest::of(secret.as_bytes()),
            ttl_ms: body.ttl_s.unwrap_or(TTL_S).saturating_mul(1_000),
            uses: body.uses.unwrap_or(1),
            replaces,
            for_cells: body.for_cells,
        }))
    };
    let accepted = perform(&app.raft, &intent, Basis::Local, command).await?;
    let mut answer: Answer<JoinToken> = created(&app, &intent, "/v1/join-tokens", &accepted)?;
    // After a repeated request, the record holds the digest of the first secret, which was shown only then.
    if answer.body.id == id.0 {
        let state = &accepted.published.state;
        answer.body.token = match body.for_cells {
            true => Some(cell_invitation(&app, state, secret)),
            false => invitation(state, app.raft.node_id(), id, secret),
        };
    }
    Ok(answer)
}

fn invitation(state: &Model, me: NodeId, id: JoinTokenId, secret: String) -> Option<String> {
    let fingerprint = state.access.authority.as_ref()?.certificate.fingerprint();
    let addresses = members(state, me).map(|node| node.peer_addr.clone()).collect();
    Some(Invitation { addresses, fingerprint, id, secret }.to_string())
}

fn cell_invitation(app: &App, state: &Model, secret: String) -> String {
    let addresses = members(state, app.raft.node_id()).map(|node| node.api_addr.clone()).collect();
    let fingerprint = fingerprint(app, state).map(|fingerprint| fingerprint.to_string());
    CellInvitation { addresses, fingerprint, secret }.to_string()
}

/// The nodes that a token names, this one first.
fn members(state: &Model, me: NodeId) -> impl Iterator<Item = &node::Node> {
    let mut members: Vec<_> = state.nodes.values().collect();
    members.sort_by_key(|node| (node.id != me, !node.up));
    members.into_iter().take(ADDRESSES)
}

/// List the tokens that admit nodes, oldest first.
#[utoipa::path(get, path = "/v1/join-tokens", tag = "join-tokens", params(ListQuery),
    responses((status = 200, body = List<JoinToken>)))]
async fn list(request: ListRequest<JoinToken>) -> Result<Answer<List<JoinToken>>> {
    request.answer().await
}

/// Delete a token that admits nodes. The nodes that it admitted stay.
#[utoipa::path(delete, path = "/v1/join-tokens/{token}", tag = "join-tokens",
    params(("token" = String, Path, description = "Id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest<JoinToken>) -> Result<Answer<Deleted>> {
    request.perform(|id, expected| Command::DeleteJoinToken(command::DeleteJoinToken { id, expected })).await
}

fn shown(state: &Model, token: &access::JoinToken) -> JoinToken {
    JoinToken {
        id: token.id.0,
        uses_left: token.uses_left,
        created_at: timestamp(token.created_at),
        expires_at: timestamp(token.expires_at),
        replaces: token.replaces.map(|by| node_name(state, by.node)),
        for_cells: token.for_cells,
        token: None,
        revision: token.revision.0,
    }
}

impl Listed for JoinToken {
    type Key = JoinTokenId;
    type Query = ListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        _: &'a ListQuery,
        keys: Keys<JoinTokenId>,
    ) -> Result<impl Iterator<Item = (JoinTokenId, Self)> + 'a> {
        let tokens = view.state.access.join_tokens.iter().filter(move |(id, _)| keys.contains(*id));
        Ok(tokens.map(|(id, token)| (*id, shown(view.state, token))))
    }
}

impl Record for JoinToken {
    const KIND: Kind = Kind::JoinToken;
    type Id = JoinTokenId;

    fn find(state: &Model, _: &Project, id: &str) -> Result<Option<JoinTokenId>> {
        let id = id.parse().ok();
        Ok(id.filter(|id| state.access.join_tokens.contains_key(id)))
    }

    fn changed(outcome: &Outcome) -> Option<JoinTokenId> {
        if let Outcome::JoinToken(id) = outcome { Some(*id) } else { None }
    }

    fn show(view: &View<'_>, id: &JoinTokenId) -> Option<Self> {
        view.state.access.join_tokens.get(id).map(|token| shown(view.state, token))
    }

    /// Join tokens have no name.
    fn name(&self) -> &str {
        ""
    }

    fn revision(&self) -> u64 {
        self.revision
    }
}
