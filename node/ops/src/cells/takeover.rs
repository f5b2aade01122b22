//! Collects the evidence of the whole top before a machine continues in the place of others (FENCING.md, rules 41 and 42).

use std::time::Duration;

use futures::future::try_join_all;
use holm_api::Code;
use holm_model::cell::Cell;
use holm_model::node::Node;
use holm_model::takeover::{Contact, Evidence, Obstacle, QUIET_MS, Takeover, obstacle};
use holm_model::{ClusterId, Kind, NodeId, Reason, State, codes};
use holm_node_base::app::App;
use holm_node_base::peer::lines::Connection;
use holm_node_base::peer::read_json;
use tokio::time::timeout;

use super::nodes::roster;
use crate::{Failure, READ_TIMEOUT, Result};

const NODE_TIMEOUT: Duration = Duration::from_secs(3);

/// `off` is empty unless the machine is to begin a generation.
pub async fn check(app: &App, cell: ClusterId, connection: &Connection, off: &[String]) -> Result<()> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let cell =
        state.cells.cells.get(&cell).ok_or_else(|| Failure::not_found(Kind::Cell, &cell.to_string()))?;
    let (roster, line, name) = (roster(state, cell)?, connection.line(), &cell.name);
    let refusal = |why: String| Failure::new(Code::WrongState, format!("{why}. No data was changed"));
    if let Some(unknown) = off.iter().find(|it| roster.find(it).is_none_or(|node| node.key.is_none())) {
        let why = format!(
            "cell `{name}` has registered no key for node `{unknown}`, so the top would not notice if it runs"
        );
        return Err(refusal(why).hint("a person at the site must run `holmd recover`"));
    }
    let declared =
        roster.nodes.iter().filter(|it| off.contains(&it.name) || off.contains(&it.id.to_string()));
    let takeover = Takeover {
        node: line.node,
        line: line.id,
        off: (!off.is_empty()).then(|| declared.map(|it| it.id).collect()),
    };
    let contacts = contacts(app, state, cell.id).await?;
    let evidence = Evidence {
        linked: cell.up.then(|| roster.nodes.iter().filter(|it| it.up).map(|it| it.id).collect()),
        contacts,
        observed_ms: (connection.opened_at.elapsed().as_millis() as u64)
            .min(app.raft.now_in(state).since_ms(cell.up_changed_at)),
        quiet_ms: QUIET_MS + connection.allowance().as_millis() as u64,
    };
    let list = format!("`holm cell node list {name}` shows the machines that the top hears");
    let name_of = |node: NodeId| {
        roster.nodes.iter().find(|it| it.id == node).map_or_else(|| node.to_string(), |it| it.name.clone())
    };
    Err(match obstacle(&takeover, &evidence) {
        None => return Ok(()),
        Some(Obstacle::Linked) => refusal(format!("cell `{name}` has its link, so a majority of its voters may be running"))
            .hint(format!("run `holm --in-cell {name} check`, or wait until `holm cell list` shows the cell as away")),
        Some(Obstacle::NodeUp) => refusal(format!("cell `{name}` reports over its link that node `{}` is up, so this machine may be a copy", line.name))
            .hint("if the node was running a moment ago, try again later. Otherwise, have one of the two machines switched off"),
        Some(Obstacle::Line(node)) if node == line.node => refusal(format!("another machine has a line as node `{}`, so one of them is a copy", line.name))
            .hint(format!("have one of them switched off permanently. {list}")),
        Some(Obstacle::Line(node)) => refusal(format!("node `{}` has a line to the top, so it is not off", name_of(node)))
            .hint(format!("have the network between the machines repaired, or that machine switched off. Its line ends up to a minute later. {list}")),
        Some(Obstacle::Leader(node)) => refusal(format!("node `{}` may lead a working cell without a link, so the top would not notice an original of this machine", name_of(node)))
            .hint(format!("repair that node or the link first. {list}")),
        Some(Obstacle::TooEarly { left_ms }) => refusal(format!("the top has not listened long enough for other machines of cell `{name}`"))
            .hint(format!("try again in {}", holm_api::text::count(left_ms.div_ceil(1_000) as usize, "second"))),
    })
}

/// Checks that no machine of the cell has been heard for so long that a running one would have called.
pub async fn check_silent(app: &App, state: &State, cell: &Cell) -> Result<()> {
    let silences = Vec::from_iter(contacts(app, state, cell.id).await?.into_iter().map(|it| it.closed_ms));
    if cell.up || silences.contains(&0) {
        return Err(Reason::WrongState { message: codes::replaced_cell_responds(&cell.name) }.into());
    }
    let observed_ms =
        app.raft.now_in(state).since_ms(cell.up_changed_at).min(app.started_at.elapsed().as_millis() as u64);
    match QUIET_MS.saturating_sub(silences.into_iter().fold(observed_ms, u64::min)) {
        0 => Ok(()),
        left_ms => Err(Failure::new(
            Code::WrongState,
            format!("the top has not listened long enough for the machines of cell `{}`", cell.name),
        )
        .hint(format!("try again in {}", holm_api::text::count(left_ms.div_ceil(1_000) as usize, "second")))),
    }
}

async fn contacts(app: &App, state: &State, cell: ClusterId) -> Result<Vec<Contact>> {
    let others = state.nodes.values().filter(|node| node.up && node.id != app.raft.node_id());
    let mut contacts =
        try_join_all(Vec::from_iter(others.map(|node| contacts_of(app, node, cell)))).await?.concat();
    contacts.extend(app.lines.contacts(cell));
    Ok(contacts)
}

async fn contacts_of(app: &App, node: &Node, cell: ClusterId) -> Result<Vec<Contact>> {
    let path = format!("/v1/from-nodes/{}/lines/{cell}", node.id);
    let response =
        timeout(NODE_TIMEOUT, read_json(app.raft.trust(), node.id, &node.api_addr, &path, [])).await;
    response.unwrap_or_else(|late| Err(late.into())).map_err(|error| {
        let detail =
            format!("node `{}` of the top has not reported which machines it hears: {error}", node.name);
        Failure::new(Code::Unavailable, detail).hint("no data was changed. Try again")
    })
}
