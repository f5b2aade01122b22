//! Keeps the role support from giving up data in a cell before cluster version 9, which sees it as an operator.

use axum::extract::Request;
use axum::http::Method;
use axum::response::Response;
use holm_api::{List, TrashItem};
use holm_model::TrashId;
use holm_model::access::AccessRole;
use holm_model::cell::Cell;
use holm_node_base::app::Shared;
use holm_node_ops::{Caller, Result};
use serde_json::Value;

use super::request::{away, json_of, lookup, send};
use crate::cells::bounds::ANSWER_TIMEOUT;
use crate::cells::caller::too_old;

const TRASH_PAGES_MAX: usize = 100;

/// The read that must precede `request`, if that is a start by the role support. `rest` follows the VM in its path.
pub fn start_lookup(app: &Shared, cell: &Cell, rest: &str, request: &Request) -> Result<Option<Request>> {
    let is_needed = request.method() == Method::POST
        && rest == "/start"
        && Caller::of(request.extensions())?.role == AccessRole::Support
        && !app.raft.state().state.cell_knows_people(cell.id);
    is_needed.then(|| lookup(request)).transpose()
}

/// Refuses the start of a VM that awaits its restore. Returns the cell's response if it refuses the `read`.
pub async fn check_start(app: &Shared, cell: &Cell, vm: &str, read: Request) -> Result<Option<Response>> {
    let caller = Caller::of(read.extensions())?;
    let found = ask(app, cell, &format!("/v1/vms/{vm}"), read).await?;
    if !found.status().is_success() {
        return Ok(Some(found));
    }
    let record = json_of(found).await.ok_or_else(|| away(app, cell, "its response is incomplete"))?;
    if gets_new_disk(&record) {
        caller.require(AccessRole::Operator, "a start that replaces a lost disk with a new one")?;
    }
    Ok(None)
}

fn gets_new_disk(vm: &Value) -> bool {
    vm["lost_disks"]["has_new_disk"].as_bool() == Some(false)
}

/// Refuses a restore that may discard snapshots. Returns the cell's response if it refuses the `read`.
pub async fn check_restore(app: &Shared, cell: &Cell, item: &str, read: Request) -> Result<Option<Response>> {
    if item.contains('%') {
        return Err(too_old(cell, "a percent-encoded name"));
    }
    let id = item.parse::<TrashId>().ok().map(|id| id.0);
    let all_projects = id.is_some() && Caller::of(read.extensions())?.project.is_none();
    let first = format!("/v1/trash?all_projects={all_projects}");
    let mut target = first.clone();
    for _ in 0..TRASH_PAGES_MAX {
        let request = lookup(&read)?;
        let found = ask(app, cell, &target, request).await?;
        if !found.status().is_success() {
            return Ok(Some(found));
        }
        let page = json_of(found).await.and_then(|it| serde_json::from_value::<List<TrashItem>>(it).ok());
        let Some(page) = page else { break };
        if page.items.iter().any(|it| (it.name == item || Some(it.id) == id) && loses_snapshots(it)) {
            return Err(too_old(cell, "a restore that may discard the item's snapshots"));
        }
        let Some(marker) = page.next else { return Ok(None) };
        target = format!("{first}&marker={marker}");
    }
    Err(away(app, cell, "its list of the trash is incomplete"))
}

fn loses_snapshots(item: &TrashItem) -> bool {
    item.kind != "vm" && !item.snapshots.is_empty()
}

async fn ask(app: &Shared, cell: &Cell, target: &str, read: Request) -> Result<Response> {
    let sent = app.links.within(cell.id, ANSWER_TIMEOUT, send(app, cell, target, read)).await;
    sent.unwrap_or_else(|_| Err(away(app, cell, "the request timed out")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_first_start_of_a_lost_vm_makes_a_new_disk() {
        assert!(gets_new_disk(&json!({"lost_disks": {"has_new_disk": false}})));
        assert!(!gets_new_disk(&json!({"lost_disks": {"has_new_disk": true}})));
        assert!(!gets_new_disk(&json!({"name": "till"})));
    }

    #[test]
    fn only_a_vm_returns_with_its_snapshots() {
        for (kind, loses) in [("vm", false), ("volume", true), ("disks", true)] {
            let item = json!({
                "id": uuid::Uuid::nil(), "name": "till", "project": "default", "kind": kind, "cause": "deleted",
                "node": "n1", "status": holm_model::trash::Stage::Pending, "volumes": [], "snapshots": ["snap-1"],
                "size_gib": 1, "created_at": "2026-01-01T00:00:00Z", "revision": 1,
            });
            let item: TrashItem = serde_json::from_value(item).unwrap();
            assert_eq!(loses_snapshots(&item), loses, "{kind}");
            assert!(!loses_snapshots(&TrashItem { snapshots: Vec::new(), ..item }));
        }
    }
}
