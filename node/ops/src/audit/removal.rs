//! Saves the audit records of a node or a cell that is removed, or reports that some may be lost.

use std::io;
use std::time::Duration;

use futures::future::join_all;
use futures::stream::{FuturesUnordered, StreamExt};
use holm_api::{AuditLog, AuditQuery, AuditRecord};
use holm_model::cell::{Cell, Top};
use holm_model::node::Node;
use holm_model::{ClusterId, Kind, State, Timestamp};
use holm_node_base::app::App;
use holm_node_base::audit::{Destination, HAND_OVER_TIMEOUT, Record};
use holm_node_base::peer::uplink;
use holm_node_cells::client::CellClient;
use holm_node_cells::dial::dial;

use super::list::{self, Read};
use super::{HAND_OVER, call};
use crate::{Intent, timestamp};

/// Time for the response of a node, in addition to its hand-over.
const GRACE: Duration = Duration::from_millis(500);
/// Time for the response of a cell.
const CELL_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for a connection to the top on a fast link.
const TOP_TIMEOUT: Duration = Duration::from_secs(3);
/// Number of a cell's newest records that the top looks for. Each node sends its records in order, and reports a backlog.
const COMPARED: u16 = 25;
const COMPARE_PAUSE: Duration = Duration::from_millis(50);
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

/// Names the caller who removes this node or this cell. The record of the request itself is written too late to be copied.
fn own_removal(intent: &Intent, kind: Kind, name: &str) -> Record {
    Record {
        caller: Some(intent.caller.name.clone()),
        person: intent.caller.person,
        from: "local".to_owned(),
        path: format!("leave {name}"),
        status: Some(202),
        names: vec![format!("{kind} {name}")],
        summary: Some(format!("Request the removal of {kind} {name}")),
        ..Record::default()
    }
}

/// Waits until other nodes have the records of `node`, which cannot send them after its removal.
pub async fn prepare_node(app: &App, intent: &Intent, node: &Node) -> Option<Loss> {
    let is_copied = if node.id == app.raft.node_id() {
        if intent.rehearsal.is_none() {
            app.audit.write(own_removal(intent, Kind::Node, &node.name));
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

/// Reads the newest records in the cell itself, because a lost cell or node counts as up until its silence is noticed.
async fn newest_in(app: &App, cell: ClusterId) -> Option<AuditLog> {
    let (client, path) = (CellClient::new(app, cell), format!("/v1/audit?limit={COMPARED}"));
    tokio::time::timeout(CELL_TIMEOUT, client.find(&path)).await.ok()?.ok()?
}

/// Whether the top has these records of `cell`, and knows of no missing ones.
async fn has_copies(app: &App, cell: &Cell, newest: &[AuditRecord]) -> bool {
    let page = async |node: Option<String>| {
        // Later records also take places in the page.
        let (query, most) = (AuditQuery { node, ..AuditQuery::default() }, 4 * COMPARED);
        Box::pin(list::page(app, &Read { query, most, cells: Some(vec![cell.id]) }, false)).await.ok()
    };
    let Some(AuditLog { items: mut copies, gaps, .. }) = page(None).await else { return false };
    let has = |copies: &[AuditRecord], record: &AuditRecord| copies.iter().any(|copy| copy.id == record.id);
    // A former top keeps the copies of its cells to itself.
    for record in newest.iter().filter(|record| !record.node.contains('@')) {
        if !has(&copies, record) {
            // Only the page of one node shows the cell's record of a relayed request.
            let node = format!("{}@{}", record.node, cell.name);
            copies.extend(page(Some(node)).await.into_iter().flat_map(|log| log.items));
        }
        if !has(&copies, record) {
            return false;
        }
    }
    gaps.iter().all(|gap| gap.until.is_some())
}

/// Waits for [`has_copies`]. Returns the cause if the time runs out.
async fn until_copied(app: &App, cell: &Cell, newest: &[AuditRecord]) -> Option<&'static str> {
    let mut cause = "the top could not check its copies";
    let copied = async {
        while !has_copies(app, cell, newest).await {
            cause = "some of its nodes had not finished copying them";
            tokio::time::sleep(COMPARE_PAUSE).await;
        }
    };
    let is_copied = tokio::time::timeout(HAND_OVER_TIMEOUT, copied).await.is_ok();
    (!is_copied).then_some(cause)
}

/// Waits until the top has the records of `cell`.
pub async fn prepare_cell(app: &App, cell: Option<ClusterId>) -> Option<Loss> {
    let published = app.raft.state();
    let cell = published.state.cells.cells.get(&cell?)?;
    let cause = if cell.up {
        match Box::pin(newest_in(app, cell.id)).await {
            Some(log) => match (until_copied(app, cell, &log.items).await, log.unanswered.first()) {
                (_, Some(silent)) => format!("its node `{}` did not respond", silent.node),
                (cause, None) => cause?.to_owned(),
            },
            None => "it did not show its newest records in time".to_owned(),
        }
    } else {
        unreachable(cell.up_changed_at)
    };
    let note = Record {
        cell: Some(cell.name.clone()),
        cell_id: Some(cell.id.0),
        reason: Some(cause),
        ..Record::default()
    };
    Some(Loss { owner: format!("cell `{}`", cell.name), note })
}

async fn responds(app: &App, top: &Top) -> bool {
    let mut probes: FuturesUnordered<_> =
        top.addresses.iter().map(|address| dial(app, address, top)).collect();
    let any = async {
        while let Some(probe) = probes.next().await {
            if probe.is_ok() {
                return true;
            }
        }
        false
    };
    tokio::time::timeout(TOP_TIMEOUT + uplink::allowance(), any).await.unwrap_or(false)
}

/// Sends this cell's records to the top that it leaves. Returns a warning unless the top has them.
pub async fn prepare_leave(app: &App, intent: &Intent, state: &State) -> Option<String> {
    let others = state.nodes.values().filter(|node| node.up && node.id != app.raft.node_id());
    let theirs = join_all(others.map(|node| call(app, node, HAND_OVER, &(), HAND_OVER_TIMEOUT + GRACE)));
    // They copy to the leader, which may be the only node that reaches the top.
    let theirs = theirs.await;
    // Without a responding top the request can still fail, and its record must not look accepted.
    let is_copied = match &state.top {
        Some(top) if Box::pin(responds(app, top)).await => {
            app.audit.write(Record { from: "cell".to_owned(), ..own_removal(intent, Kind::Cell, &top.cell) });
            app.audit.hand_over(Destination::Top).await
        }
        _ => false,
    };
    let cause = if !is_copied {
        "it did not confirm the copies"
    } else if state.nodes.values().any(|node| !node.up) {
        "a node is down"
    } else if !theirs.iter().all(|it| matches!(it, Ok(true))) {
        "a node did not confirm its copies"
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
