//! Saves the audit records of a node or a cell that is removed, or reports that some may be lost.

use std::io;
use std::time::Duration;

use holm_model::node::Node;
use holm_model::{ClusterId, State, Timestamp};
use holm_node_base::app::App;
use holm_node_base::audit::{Destination, HAND_OVER_TIMEOUT, Record};
use holm_node_cells::client::{CellClient, RequestError};
use serde::de::IgnoredAny;

use super::list::{self, Read};
use super::{HAND_OVER, call};
use crate::{Intent, timestamp};

/// Time for the response of a node, in addition to its hand-over.
const GRACE: Duration = Duration::from_millis(500);
/// Time for the response of a cell.
const CELL_TIMEOUT: Duration = Duration::from_secs(2);
/// The space that the copies of all removed nodes and cells share.
const REMOVED_MAX_BYTES: u64 = 1 << 30;

/// Records that a removal may lose.
pub struct Loss {
    owner: String,
    /// `path` is the name of the node, and `reason` the cause.
    note: Record,
}

impl Loss {
    /// Keeps the loss as a gap in the log, and returns the warning for the caller. Call it after the removal.
    pub async fn report(self, app: &App, intent: &Intent) -> String {
        let cause = self.note.reason.as_deref().unwrap_or_default();
        let warning = format!(
            "audit records of {} may be lost, because {cause}. `holm access audit` shows all records that were copied. \
             The originals are in the files audit.log and refusals.log in the data directory",
            self.owner
        );
        if intent.rehearsal.is_none() {
            app.audit.note_loss(self.note).await;
        }
        warning
    }
}

fn unreachable(since: Timestamp) -> String {
    format!("it was unreachable since {}", timestamp(since))
}

/// Waits until other nodes have the records of `node`, which cannot send them after its removal.
pub async fn prepare_node(app: &App, intent: &Intent, node: &Node) -> Option<Loss> {
    let is_copied = if node.id == app.raft.node_id() {
        // The record of this request is written too late to be copied.
        if intent.rehearsal.is_none() {
            app.audit.write(Record {
                caller: Some(intent.caller.name.clone()),
                person: intent.caller.person,
                from: "local".to_owned(),
                path: format!("leave {}", node.name),
                status: Some(202),
                names: vec![format!("node {}", node.name)],
                summary: Some(format!("Request the removal of node {}", node.name)),
                ..Record::default()
            });
        }
        Ok(app.audit.hand_over(Destination::Nodes).await)
    } else if node.up {
        call(app, node, HAND_OVER, &(), HAND_OVER_TIMEOUT + GRACE).await
    } else {
        Ok(false)
    };
    let cause = match is_copied {
        Ok(true) => return None,
        _ if !node.up => unreachable(node.up_changed_at),
        Ok(false) => "it had not finished copying them".to_owned(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            "it ran an earlier release, which copies no records".to_owned()
        }
        Err(_) => "it did not confirm that its latest records were copied".to_owned(),
    };
    let note = Record { path: node.name.clone(), reason: Some(cause), ..Record::default() };
    Some(Loss { owner: format!("node `{}`", node.name), note })
}

/// Records a gap for each dead node that a new one has replaced. The join removes it, so there is no request to warn.
pub async fn note_replacements(app: &App, before: &State, now: &State) {
    let is_replaced = |old: &&Node| !old.up && now.find_node(&old.name).is_some_and(|new| new.id != old.id);
    let note = |old: &Node| Record {
        path: old.name.clone(),
        reason: Some(unreachable(old.up_changed_at)),
        ..Record::default()
    };
    let notes: Vec<_> = before.nodes.values().filter(is_replaced).map(note).collect();
    for note in notes {
        app.audit.note_loss(note).await;
    }
}

/// A lost cell counts as up until the top notices its silence.
async fn responds(app: &App, cell: ClusterId) -> bool {
    let client = CellClient::new(app, cell);
    let response = tokio::time::timeout(CELL_TIMEOUT, client.find::<IgnoredAny>("/v1/cluster")).await;
    matches!(response, Ok(Ok(_) | Err(RequestError::Refused(_))))
}

/// Checks whether records of `cell` are still outstanding. `is_caller` says that the cell itself requests its removal.
pub async fn prepare_cell(app: &App, cell: Option<ClusterId>, is_caller: bool) -> Option<Loss> {
    let published = app.raft.state();
    let cell = published.state.cells.cells.get(&cell?)?;
    let cause = if !cell.up {
        unreachable(cell.up_changed_at)
    } else if !is_caller && !Box::pin(responds(app, cell.id)).await {
        "it did not respond".to_owned()
    } else {
        let read = Read { query: holm_api::AuditQuery::default(), most: 1, cells: Some(vec![cell.id]) };
        match tokio::time::timeout(HAND_OVER_TIMEOUT, Box::pin(list::page(app, &read, false))).await {
            Ok(Ok(log)) if log.gaps.iter().all(|gap| gap.until.is_some()) => return None,
            Ok(Ok(_)) => "some of its nodes had not finished copying them".to_owned(),
            _ => "the top could not check its copies".to_owned(),
        }
    };
    let note = Record {
        cell: Some(cell.name.clone()),
        cell_id: Some(cell.id.0),
        reason: Some(cause),
        ..Record::default()
    };
    Some(Loss { owner: format!("cell `{}`", cell.name), note })
}

/// Sends this cell's records to the top that it leaves. Returns a warning unless the top has them.
pub async fn prepare_leave(app: &App, state: &State) -> Option<String> {
    let cause = if !app.audit.hand_over(Destination::Top).await {
        "it did not confirm the copies"
    } else if state.nodes.values().any(|node| !node.up) {
        "a node is down"
    } else {
        return None;
    };
    Some(format!(
        "the top may lack audit records of this cluster, because {cause}. To read them, run `holm access audit` here"
    ))
}

/// Keeps the copies of removed nodes and cells within their space.
pub async fn limit_copies(app: &App) {
    let known = app.raft.state();
    if !app.audit.store().has_removed_sources(&known.state) {
        return;
    }
    let excess = app.audit.on_disk(move |store| Ok(store.excess(&known.state, REMOVED_MAX_BYTES))).await;
    if excess.unwrap_or_default().is_empty() {
        return;
    }
    // An outdated state lacks the latest nodes and cells.
    let Ok(current) = app.raft.read(GRACE).await else { return };
    if let Err(error) =
        app.audit.on_disk(move |store| store.drop_excess(&current.state, REMOVED_MAX_BYTES)).await
    {
        tracing::warn!(%error, "cannot delete old audit records of removed nodes and cells");
    }
}
