//! The variables that a top stores for each cell and file. They are part of the cell's latest rollout that was not undone.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::rollout::{RolloutVariables, StartRollout};
use holm_model::{ClusterId, State, wanted};

pub use super::orders::Variables;
use super::orders::{Orders, Stored};
use super::wording::named_cells;
use crate::ops::sites::order::unpack;
use crate::ops::{Project, Result};

/// The variables of each cell, under the first of the file's names with which the cell has had a rollout.
pub(super) fn of_cells(
    state: &State,
    project: &str,
    names: &[String],
    cells: &[ClusterId],
) -> Result<BTreeMap<ClusterId, Variables>> {
    let mut by_rollout = BTreeMap::<u32, Vec<ClusterId>>::new();
    for &cell in cells {
        if let Some(rollout) =
            names.iter().find_map(|name| wanted::with_variables(state, cell, (project, name.as_str())))
        {
            by_rollout.entry(rollout.number).or_default().push(cell);
        }
    }
    let mut all = BTreeMap::new();
    for (number, cells) in by_rollout {
        let mut stored: Stored = unpack(&state.fleet.rollouts[&number].order)?;
        all.extend(cells.iter().filter_map(|cell| stored.variables.remove_entry(cell)));
    }
    Ok(all)
}

pub fn shown(state: &State, project: &Project, site: String) -> Result<RolloutVariables> {
    let cells: Vec<ClusterId> = project.cells(state).map(|cell| cell.id).collect();
    let all = of_cells(state, project.known(state)?, &[site], &cells)?;
    Ok(RolloutVariables {
        cells: all.into_iter().map(|(id, own)| (state.cells.cells[&id].name.clone(), own)).collect(),
    })
}

/// Gives a request without rows the stored variables. Returns warnings, which name no values because those can be secret.
pub(super) fn inherit(
    state: &State,
    project: &Project,
    body: &StartRollout,
    cells: &[ClusterId],
    new: &mut Stored,
) -> Result<Vec<String>> {
    let (earlier, known) = {
        let orders = Orders::new(new)?;
        (of_cells(state, project.name(), &orders.names(), cells)?, orders.variable_names()?)
    };
    new.is_inherited = body.cells.is_empty() && !body.reset;
    let mut effects = BTreeMap::<&str, (BTreeSet<&str>, BTreeSet<&str>)>::new();
    for (cell, variables) in &earlier {
        for name in variables.keys() {
            let effect = match new.is_inherited {
                true if !known.contains(name) => "have no effect, because the file does not use them",
                true if new.sets(name) => "are overridden for this rollout",
                true => "stay in effect, unless you add --reset",
                false if new.variables.get(cell).is_some_and(|row| row.contains_key(name)) => continue,
                false => "are dropped",
            };
            let (cells, names) = effects.entry(effect).or_default();
            cells.insert(state.cells.cells[cell].name.as_str());
            names.insert(name.as_str());
        }
    }
    let mut warnings = Vec::new();
    for (effect, (cells, names)) in effects {
        let (cells, names) = (named_cells(&Vec::from_iter(cells)), Vec::from_iter(names).join(", "));
        warnings.push(format!("these stored variables of {cells} {effect}: {names}"));
    }
    if new.is_inherited {
        new.variables = earlier;
    }
    Ok(warnings)
}
