//! `/os-aggregates`. Clients need a number as the id, so they get the random end of Holm's id.

use holm_api::{Code, CreateAggregate, PatchAggregate};
use holm_model::aggregate::{Aggregate, ZONE_KEY};
use holm_model::{Kind, State};
use holm_node_ops::{Failure, Result, aggregates, node_name};
use holm_node_server::Route;
use serde_json::{Value, json};

use super::hosts;
use crate::call::{Call, Reply, ok};
use crate::fields::{Fields, unsupported};
use crate::formats::{changed_id, low_bits, microseconds, not_found};

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/os-aggregates", list, Reader, Cluster),
        endpoint!(POST, "/os-aggregates", create, Administrator, Cluster => "Create {aggregate}"),
        endpoint!(GET, "/os-aggregates/{id}", show, Reader, Cluster),
        endpoint!(PUT, "/os-aggregates/{id}", update, Administrator, Cluster => "Change {aggregate=id}"),
        endpoint!(DELETE, "/os-aggregates/{id}", delete, Administrator, Cluster => "Delete {aggregate=id}"),
        endpoint!(POST, "/os-aggregates/{id}/action", act, Administrator, Cluster => "Change the nodes or metadata of {aggregate=id}"),
    ]
}

fn find<'a>(state: &'a State, id: &str) -> Result<&'a Aggregate> {
    let numbered = state.aggregates.values().find(|it| id.parse() == Ok(low_bits(it.id.0)));
    numbered.or_else(|| state.find_aggregate(id)).ok_or_else(|| Failure::not_found(Kind::Aggregate, id))
}

fn summary(call: &Call, aggregate: &Aggregate) -> Value {
    let mut summary = json!({"id": low_bits(aggregate.id.0), "name": aggregate.name, "availability_zone": aggregate.zone(),
        "created_at": microseconds(aggregate.created_at), "updated_at": null, "deleted_at": null, "deleted": false});
    if call.version >= 41 {
        summary["uuid"] = json!(aggregate.id);
    }
    summary
}

fn record(call: &Call, state: &State, aggregate: &Aggregate) -> Value {
    let mut record = summary(call, aggregate);
    record["hosts"] = aggregate.nodes.iter().map(|node| node_name(state, *node)).collect();
    record["metadata"] = json!(aggregate.metadata);
    record
}

async fn list(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"aggregates": state.aggregates.values().map(|it| record(call, state, it)).collect::<Value>()}))
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"aggregate": record(call, state, find(state, call.id())?)}))
}

async fn create(call: &Call) -> Reply {
    let (mut fields, intent) = (call.fields("aggregate").await?, call.intent());
    let metadata = fields.text(ZONE_KEY)?.map(|zone| (ZONE_KEY.to_owned(), zone)).into_iter().collect();
    let body = CreateAggregate { name: fields.need_text("name")?, nodes: Vec::new(), metadata };
    fields.finish()?;
    let accepted = call.retry(|| aggregates::create(&call.app, &intent, &body)).await?;
    ok(json!({"aggregate": summary(call, find(&accepted.published.state, &changed_id(&accepted)?)?)}))
}

async fn change(call: &Call, patch: PatchAggregate) -> Reply {
    let (id, intent) = (find(&call.read().await?.state, call.id())?.id.to_string(), call.intent());
    let accepted = call.retry(|| aggregates::update(&call.app, &intent, &id, &patch)).await?;
    let state = &accepted.published.state;
    ok(json!({"aggregate": record(call, state, find(state, &id)?)}))
}

async fn update(call: &Call) -> Reply {
    let mut fields = call.fields("aggregate").await?;
    let zone = fields.has(ZONE_KEY).then(|| fields.text(ZONE_KEY)).transpose()?;
    let metadata = zone.map(|zone| (ZONE_KEY.to_owned(), zone)).into_iter().collect();
    let patch = PatchAggregate { name: fields.take("name")?, metadata, ..PatchAggregate::default() };
    fields.finish()?;
    change(call, patch).await
}

async fn act(call: &Call) -> Reply {
    let ((action, mut fields), mut patch) =
        (Fields::of("the body", call.json().await?)?.action()?, PatchAggregate::default());
    match &*action {
        "set_metadata" => {
            patch.metadata =
                fields.take("metadata")?.ok_or_else(|| Failure::missing("metadata", "is required"))?
        }
        "add_host" | "remove_host" => {
            let state = &call.read().await?.state;
            let (aggregate, node) =
                (find(state, call.id())?, hosts::find(state, &fields.need_text("host")?)?);
            match (action == "add_host", aggregate.nodes.contains(&node.id)) {
                (true, false) => patch.add_nodes.push(node.id.to_string()),
                (false, true) => patch.remove_nodes.push(node.id.to_string()),
                (true, true) => {
                    return Err(Failure::new(
                        Code::WrongState,
                        format!("`{}` is already in the aggregate", node.name),
                    ));
                }
                (false, false) => return Err(not_found("aggregate's host", &node.name)),
            }
        }
        _ => return Err(unsupported(format!("Holm does not offer the aggregate action `{action}`"))),
    }
    fields.finish()?;
    change(call, patch).await
}

async fn delete(call: &Call) -> Reply {
    let (id, intent) = (find(&call.read().await?.state, call.id())?.id.to_string(), call.intent());
    call.retry(|| aggregates::delete(&call.app, &intent, &id)).await?;
    Ok(Default::default())
}
