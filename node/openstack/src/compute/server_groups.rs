//! `/os-server-groups`.

use holm_api::CreateServerGroup;
use holm_model::State;
use holm_model::group::{GroupPolicy, ServerGroup};
use holm_node_ops::{Failure, groups};
use holm_node_server::Route;
use serde_json::{Value, json};

use crate::call::{Call, Reply, no_content, ok};
use crate::formats::{changed_id, project_id};
use crate::listing;

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/os-server-groups", list, Reader, Project),
        endpoint!(POST, "/os-server-groups", create, Operator, Project => "Create {server_group}"),
        endpoint!(GET, "/os-server-groups/{id}", show, Reader, Project),
        endpoint!(DELETE, "/os-server-groups/{id}", delete, Operator, Project => "Delete {server_group=id}"),
    ]
}

fn record(call: &Call, state: &State, group: &ServerGroup) -> Value {
    let members: Vec<_> = state.group_members.get(&group.id).into_iter().flatten().collect();
    let mut record = json!({"id": group.id, "name": group.name, "policies": [group.policy], "members": members, "metadata": {}});
    if call.version >= 13 {
        (record["project_id"], record["user_id"]) = (json!(project_id(state, &group.project)), json!(""));
    }
    record
}

fn answer(call: &Call, state: &State, id: &str) -> Reply {
    ok(json!({"server_group": record(call, state, &state.groups[&groups::find(state, &call.project, id)?])}))
}

async fn list(call: &Call) -> Reply {
    let (state, is_listed) = (&call.read().await?.state, call.listed_projects()?);
    let offset = call.asked("offset").map(str::parse).transpose();
    let offset = offset.map_err(|_| Failure::invalid_query("offset", "must be a whole number"))?;
    let listed = state.groups.values().filter(|group| is_listed(&group.project)).skip(offset.unwrap_or(0));
    listing::answer(call, "server_groups", listed.map(|group| record(call, state, group)).collect())
}

async fn show(call: &Call) -> Reply {
    answer(call, &call.read().await?.state, call.id())
}

async fn create(call: &Call) -> Reply {
    let (mut fields, intent) = (call.fields("server_group").await?, call.intent());
    let policies: Vec<GroupPolicy> = fields.take("policies")?.unwrap_or_default();
    let [policy] = policies[..] else {
        return Err(Failure::invalid("policies", "must have exactly one policy"));
    };
    let body = CreateServerGroup { name: fields.need_text("name")?, policy, max_server_per_host: None };
    fields.finish()?;
    let accepted = call.retry(|| groups::create(&call.app, &intent, &body)).await?;
    answer(call, &accepted.published.state, &changed_id(&accepted)?)
}

async fn delete(call: &Call) -> Reply {
    let intent = call.intent();
    call.retry(|| groups::delete(&call.app, &intent, call.id())).await?;
    no_content()
}
