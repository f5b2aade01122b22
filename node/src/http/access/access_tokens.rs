//! `/v1/access-tokens`: tokens of people and programs.

use std::ops::RangeBounds;

use axum::extract::State;
use holm_api::{AccessToken, CreateAccessToken, Deleted, List, ListQuery, ReadQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{State as Model, access};

use crate::app::Shared;
use crate::http::server::{
    Answer, Change, DeleteRequest, Keys, ListRequest, Listed, MatchHeader, Record, Route, ShowRequest, View,
    WriteHeaders, created, route,
};
use crate::ops::placement::convert::requirement;
use crate::ops::{self, Project, Result, timestamp};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Administrator, Cluster),
        route!(list, Administrator, Cluster),
        route!(show, Administrator, Cluster),
        route!(delete, Administrator, Cluster),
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
async fn list(request: ListRequest<AccessToken>) -> Result<Answer<List<AccessToken>>> {
    request.answer().await
}

/// Show an access token, without its secret.
#[documented(get, path = "/v1/access-tokens/{token}", tag = "access-tokens",
    params(("token" = String, Path, description = "Name"), ReadQuery),
    responses((status = 200, body = AccessToken)))]
async fn show(request: ShowRequest<AccessToken>) -> Result<Answer<AccessToken>> {
    request.answer().await
}

/// Delete an access token.
///
/// Requests with this token are refused from then on.
#[documented(delete, path = "/v1/access-tokens/{token}", tag = "access-tokens",
    params(("token" = String, Path, description = "Name"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::access_tokens::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<AccessToken>(&accepted)
}

fn shown(state: &Model, token: &access::AccessToken) -> AccessToken {
    AccessToken {
        id: token.name.clone(),
        name: token.name.clone(),
        role: token.role.released(),
        effective_role: Some(token.role),
        cells: token.cells.iter().map(requirement).collect(),
        created_by: token.creator.as_ref().map(|it| it.name.clone()),
        project: token.project.clone(),
        created_at: timestamp(token.created_at),
        expires_at: token.expires_at.map(timestamp),
        token: None,
        last_use: None,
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

    fn list<'a>(
        view: &'a View<'a>,
        _: &'a ListQuery,
        keys: Keys<String>,
    ) -> Result<impl Iterator<Item = (String, Self)> + 'a> {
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

    fn changed(outcome: &Outcome) -> Option<String> {
        if let Outcome::AccessToken(name) = outcome { Some(name.clone()) } else { None }
    }

    fn show(view: &View<'_>, name: &String) -> Option<Self> {
        view.state.access.access_tokens.get(name).map(|token| shown(view.state, token))
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn revision(&self) -> u64 {
        self.revision
    }
}
