//! `/v1/alerts` and `/v1/alert-policy`: the problems that Holm reports, and their thresholds.

mod targets;

use std::collections::BTreeMap;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Alert, AlertListQuery, AlertPolicy, AlertState, List, PatchAlertPolicy, ReadQuery};
use holm_macros::documented;
use holm_model::State as Model;
use holm_node_base::app::Shared;
use holm_node_base::notify::notice;
use holm_node_ops::cell_limit::sees_problem;
use holm_node_ops::{self as ops, Result, Snapshot};
use holm_node_server::{Answer, Change, Keys, Query, Route, WriteHeaders, route};

use crate::record::{Items, ListRequest, Listed, View};

pub fn routes() -> Vec<Route> {
    let own = vec![
        route!(list, Reader, Cluster, OwnCells, Relayed),
        route!(show_policy, Reader, Cluster, AllCells, Relayed),
        route!(patch_policy, Administrator, Cluster, AllCells, Relayed => "Change the alert policy", AtOnce),
    ];
    [own, targets::routes()].concat()
}

/// List the firing alerts and the latest 1,000 resolved ones, oldest first.
///
/// The cluster tracks alerts only while it has an alert target.
#[documented(get, path = "/v1/alerts", tag = "alerts", params(AlertListQuery),
    responses((status = 200, body = List<Alert>)))]
async fn list(request: ListRequest<Alert>) -> Result<Answer<List<Alert>>> {
    request.answer().await
}

/// Show the thresholds and delays of alerts.
#[documented(get, path = "/v1/alert-policy", tag = "alerts", params(ReadQuery),
    responses((status = 200, body = AlertPolicy)))]
async fn show_policy(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<AlertPolicy>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, shown_policy(snapshot.state())))
}

/// Change the thresholds and delays of alerts.
#[documented(patch, path = "/v1/alert-policy", tag = "alerts", params(WriteHeaders),
    request_body = PatchAlertPolicy,
    responses((status = 200, body = AlertPolicy)))]
async fn patch_policy(
    State(app): State<Shared>,
    change: Change<PatchAlertPolicy>,
) -> Result<Answer<AlertPolicy>> {
    let accepted = ops::alerts::set_policy(&app, &change.intent, &change.body).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, shown_policy(&accepted.published.state)))
}

fn shown_policy(state: &Model) -> AlertPolicy {
    let holm_model::alert::AlertPolicy { delay_s, group_s, disk_percent, backup_max_age_s } =
        state.alerts.policy;
    AlertPolicy { delay_s, group_s, disk_percent, backup_max_age_s }
}

impl Listed for Alert {
    type Key = u64;
    type Query = AlertListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a AlertListQuery,
        keys: Keys<u64>,
    ) -> Result<impl Items<'a, Self>> {
        let is_wanted =
            |is_resolved| query.state.is_none_or(|state| is_resolved == (state == AlertState::Resolved));
        let wanted = view.state.alerts.all().filter(|alert| {
            is_wanted(alert.resolution.is_some())
                && sees_problem(view.state, view.project, alert.kind, alert.subject)
        });
        let by_id: BTreeMap<_, _> = wanted.map(|alert| (alert.id, alert)).collect();
        let page = by_id.into_iter().filter(move |(id, _)| std::ops::RangeBounds::contains(&keys, id));
        Ok(page.map(|(id, alert)| {
            let shown = notice::shown(alert);
            let next_actions = ops::next_actions::of(shown.resolution.iter().chain([&shown.message]));
            (id, Self { next_actions, ..shown })
        }))
    }
}
