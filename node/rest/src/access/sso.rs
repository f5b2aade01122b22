//! `/v1/sso`: the settings of the identity provider, and the rights of its groups.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use holm_api::sso::{BeginSsoTrial, FinishSsoTrial, SetSso, SetSsoGroup, SsoGroup, SsoStatus};
use holm_api::{Deleted, List, ReadQuery};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::sso::{groups, settings, trial};
use holm_node_ops::{Result, Snapshot};
use holm_node_server::browser::NO_STORE;
use holm_node_server::{Answer, Change, Named, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show_sso, Administrator, Cluster, AllCells, Relayed),
        route!(set_sso, Administrator, Cluster, AllCells, Relayed => "Set up single sign-on", AtOnce),
        route!(remove_sso, Administrator, Cluster, AllCells, Relayed => "Turn off single sign-on", AtOnce),
        route!(begin_sso_trial, Administrator, Cluster, AllCells, Relayed => Step, AtOnce),
        route!(finish_sso_trial, Administrator, Cluster, AllCells, Relayed => "Try single sign-on", AtOnce),
        route!(list_groups, Administrator, Cluster, AllCells, Relayed),
        route!(set_group, Administrator, Cluster, AllCells, Relayed => "Set the rights of {group}", AtOnce),
        route!(delete_group, Administrator, Cluster, AllCells, Relayed => "Remove the rights of {group}", AtOnce),
    ]
}

/// Show the settings of single sign-on, and the redirect URI.
#[documented(get, path = "/v1/sso", tag = "access", params(ReadQuery), responses((status = 200, body = SsoStatus)))]
async fn show_sso(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<SsoStatus>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, settings::status(snapshot.state())))
}

/// Test the settings of an OpenID Connect provider, and save them.
///
/// The cluster must be closed and have a web name. The node that receives the request runs the test. Another issuer or
/// client id ends all sign-ins. Another groups claim ends them at the first sign-in that succeeds with it.
#[documented(put, path = "/v1/sso", tag = "access", params(WriteHeaders),
    request_body = SetSso,
    responses((status = 200, body = SsoStatus)))]
async fn set_sso(State(app): State<Shared>, change: Change<SetSso>) -> Result<Answer<SsoStatus>> {
    let (accepted, status) = settings::set(&app, &change.intent, &change.body).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, status))
}

/// Turn off single sign-on, and end all sign-ins.
///
/// Access tokens and the rights of groups remain.
#[documented(delete, path = "/v1/sso", tag = "access", params(WriteHeaders),
    responses((status = 200, body = SsoStatus)))]
async fn remove_sso(State(app): State<Shared>, change: Change<NoBody>) -> Result<Answer<SsoStatus>> {
    let accepted = settings::remove(&app, &change.intent).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, settings::status(&accepted.published.state)))
}

/// Begin a trial sign-in, which changes nothing.
///
/// Keep `attempt`, and open `url` in a browser.
#[documented(post, path = "/v1/sso/trial", tag = "access",
    request_body = BeginSsoTrial,
    responses((status = 200, body = holm_api::sso::SsoAttempt)))]
async fn begin_sso_trial(State(app): State<Shared>, change: Change<BeginSsoTrial>) -> Result<Response> {
    Ok(([NO_STORE], Json(trial::begin(&app, &change.intent, &change.body).await?)).into_response())
}

/// Finish a trial sign-in, and show the provider's claims and the rights that they would give.
#[documented(post, path = "/v1/sso/trial/result", tag = "access",
    request_body = FinishSsoTrial,
    responses((status = 200, body = holm_api::sso::SsoTrial)))]
async fn finish_sso_trial(State(app): State<Shared>, change: Change<FinishSsoTrial>) -> Result<Response> {
    Ok(([NO_STORE], Json(trial::finish(&app, &change.intent, &change.body).await?)).into_response())
}

/// List all groups that have rights, on one page.
#[documented(get, path = "/v1/sso/groups", tag = "access", params(ReadQuery),
    responses((status = 200, body = List<SsoGroup>)))]
async fn list_groups(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<List<SsoGroup>>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let state = snapshot.state();
    Ok(Answer::read(&snapshot, List { items: groups::list(state), next: None, revision: state.revision.0 }))
}

/// Set the rights of a group's members.
///
/// A change applies to existing sign-ins at once. A new group counts from a person's next sign-in.
#[documented(put, path = "/v1/sso/groups/{group}", tag = "access",
    params(("group" = String, Path, description = "The group as the provider names it"), WriteHeaders),
    request_body = SetSsoGroup,
    responses((status = 200, body = SsoGroup)))]
async fn set_group(
    State(app): State<Shared>,
    name: Named,
    change: Change<SetSsoGroup>,
) -> Result<Answer<SsoGroup>> {
    let (accepted, group) = groups::set(&app, &change.intent, &name, &change.body).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, group))
}

/// Remove the rights of a group's members.
///
/// Members who have no other group with rights are signed out.
#[documented(delete, path = "/v1/sso/groups/{group}", tag = "access",
    params(("group" = String, Path, description = "The group as the provider names it"), WriteHeaders),
    responses((status = 200, body = Deleted)))]
async fn delete_group(
    State(app): State<Shared>,
    Named(name): Named,
    change: Change<NoBody>,
) -> Result<Answer<Deleted>> {
    let accepted = groups::delete(&app, &change.intent, &name).await?;
    let deleted = Answer::deleted(&accepted, name.clone(), Some(name)).body;
    Ok(Answer::accepted(StatusCode::OK, &accepted, deleted))
}
