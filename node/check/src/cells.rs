//! The findings about the cells of a top. Problems that fail a cell's own check come from the list of problems.

use holm_api::Cell;
use holm_api::check::{Finding, Level};
use holm_api::text::count;
use holm_model::alert::AlertKind;

use crate::lists::{each_or_ok, listed};
use crate::observations::Observations;

/// A cluster without cells has no such line.
pub fn all(observed: &Observations) -> Vec<Finding> {
    let cells = &observed.cells;
    if cells.is_empty() {
        return Vec::new();
    }
    let away = cells.iter().filter(|cell| !cell.up).map(|cell| {
        let (name, since) = (&cell.name, observed.now.age(&cell.up_changed_at));
        let message = format!(
            "{name} has been disconnected for {since}. Its VMs keep running, and it reconnects \
             automatically. If the top has a new address, or either cluster was restored, run \
             `holm cell reconnect ADDRESS` in the cell. If it is permanently lost, run `holm cell remove {name}`"
        );
        Finding::new("cells", Level::Wrong, message).about(AlertKind::CellDown, name)
    });
    let mut findings: Vec<_> = away.collect();
    if let Some((names, _)) = connected(cells, |it| it.problems.is_none()) {
        let message = format!("the problems in {names} are unknown. Upgrade the top and its cells");
        findings.push(Finding::unknown("cells", Level::Note, message));
    }
    // Without the cell's problems, a failure cannot be distinguished from maintenance.
    for cell in cells.iter().filter(|it| it.up && it.problems.is_none() && it.nodes_up < it.nodes) {
        let (name, up, nodes) = (&cell.name, cell.nodes_up, cell.nodes);
        let message =
            format!("cell {name} has only {up} of {nodes} nodes up. Run `holm --in-cell {name} node list`");
        findings.push(Finding::new("cells", Level::Wrong, message).about(AlertKind::CellUnhealthy, name));
    }
    if let Some((names, first)) =
        connected(cells, |it| it.problems.as_ref().is_some_and(|it| it.warnings > 0))
    {
        let message = format!("there are warnings in {names}. Run `holm --in-cell {first} check`");
        findings.push(Finding::new("cells", Level::Note, message));
    }
    each_or_ok("cells", findings, format!("{} connected", count(cells.len(), "cell")))
}

/// The names of the connected cells that match, and the first of these names.
fn connected(cells: &[Cell], matches: fn(&Cell) -> bool) -> Option<(String, &str)> {
    let names: Vec<_> = cells.iter().filter(|it| it.up && matches(it)).map(|it| it.name.as_str()).collect();
    names.first().map(|first| (listed(&names), *first))
}
