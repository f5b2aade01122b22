//! The cells of this cluster.

pub mod adoption;
pub mod arrival;
pub(crate) mod confirmation;
pub mod from_top;
pub mod nodes;
pub mod repairs;
pub mod report;
mod takeover;
pub mod top;
pub mod top_link;
pub mod vms;

use holm_api::{Code, PatchCell};
use holm_model::access::AccessRole;
use holm_model::command::{self, AddCell, RemoveCell};
use holm_model::reply::Kind;
use holm_model::{ClusterId, Command, State as Model};
use holm_node_base::app::App;
use holm_node_base::audit::notes;
use holm_node_cells::exchange::{Join, Joined, Names};

use super::access_tokens::cells::left_in_former_cell;
use super::{Accepted, Basis, Caller, Failure, Intent, READ_TIMEOUT, Result, perform};
use crate::audit::removal::prepare_cell;

/// Finds a cell by name or id.
pub fn find(state: &Model, name: &str) -> Result<ClusterId> {
    state.cells.find(name).map(|cell| cell.id).ok_or_else(|| Failure::not_found(Kind::Cell, name))
}

/// Changes whether a cell gets new VMs, and whether it is drained.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchCell) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::Cell, name), |state| {
        let (cell, expected) = (find(state, name)?, intent.expected);
        Ok(Command::SetCellEnabled(command::SetCellEnabled {
            cell,
            enabled: body.enabled,
            drain: body.drain,
            expected,
        }))
    })
    .await
}

/// Removes a cell. Its VMs keep running there. Also returns warnings.
pub async fn remove(
    app: &App,
    intent: &Intent,
    name: &str,
    confirm_cell_gone: bool,
) -> Result<(Accepted, Vec<String>)> {
    intent.require(AccessRole::Administrator)?;
    let before = app.raft.state();
    let cell = find(&before.state, name).ok();
    let loss = prepare_cell(app, cell).await;
    let accepted = perform(&app.raft, intent, Basis::of(Kind::Cell, name), |state| {
        Ok(Command::RemoveCell(RemoveCell {
            cell: find(state, name)?,
            confirm_cell_gone,
            expected: intent.expected,
        }))
    })
    .await?;
    let record = cell.and_then(|id| before.state.cells.cells.get(&id));
    let mut warnings = record.map(|it| left_in_former_cell(&before.state, it)).unwrap_or_default();
    if let Some(loss) = loss {
        warnings.push(loss.report(app, intent).await);
    }
    Ok((accepted, warnings))
}

/// Admits the calling cluster as a cell.
pub async fn admit(app: &App, intent: &Intent, body: Join) -> Result<Joined> {
    let caller = &intent.caller;
    let token = caller.cell_token().ok_or_else(only_for_cells)?;
    let Join { cell, name, secret } = body;
    let accepted = perform(&app.raft, intent, Basis::Local, |_| {
        Ok(Command::AddCell(AddCell { token, cell, name: name.clone(), secret }))
    })
    .await?;
    let cluster = accepted.published.state.cluster.as_ref();
    let cluster = cluster.ok_or_else(|| Failure::unexpected(&accepted))?;
    Ok(Joined { id: cluster.id, name: cluster.name.clone() })
}

/// Returns those of a joining cluster's VM names that are taken here.
pub async fn taken_names(app: &App, caller: &Caller, body: Names) -> Result<Names> {
    caller.cell_token().ok_or_else(only_for_cells)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let is_taken = |(project, name): &(String, String)| {
        state.find_vm(project, name).is_some() || state.cells.named(project, name).next().is_some()
    };
    Ok(Names { names: body.names.into_iter().filter(is_taken).collect() })
}

/// Removes the calling cell.
pub async fn remove_caller(app: &App, intent: &Intent) -> Result<Accepted> {
    let cell = calling_cell(&intent.caller)?;
    notes::cell(&app.raft.state().state, cell);
    let remove = RemoveCell { cell, confirm_cell_gone: false, expected: None };
    let loss = prepare_cell(app, Some(cell)).await;
    let accepted = perform(&app.raft, intent, Basis::Local, |_| Ok(Command::RemoveCell(remove))).await?;
    if let Some(loss) = loss {
        loss.report(app, intent).await;
    }
    Ok(accepted)
}

pub fn calling_cell(caller: &Caller) -> Result<ClusterId> {
    caller.cell().ok_or_else(only_for_cells)
}

fn only_for_cells() -> Failure {
    Failure::new(Code::Forbidden, "only cells can use this path")
        .hint("to make a cluster a cell, run `holm cell join` in that cluster")
}
