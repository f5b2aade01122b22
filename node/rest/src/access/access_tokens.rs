//! `/v1/access-tokens`: tokens of people and programs.

use std::ops::RangeBounds;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{AccessToken, CreateAccessToken, Deleted, List, ListQuery, PatchAccessToken, ReadQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{State as Model, access};
use holm_node_base::app::Shared;
use holm_node_base::app::token_uses::Report;
use holm_node_ops::access_tokens::last_use;
use holm_node_ops::people::remaining;
use holm_node_ops::placement::convert::requirement;
use holm_node_ops::{self as ops, Failure, Project, Result, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Administrator, Cluster, OwnCells, Relayed => "Create {access_token}", AtOnce),
        route!(list, Administrator, Cluster, OwnCells, Relayed),
        route!(show, Administrator, Cluster, OwnCells, Relayed),
        route!(link_token, Administrator, Cluster, AllCells, Relayed => "Change the owner of {access_token=token}", AtOnce),
        route!(delete, Administrator, Cluster, OwnCells, Relayed => "Delete {access_token=token}", Recorded),
        route!(GET, "/v1/from-nodes/{node}/token-uses", own_uses, Administrator, Cluster, AllCells, Internal),
    ]
}

/// Create an access token for a person or a program.
///
/// Only this response contains the `token` for `Authorization: Bearer`.
#[documented(post, path = "/v1/access-tokens", tag = "access-tokens", params(WriteHeaders),
    request_body = CreateAccessToken,
    responses((status = 201, body = AccessToken)))]
async fn create(State(app): State<Shared>, change: Change<CreateAccessToken>) -> Result<Answer<AccessToken>> {
    let Change { body, intent } = change;
    let (accepted, token) = ops::access_tokens::create(&app, &intent, &body).await?;
    let mut answer: Answer<AccessToken> = created(&app, &intent, "/v1/access-tokens", &accepted)?;
    answer.body.token = token;
    Ok(answer)
}

/// List access tokens by name.
#[documented(get, path = "/v1/access-tokens", tag = "access-tokens", params(ListQuery),
    responses((status = 200, body = List<AccessToken>)))]
async fn list(
    State(app): State<Shared>,
    request: ListRequest<AccessToken>,
) -> Result<Answer<List<AccessToken>>> {
    let mut answer = request.answer().await?;
    last_use::fill(&app, &mut answer.body.items).await;
    Ok(answer)
}

/// Show an access token, without its secret.
#[documented(get, path = "/v1/access-tokens/{token}", tag = "access-tokens",
    params(("token" = String, Path, description = "Name"), ReadQuery),
    responses((status = 200, body = AccessToken)))]
async fn show(State(app): State<Shared>, request: ShowRequest<AccessToken>) -> Result<Answer<AccessToken>> {
    let mut answer = request.answer().await?;
    last_use::fill(&app, std::slice::from_mut(&mut answer.body)).await;
    Ok(answer)
}

/// Set the person who owns an access token, or declare it a service.
///
/// The token keeps its name and its rights. Removing the person deletes it.
#[documented(patch, path = "/v1/access-tokens/{token}", tag = "access-tokens",
    params(("token" = String, Path, description = "Name"), WriteHeaders),
    request_body = PatchAccessToken,
    responses((status = 200, body = AccessToken)))]
async fn link_token(
    State(app): State<Shared>,
    Named(name): Named,
    change: Change<PatchAccessToken>,
) -> Result<Answer<AccessToken>> {
    let accepted = ops::access_tokens::link(&app, &change.intent, &name, &change.body).await?;
    let state = &accepted.published.state;
    let token =
        state.access.access_tokens.get(&name).ok_or_else(|| Failure::gone(Kind::AccessToken, &accepted))?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, shown(state, token)))
}

async fn own_uses(State(app): State<Shared>, node: Named) -> Result<Json<Report>> {
    ops::check_is_own(app.raft.node_id(), &node.0)?;
    Ok(Json(app.token_uses.report(&app.raft.state().state.access)))
}

/// Delete an access token.
///
/// Requests with this token are refused from then on. `warnings` names the access that its holder may still have,
/// here and in cells.
#[documented(delete, path = "/v1/access-tokens/{token}", tag = "access-tokens",
    params(("token" = String, Path, description = "Name"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let DeleteRequest { app, intent, name: Named(name), before, .. } = &request;
    let accepted = ops::access_tokens::delete(app, intent, name).await?;
    let mut answer = request.answer::<AccessToken>(&accepted)?;
    let remaining =
        remaining::find(app, &intent.caller, name, &before.state, &accepted.published.state).await;
    answer.body.warnings = remaining.into_iter().map(|it| it.warning).collect();
    Ok(answer)
}

fn shown(state: &Model, token: &access::AccessToken) -> AccessToken {
    AccessToken {
        id: token.name.clone(),
        name: token.name.clone(),
        role: token.role.released(),
        effective_role: Some(token.role),
        cells: token.cells.iter().map(requirement).collect(),
        created_by: match state.top_of(token) {
            Some(top) => Some(access::Creator::top(top).name),
            None => token.creator.as_ref().map(|it| it.name.clone()),
        },
        project: token.project.clone(),
        created_at: timestamp(token.created_at),
        expires_at: token.expires_at.map(timestamp),
        token: None,
        last_use: None,
        person: token.person.and_then(|id| state.access.people.get(&id)).map(|it| it.name.clone()),
        service: token.is_service,
        owner: token
            .delegation
            .as_ref()
            .and_then(|it| state.access.token_of(it.owner))
            .map(|it| it.name.clone()),
        revision: token.revision.0,
    }
}

impl Listed for AccessToken {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        let tokens = view
            .state
            .access
            .access_tokens
            .iter()
            .filter(move |(name, token)| keys.contains(*name) && view.project.sees_token(token));
        Ok(tokens.map(|(name, token)| (name.clone(), shown(view.state, token))))
    }
}

impl Record for AccessToken {
    const KIND: Kind = Kind::AccessToken;
    type Id = String;

    fn find(state: &Model, project: &Project, name: &str) -> Result<String> {
        ops::access_tokens::find(state, project, name)
    }

    fn show(view: &View<'_>, name: &String) -> Option<Self> {
        view.state.access.access_tokens.get(name).map(|token| shown(view.state, token))
    }

    changed_by!(Outcome::AccessToken);
    name_and_revision!();
}
