//! The machines of a cell, from its roster and their own lines.

use holm_api::Code;
use holm_api::cell_node::{CellNode, NodeContact};
use holm_model::State;
use holm_model::cell::Cell;
use holm_model::line::{RegisteredNode, Roster};
use holm_model::lines::{FaultKind, Line};
use holm_model::version::Feature;
use holm_wording::Worded;

use crate::{Failure, Result, require_feature};

const BESIDE_ORIGINAL: &str =
    "The cell reports this node as up. If that lasts, this machine is a copy: have it switched off";
const STARTING: &str =
    "Its daemon has not reported a fault, and may still be starting. Check again in a minute";

pub fn roster<'a>(state: &State, cell: &'a Cell) -> Result<&'a Roster> {
    require_feature(state, Feature::Lines, "this")?;
    cell.roster().ok_or_else(|| {
        let (name, version) = (&cell.name, Feature::Lines.version());
        let detail = format!(
            "cell `{name}` has not registered its nodes, which needs its link and cluster version {version}"
        );
        Failure::new(Code::WrongState, detail)
            .hint(format!("upgrade its nodes, and run `holm --in-cell {name} cluster upgrade`"))
    })
}

pub fn list(state: &State, cell: &Cell, lines: &[Line]) -> Result<Vec<CellNode>> {
    let without_line = roster(state, cell)?
        .nodes
        .iter()
        .filter(|node| lines.iter().all(|it| it.node != node.id || is_beside_original(cell, it)));
    let mut all = Vec::from_iter(without_line.map(|node| of_roster(cell, node)));
    all.extend(lines.iter().map(|line| of_line(state, cell, line)));
    all.sort_by_key(|node| node.id);
    Ok(all)
}

/// Whether the cell reports a node as up, although this machine refuses to start as that node.
pub fn is_beside_original(cell: &Cell, line: &Line) -> bool {
    let is_up = |roster: &Roster| cell.up && roster.nodes.iter().any(|it| it.id == line.node && it.up);
    line.statement.faults.iter().any(|it| matches!(it.kind, FaultKind::OtherHardware | FaultKind::Copy))
        && cell.roster().is_some_and(is_up)
}

pub fn of_line(state: &State, cell: &Cell, line: &Line) -> CellNode {
    let (affected_vms, advice) = match line.advice(cell) {
        _ if is_beside_original(cell, line) => (Vec::new(), Some(BESIDE_ORIGINAL.to_owned())),
        Some(advice) => (line.affected_vms(state, cell), Some(advice.worded())),
        None => (Vec::new(), line.statement.vms.is_none().then(|| STARTING.to_owned())),
    };
    CellNode {
        id: line.node.0,
        name: line.name.clone(),
        contact: NodeContact::Line,
        line: Some(line.id.0),
        faults: line.statement.faults.clone(),
        affected_vms,
        advice,
    }
}

fn of_roster(cell: &Cell, node: &RegisteredNode) -> CellNode {
    let is_up = cell.up && node.up;
    CellNode {
        id: node.id.0,
        name: node.name.clone(),
        contact: if is_up { NodeContact::Link } else { NodeContact::None },
        line: None,
        faults: Vec::new(),
        affected_vms: Vec::new(),
        advice: (!is_up)
            .then(|| "The top does not hear this machine. Have its power and its network checked".to_owned()),
    }
}
