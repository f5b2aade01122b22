//! `/v1/join-tokens`: tokens that admit nodes, or other clusters as cells.

use std::ops::RangeBounds;

use axum::extract::State;
use holm_api::{CreateJoinToken, Deleted, JoinToken, List, ListQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{JoinTokenId, State as Model, access};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Project, Result, node_name, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, View, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Administrator, Cluster, AllCells, Relayed => "Create {join_token}", AtOnce),
        route!(list, Administrator, Cluster, AllCells, Relayed),
        route!(delete, Administrator, Cluster, AllCells, Relayed => "Delete {join_token=token}", Recorded),
    ]
}

/// Create a join token for nodes, or for cells with `for_cells`.
///
/// Only this response contains the `token` for `holmd join` or `holm cell join`.
#[documented(post, path = "/v1/join-tokens", tag = "join-tokens", params(WriteHeaders),
    request_body = Option<CreateJoinToken>,
    responses((status = 201, body = JoinToken)))]
async fn create(State(app): State<Shared>, change: Change<CreateJoinToken>) -> Result<Answer<JoinToken>> {
    let Change { body, intent } = change;
    let (accepted, token) = ops::join_tokens::create(&app, &intent, &body).await?;
    let mut answer: Answer<JoinToken> = created(&app, &intent, "/v1/join-tokens", &accepted)?;
    answer.body.token = token;
    Ok(answer)
}

/// List join tokens, oldest first.
#[documented(get, path = "/v1/join-tokens", tag = "join-tokens", params(ListQuery),
    responses((status = 200, body = List<JoinToken>)))]
async fn list(request: ListRequest<JoinToken>) -> Result<Answer<List<JoinToken>>> {
    request.answer().await
}

/// Delete a join token.
///
/// Nodes that joined with the token remain members.
#[documented(delete, path = "/v1/join-tokens/{token}", tag = "join-tokens",
    params(("token" = String, Path, description = "Id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::join_tokens::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<JoinToken>(&accepted)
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
        created_by: token.creator.as_ref().map(|it| it.name.clone()),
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
    ) -> Result<impl Items<'a, Self>> {
        let tokens = view.state.access.join_tokens.iter().filter(move |(id, _)| keys.contains(*id));
        Ok(tokens.map(|(id, token)| (*id, shown(view.state, token))))
    }
}

impl Record for JoinToken {
    const KIND: Kind = Kind::JoinToken;
    type Id = JoinTokenId;

    fn find(state: &Model, _: &Project, name: &str) -> Result<JoinTokenId> {
        ops::join_tokens::find(state, name)
    }

    changed_by!(Outcome::JoinToken);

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
