//! `/v1/aggregates` and `/v1/availability-zones`: groups of nodes that share metadata, and the zones that they make.

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{
    Aggregate, AvailabilityZone, Code, CreateAggregate, Deleted, List, ListQuery, PatchAggregate, ReadQuery,
};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{AggregateId, State as Model, aggregate};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Failure, Project, Result, Snapshot, node_ref, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, Query, Route, WriteHeaders, route};

use crate::nodes::convert::{overrides, vms_on};
use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Administrator, Cluster, AllCells, Relayed => "Create {aggregate}", AtOnce),
        route!(list, Reader, Cluster, AllCells, Relayed),
        route!(show, Reader, Cluster, AllCells, Relayed),
        route!(patch, Administrator, Cluster, AllCells, Relayed => "Change {aggregate}", AtOnce),
        route!(delete, Administrator, Cluster, AllCells, Relayed => "Delete {aggregate}", Recorded),
        route!(zones, Reader, Project, AllCells, Relayed),
        route!(zone, Reader, Project, AllCells, Relayed),
    ]
}

/// Create an aggregate.
#[documented(post, path = "/v1/aggregates", tag = "aggregates", params(WriteHeaders),
    request_body = CreateAggregate,
    responses((status = 201, body = Aggregate)))]
async fn create(State(app): State<Shared>, change: Change<CreateAggregate>) -> Result<Answer<Aggregate>> {
    let Change { body, intent } = change;
    let accepted = ops::aggregates::create(&app, &intent, &body).await?;
    created(&app, &intent, "/v1/aggregates", &accepted)
}

/// List aggregates.
#[documented(get, path = "/v1/aggregates", tag = "aggregates", params(ListQuery),
    responses((status = 200, body = List<Aggregate>)))]
async fn list(request: ListRequest<Aggregate>) -> Result<Answer<List<Aggregate>>> {
    request.answer().await
}

/// Show an aggregate.
#[documented(get, path = "/v1/aggregates/{aggregate}", tag = "aggregates",
    params(("aggregate" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = Aggregate)))]
async fn show(request: ShowRequest<Aggregate>) -> Result<Answer<Aggregate>> {
    request.answer().await
}

/// Change an aggregate's name, nodes, metadata or inventory overrides.
#[documented(patch, path = "/v1/aggregates/{aggregate}", tag = "aggregates",
    params(("aggregate" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchAggregate,
    responses((status = 200, body = Aggregate)))]
async fn patch(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchAggregate>,
) -> Result<Answer<Aggregate>> {
    let Change { body, intent } = change;
    let accepted = ops::aggregates::update(&app, &intent, &name, &body).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Delete an aggregate.
///
/// The request is refused while the aggregate has nodes.
#[documented(delete, path = "/v1/aggregates/{aggregate}", tag = "aggregates",
    params(("aggregate" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::aggregates::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<Aggregate>(&accepted)
}

/// List availability zones.
///
/// An aggregate defines a zone with `availability_zone` in its metadata.
#[documented(get, path = "/v1/availability-zones", tag = "availability-zones", params(ListQuery),
    responses((status = 200, body = List<AvailabilityZone>)))]
async fn zones(request: ListRequest<AvailabilityZone>) -> Result<Answer<List<AvailabilityZone>>> {
    request.answer().await
}

/// Show an availability zone.
#[documented(get, path = "/v1/availability-zones/{zone}", tag = "availability-zones",
    params(("zone" = String, Path, description = "Name"), ReadQuery),
    responses((status = 200, body = AvailabilityZone)))]
async fn zone(
    State(app): State<Shared>,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<AvailabilityZone>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let zone = all_zones(snapshot.state()).remove(&name).ok_or_else(|| {
        Failure::new(Code::NotFound, format!("there is no availability zone `{name}`")).hint(
            "`holm az list` lists the zones. To create one, run `holm aggregate create NAME --zone ZONE`",
        )
    })?;
    Ok(Answer::read(&snapshot, zone))
}

fn shown(state: &Model, aggregate: &aggregate::Aggregate) -> Aggregate {
    Aggregate {
        id: aggregate.id.0,
        name: aggregate.name.clone(),
        nodes: aggregate.nodes.iter().map(|id| node_ref(state, *id)).collect(),
        availability_zone: aggregate.zone().map(str::to_owned),
        metadata: aggregate.metadata.clone(),
        inventory: overrides(&aggregate.inventory),
        created_at: timestamp(aggregate.created_at),
        revision: aggregate.revision.0,
    }
}

/// All zones that an aggregate names or that have nodes, by name.
fn all_zones(state: &Model) -> BTreeMap<String, AvailabilityZone> {
    let mut zones = BTreeMap::new();
    let empty = |name: &str| AvailabilityZone {
        name: name.to_owned(),
        available: false,
        nodes: Vec::new(),
        aggregates: Vec::new(),
        vms: 0,
    };
    for aggregate in state.aggregates.values() {
        if let Some(zone) = aggregate.zone() {
            let zone = zones.entry(zone.to_owned()).or_insert_with(|| empty(zone));
            zone.aggregates.push(aggregate.name.clone());
        }
    }
    for node in state.nodes.values() {
        let name = state.zone_of(node.id);
        let zone = zones.entry(name.to_owned()).or_insert_with(|| empty(name));
        zone.available |= node.up && node.enabled;
        zone.nodes.push(node_ref(state, node.id));
        zone.vms += vms_on(state, node.id);
    }
    zones
}

impl Listed for Aggregate {
    type Key = AggregateId;
    type Query = ListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        _: &'a ListQuery,
        keys: Keys<AggregateId>,
    ) -> Result<impl Items<'a, Self>> {
        Ok(view.state.aggregates.range(keys).map(|(id, record)| (*id, shown(view.state, record))))
    }
}

impl Record for Aggregate {
    const KIND: Kind = Kind::Aggregate;
    type Id = AggregateId;

    fn find(state: &Model, _: &Project, name: &str) -> Result<AggregateId> {
        ops::aggregates::find(state, name)
    }

    fn show(view: &View<'_>, id: &AggregateId) -> Option<Self> {
        view.state.aggregates.get(id).map(|record| shown(view.state, record))
    }

    changed_by!(Outcome::Aggregate);
    name_and_revision!();
}

impl Listed for AvailabilityZone {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        Ok(all_zones(view.state).into_iter().filter(move |(name, _)| keys.contains(name)))
    }
}
