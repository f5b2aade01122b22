//! The machines of a cell, from its roster and their own lines.

use holm_api::Code;
use holm_api::cell_node::{CellNode, NodeContact};
use holm_model::State;
use holm_model::cell::Cell;
use holm_model::line::{RegisteredNode, Roster};
use holm_model::lines::Line;
use holm_model::version::Feature;
use holm_wording::Worded;

use crate::{Failure, Result, require_feature};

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
    let without_line =
        roster(state, cell)?.nodes.iter().filter(|node| lines.iter().all(|it| it.node != node.id));
    let mut all = Vec::from_iter(without_line.map(|node| of_roster(cell, node)));
    all.extend(lines.iter().map(|line| of_line(state, cell, line)));
    all.sort_by_key(|node| node.id);
    Ok(all)
}

pub fn of_line(state: &State, cell: &Cell, line: &Line) -> CellNode {
    let advice = line.advice(cell).map(|it| it.worded());
    CellNode {
        id: line.node.0,
        name: line.name.clone(),
        contact: NodeContact::Line,
        line: Some(line.id.0),
        faults: line.statement.faults.clone(),
        affected_vms: if advice.is_some() { line.affected_vms(state, cell) } else { Vec::new() },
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
