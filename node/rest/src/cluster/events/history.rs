//! `/v1/vms/{vm}/history`: the events of one VM. A top passes the request on to the VM's cell.

use std::collections::BTreeSet;

use axum::extract::State;
use holm_api::event::VmHistory;
use holm_api::{Event, ReadQuery};
use holm_macros::documented;
use holm_model::cell_vm::CellVm;
use holm_model::event::Since;
use holm_model::operation::Operation;
use holm_model::{Kind, State as Model, Timestamp, VmId};
use holm_node_base::app::Shared;
use holm_node_ops::{Project, Result, Snapshot, timestamp};
use holm_node_server::{Answer, Named, ProjectHeader, Query, Route, route};

use holm_wording::Worded;

use super::{sees, shown};

/// A top records the reports of its cells under this name, whoever has caused the change.
const REPORTER: &str = "controller/cells";
/// The events under that name that are the top's own work.
const DECISIONS: [&str; 5] = ["cell-chosen", "cell-refused", "moving", "moved", "not-moved"];
/// The response has to cross a slow link.
const EVENTS_MAX: usize = 500;

pub fn routes() -> Vec<Route> {
    vec![route!(vm_history, Reader, Project, OwnCells, Relayed)]
}

/// List the latest events of a VM with their actors, oldest first.
///
/// On a top, these are the events in the VM's cell. If the cell does not respond, the top sends the changes of status that it
/// has seen, and `gaps` names what is missing.
#[documented(get, path = "/v1/vms/{vm}/history", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = VmHistory)))]
async fn vm_history(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<VmHistory>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let state = snapshot.state();
    let vm = project.find_vm(state, &name)?;
    Ok(Answer::read(&snapshot, of(state, &project, vm.id, vm.created_at)))
}

/// The top's own events about a VM. `absence` is the reason why those of its cell are missing.
pub fn on_top(state: &Model, project: &Project, vm: &CellVm, absence: Option<&str>) -> VmHistory {
    let mut history = of(state, project, vm.id, vm.created_at);
    if let Some(absence) = absence {
        for event in
            history.items.iter_mut().filter(|it| it.actor == REPORTER && !DECISIONS.contains(&&*it.what))
        {
            VmHistory::UNKNOWN_ACTOR.clone_into(&mut event.actor);
        }
        let gap = format!(
            "{absence}, so these are only the changes of status that the top has seen. Reboots, resizes and snapshots are \
             missing, and so are the people who acted. The audit log has the requests that went through the top"
        );
        history.gaps.insert(0, gap);
    }
    history
}

/// The gap of a VM that has come from another cell.
pub fn after_move(state: &Model, project: &Project, vm: &CellVm) -> Option<String> {
    let events = of(state, project, vm.id, vm.created_at).items;
    let moved = events.iter().rposition(|it| it.what == "moved")?;
    let begun = events[..moved].iter().rfind(|it| it.what == "moving");
    let actor = begun.map(|it| it.actor.as_str()).filter(|it| !it.contains('/')).unwrap_or("Holm");
    Some(format!(
        "{actor} moved the VM at {}: {}. To list its earlier events, run `holm --in-cell CELL events` for its former cell",
        events[moved].at, events[moved].message
    ))
}

fn of(state: &Model, project: &Project, vm: VmId, created_at: Timestamp) -> VmHistory {
    let Since::Events(all) = state.events.since(state.events.oldest()) else {
        unreachable!("the oldest revision is not compacted")
    };
    // The person who takes a snapshot or begins a migration is only in the events of that operation.
    let operations = all.iter().filter(|it| it.kind == Kind::Operation);
    let begun = operations.map(|it| Operation::id_for(vm.0, it.revision).to_string());
    let ids: BTreeSet<String> = begun.chain([vm.to_string()]).collect();
    let is_own =
        |it: &holm_model::Event| matches!(it.kind, Kind::Vm | Kind::Operation) && ids.contains(&it.id);
    let own: Vec<_> = all.iter().filter(|it| is_own(it) && sees(project, state, it)).collect();
    let latest = &own[own.len().saturating_sub(EVENTS_MAX)..];
    let is_compacted = state.events.oldest().0 > 0;
    let gap = match all.first().filter(|oldest| is_compacted && oldest.at >= created_at) {
        _ if latest.len() < own.len() => Some(format!("only the latest {EVENTS_MAX} events are shown")),
        Some(oldest) => Some(format!("events before {} are no longer stored", timestamp(oldest.at))),
        None => None,
    };
    let items: Vec<Event> = latest
        .iter()
        .map(|event| Event { message: event.message.worded(), ..shown(state, project, event) })
        .collect();
    VmHistory { items, gaps: gap.into_iter().collect() }
}
