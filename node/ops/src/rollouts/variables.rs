//! The variables that a top stores for each cell and file. They are part of the latest rollout that counts in the cell.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::rollout::{RolloutVariables, StartRollout};
use holm_model::rollout::Rollout;
use holm_model::{ClusterId, State, wanted};

pub use super::orders::Variables;
use super::orders::{Orders, Stored};
use super::wording::named_cells;
use crate::sites::order::unpack;
use crate::{Project, Result};

/// The variables of each cell, under the first of the file's names with which the cell has had a rollout.
pub(super) fn of_cells(
    state: &State,
    project: &str,
    names: &[String],
    cells: &[ClusterId],
) -> Result<BTreeMap<ClusterId, Variables>> {
    let latest =
        |cell| names.iter().find_map(|name| wanted::with_variables(state, cell, (project, name.as_str())));
    stored_in(state, cells, &latest)
}

fn stored_in<'a>(
    state: &State,
    cells: &[ClusterId],
    rollout_of: &dyn Fn(ClusterId) -> Option<&'a Rollout>,
) -> Result<BTreeMap<ClusterId, Variables>> {
    let mut by_rollout = BTreeMap::<u32, Vec<ClusterId>>::new();
    for &cell in cells {
        if let Some(rollout) = rollout_of(cell) {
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
    let (files, known) = {
        let orders = Orders::new(new)?;
        (orders.names(), orders.variable_names()?)
    };
    let earlier = of_cells(state, project.name(), &files, cells)?;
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
        warnings.extend(cancellation_warning(state, project.name(), &files, cells, &earlier)?);
        new.variables = earlier;
    }
    Ok(warnings)
}

/// Names the cells whose latest rollout was cancelled, and had other variables than those in effect.
fn cancellation_warning(
    state: &State,
    project: &str,
    files: &[String],
    cells: &[ClusterId],
    in_effect: &BTreeMap<ClusterId, Variables>,
) -> Result<Option<String>> {
    let cancelled = |cell| {
        let latest =
            files.iter().find_map(|name| wanted::history(state, cell, (project, name.as_str())).next());
        latest.filter(|part| !part.0.is_undo && !wanted::counts(state, *part)).map(|(it, _)| it)
    };
    let unused = stored_in(state, cells, &cancelled)?;
    let differing = unused.iter().filter(|(cell, own)| !own.is_empty() && in_effect.get(*cell) != Some(*own));
    let mut names = Vec::from_iter(differing.map(|(cell, _)| state.cells.cells[cell].name.as_str()));
    names.sort_unstable();
    Ok((!names.is_empty()).then(|| {
        format!(
            "the variables of a cancelled rollout do not apply in {}. To use them, give --cells again",
            named_cells(&names)
        )
    }))
}
