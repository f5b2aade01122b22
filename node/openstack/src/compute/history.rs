//! The actions of a server and the list of migrations, from the events and the operations that the cluster still has.

use holm_model::event::Since;
use holm_model::operation::{Migration, Operation, OperationResult, OperationState};
use holm_model::vm::Vm;
use holm_model::{Event, Kind, NodeId, State};
use holm_node_ops::node_name;
use holm_node_server::Route;
use holm_wording::Worded;
use serde_json::{Value, json};

use crate::call::{Call, Reply, ok};
use crate::formats::{microseconds, not_found, project_id, uuid_of};
use crate::listing;

/// The events of a VM that begin an action, with Nova's name for it.
const ACTIONS: [(&str, &str); 14] = [
    ("created", "create"),
    ("starting", "start"),
    ("stopping", "stop"),
    ("rebooting", "reboot"),
    ("pausing", "pause"),
    ("resuming", "unpause"),
    ("resized", "resize"),
    ("confirmed", "confirmResize"),
    ("rescuing", "rescue"),
    ("rescue-ended", "unrescue"),
    ("attaching", "attach_volume"),
    ("detaching", "detach_volume"),
    ("evacuated", "evacuate"),
    ("deleting", "delete"),
];

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/servers/{id}/os-instance-actions", list_actions, Reader, Project),
        endpoint!(GET, "/servers/{id}/os-instance-actions/{key}", show_action, Reader, Project),
        endpoint!(GET, "/os-migrations", list_migrations, Reader, Cluster),
    ]
}

/// The actions of `vm`, newest first.
fn actions(state: &State, vm: &Vm) -> Vec<Value> {
    let Since::Events(events) = state.events.since(state.events.oldest()) else { return Vec::new() };
    let id = vm.id.to_string();
    let action = |event: &Event| {
        let (name, message) = match event.kind {
            Kind::Vm if event.id == id => (ACTIONS.iter().find(|(what, _)| *what == event.what)?.1, None),
            Kind::Operation if event.what == "started" => {
                let operation =
                    state.operations.get(&event.id.parse().ok()?).filter(|it| it.vm() == Some(vm.id))?;
                (operation_name(operation), failure(operation))
            }
            _ => return None,
        };
        Some(json!({"action": name, "message": message, "instance_uuid": vm.id, "user_id": event.actor,
            "project_id": project_id(state, &vm.project), "start_time": microseconds(event.at),
            "request_id": format!("req-{}", uuid_of(event.revision.0))}))
    };
    events.iter().rev().filter_map(|event| action(event)).collect()
}

fn operation_name(operation: &Operation) -> &'static str {
    match (operation.migration(), operation.work.kind()) {
        (Some(migration), _) if migration.is_live => "live-migration",
        (Some(_), _) => "migrate",
        (None, "image") => "createImage",
        (None, kind) => kind,
    }
}

fn failure(operation: &Operation) -> Option<String> {
    match &operation.end.as_ref()?.result {
        OperationResult::Succeeded => None,
        OperationResult::MigrationFailed { reason } => Some(format!("Error: {}", reason.worded())),
        _ => Some(format!("Error: run `holm operation show {}`", operation.id)),
    }
}

async fn list_actions(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"instanceActions": actions(state, call.project.find_vm(state, call.id())?)}))
}

async fn show_action(call: &Call) -> Reply {
    let (state, id) = (&call.read().await?.state, call.param("key"));
    let found =
        actions(state, call.project.find_vm(state, call.id())?).into_iter().find(|it| it["request_id"] == id);
    let mut action = found.ok_or_else(|| not_found("action", id))?;
    action["events"] = json!([]);
    ok(json!({"instanceAction": action}))
}

fn migration_record(call: &Call, state: &State, operation: &Operation, migration: &Migration) -> Value {
    let name = |node: NodeId| node_name(state, node);
    let status = match operation.state() {
        OperationState::Running if migration.to.is_none() => "queued",
        OperationState::Running => "running",
        OperationState::Succeeded => "completed",
        OperationState::Failed => "error",
        OperationState::Cancelled => "cancelled",
    };
    let mut record = json!({"id": operation.began, "instance_uuid": operation.target.id, "status": status,
        "source_compute": name(migration.from), "source_node": name(migration.from),
        "dest_compute": migration.to.map(name), "dest_node": migration.to.map(name), "dest_host": null,
        "old_instance_type_id": null, "new_instance_type_id": null, "created_at": microseconds(operation.started_at),
        "updated_at": operation.end.as_ref().map(|end| microseconds(end.at))});
    if call.version >= 23 {
        record["migration_type"] = if migration.is_live { "live-migration" } else { "migration" }.into();
    }
    record
}

async fn list_migrations(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let mut all: Vec<_> = state.operations.values().filter_map(|it| Some((it, it.migration()?))).collect();
    let host = call.asked("host").map(|host| state.find_node(host).map(|node| node.id));
    all.retain(|(_, it)| host.is_none_or(|host| host == Some(it.from) || host.is_some() && host == it.to));
    all.sort_by_key(|(operation, _)| std::cmp::Reverse(operation.began));
    listing::answer(
        call,
        "migrations",
        all.iter().map(|(operation, it)| migration_record(call, state, operation, it)).collect(),
    )
}
