//! `/v1/alert-targets`: the webhooks and email recipients of alerts.

use axum::extract::{FromRequest, Request, State};
use axum::response::{IntoResponse, Response};
use holm_api::{
    AlertTarget, AlertTest, Consistency, CreateAlertTarget, Deleted, List, ListQuery, ReadQuery,
    TestAlertTargetQuery,
};
use holm_macros::documented;
use holm_model::State as Model;
use holm_model::alert::{self as model, Channel};
use holm_model::reply::{Kind, Outcome};
use holm_node_base::app::Shared;
use holm_node_base::notify;
use holm_node_ops::{self as ops, Failure, Project, Result, Snapshot, timestamp};
use holm_node_server::proxy::{forward_slow, was_forwarded};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, NoBody, Query, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create_target, Administrator, Cluster, AllCells, Relayed => "Create {alert_target}", AtOnce),
        route!(list_targets, Reader, Cluster, AllCells, Relayed),
        route!(show_target, Reader, Cluster, AllCells, Relayed),
        route!(delete_target, Administrator, Cluster, AllCells, Relayed => "Delete {alert_target=target}", Recorded),
        route!(test_target, Administrator, Cluster, AllCells, Relayed => "Test {alert_target=target}", AtOnce),
    ]
}

/// Create a webhook or an email target for alerts.
///
/// The target receives the alerts that are firing, and all later changes.
#[documented(post, path = "/v1/alert-targets", tag = "alerts", params(WriteHeaders),
    request_body = CreateAlertTarget,
    responses((status = 201, body = AlertTarget)))]
async fn create_target(
    State(app): State<Shared>,
    change: Change<CreateAlertTarget>,
) -> Result<Answer<AlertTarget>> {
    let Change { body, intent } = change;
    let accepted = ops::alerts::create_target(&app, &intent, &body).await?;
    created(&app, &intent, "/v1/alert-targets", &accepted)
}

/// List the alert targets by name.
#[documented(get, path = "/v1/alert-targets", tag = "alerts", params(ListQuery),
    responses((status = 200, body = List<AlertTarget>)))]
async fn list_targets(request: ListRequest<AlertTarget>) -> Result<Answer<List<AlertTarget>>> {
    request.answer().await
}

/// Show an alert target and the state of its delivery.
#[documented(get, path = "/v1/alert-targets/{target}", tag = "alerts",
    params(("target" = String, Path, description = "Name"), ReadQuery),
    responses((status = 200, body = AlertTarget)))]
async fn show_target(request: ShowRequest<AlertTarget>) -> Result<Answer<AlertTarget>> {
    request.answer().await
}

/// Delete an alert target.
///
/// Its undelivered alerts are not sent. Without a target, the cluster stops tracking alerts.
#[documented(delete, path = "/v1/alert-targets/{target}", tag = "alerts",
    params(("target" = String, Path, description = "Name"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete_target(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::alerts::delete_target(&request.app, &request.intent, &request.name).await?;
    request.answer::<AlertTarget>(&accepted)
}

/// Send a test message to an alert target.
///
/// The node makes one attempt, of up to 30 seconds. The response has the status 200 even if the attempt failed, so check
/// `problem`. A repeated request sends another message.
#[documented(post, path = "/v1/alert-targets/{target}/test", tag = "alerts",
    params(("target" = String, Path, description = "Name"), TestAlertTargetQuery),
    responses((status = 200, body = AlertTest)))]
async fn test_target(
    State(app): State<Shared>,
    Named(name): Named,
    Query(query): Query<TestAlertTargetQuery>,
    request: Request,
) -> Result<Response> {
    let snapshot = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    let state = snapshot.state();
    let sender = match &query.node {
        Some(node) => {
            Some(state.find_node(node).ok_or_else(|| Failure::unknown_reference("node", Kind::Node, node))?)
        }
        None if was_forwarded(request.headers()) => None,
        None => state.leadership.and_then(|leadership| state.nodes.get(&leadership.node)),
    };
    if let Some(node) = sender.filter(|node| node.id != app.raft.node_id()) {
        return forward_slow(&app, node, request).await;
    }
    let Change { intent, body: NoBody {} } = Change::from_request(request, &app).await?;
    let test = ops::alerts::test_target(&app, &intent, state, &name).await?;
    Ok(Answer::read(&snapshot, test).into_response())
}

fn shown(state: &Model, target: &model::AlertTarget) -> AlertTarget {
    let (kind, server, format, email) = match &target.channel {
        Channel::Webhook(webhook) => ("webhook", notify::origin(webhook), Some(webhook.format), None),
        Channel::Email(email) => ("email", notify::server(email), None, Some(email)),
    };
    AlertTarget {
        id: target.name.clone(),
        name: target.name.clone(),
        kind: kind.to_owned(),
        server,
        format,
        to: email.map(|email| email.to.clone()).unwrap_or_default(),
        from: email.map(|email| email.from.clone()),
        tls: email.map(|email| email.tls),
        user: email.and_then(|email| Some(email.login.as_ref()?.0.clone())),
        undelivered: state.alerts.awaited_by(target).len() as u64 + target.dropped,
        delivered_at: target.delivered_at.map(timestamp),
        problem: target.problem.as_ref().map(|problem| problem.message.clone()),
        problem_since: target.problem.as_ref().map(|problem| timestamp(problem.since)),
        created_at: timestamp(target.created_at),
        revision: target.revision.0,
    }
}

impl Listed for AlertTarget {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        let targets = view.state.alerts.targets.range(keys);
        Ok(targets.map(|(name, target)| (name.clone(), shown(view.state, target))))
    }
}

impl Record for AlertTarget {
    const KIND: Kind = Kind::AlertTarget;
    type Id = String;

    fn find(state: &Model, _: &Project, name: &str) -> Result<String> {
        Ok(ops::alerts::find_target(state, name)?.name.clone())
    }

    fn show(view: &View<'_>, name: &String) -> Option<Self> {
        view.state.alerts.targets.get(name).map(|target| shown(view.state, target))
    }

    changed_by!(Outcome::AlertTarget);
    name_and_revision!();
}
