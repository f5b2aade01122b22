//! `/v1/openstack`: turns the OpenStack API on and off.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{OpenStackStatus, ReadQuery, SetOpenStack};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::{Result, Snapshot, openstack};
use holm_node_server::{Answer, Change, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show, Reader, Project, AllCells, Relayed),
        route!(set, Administrator, Cluster, AllCells, Relayed => "Change the OpenStack API", AtOnce),
    ]
}

/// Show whether the nodes serve the OpenStack API.
#[documented(get, path = "/v1/openstack", tag = "openstack", params(ReadQuery),
    responses((status = 200, body = OpenStackStatus)))]
async fn show(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<OpenStackStatus>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, openstack::status(snapshot.state())))
}

/// Turn the OpenStack API on or off.
#[documented(put, path = "/v1/openstack", tag = "openstack", params(WriteHeaders),
    request_body = SetOpenStack,
    responses((status = 200, body = OpenStackStatus)))]
async fn set(State(app): State<Shared>, change: Change<SetOpenStack>) -> Result<Answer<OpenStackStatus>> {
    let accepted = openstack::set(&app, &change.intent, &change.body).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, openstack::status(&accepted.published.state)))
}
