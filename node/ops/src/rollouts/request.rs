//! Validates the request for a rollout, and turns it into a command.

use std::collections::BTreeSet;

use holm_api::Code;
use holm_api::rollout::{self as api, StartRollout};
use holm_model::command::{FleetChange, NewRollout};
use holm_model::rollout::Follow;
use holm_model::scheduling::Requirement;
use holm_model::version::Feature;
use holm_model::{ClusterId, State, wanted};
use holm_node_cells::exchange::SiteOrder;
use uuid::Uuid;

use super::approvals::Approvals;
use super::orders::{Orders, Stored};
use super::wording::named_cells;
use super::{pushes, variables};
use crate::sites::order::pack;
use crate::sites::{check_new_variables, file_failure};
use crate::{Failure, Project, Result};

/// A request whose file can be read with the variables of each cell.
pub struct Checked {
    pub site: String,
    renamed_from: Option<String>,
    stored: Stored,
    /// With the wave of each.
    pub cells: Vec<(ClusterId, u32, SiteOrder)>,
    pub warnings: Vec<String>,
}

/// The orders are complete only with `keeps_orders`.
pub fn check(state: &State, project: &Project, body: &StartRollout, keeps_orders: bool) -> Result<Checked> {
    check_new_variables(&body.source.variables)?;
    let (mut stored, cells) = Stored::new(state, project, body)?;
    let mut warnings = variables::inherit(state, project, body, &cells, &mut stored)?;
    let sizes = api::wave_sizes(&body.waves, cells.len()).map_err(|why| Failure::invalid("waves", why))?;
    let waves = sizes.into_iter().zip(1..).flat_map(|(size, wave)| std::iter::repeat_n(wave, size));
    let (orders, mut names, mut all) = (Orders::new(&stored)?, Vec::new(), Vec::new());
    for (cell, wave) in cells.into_iter().zip(waves) {
        let name = &state.cells.cells[&cell].name;
        let about = |failure: Failure| Failure {
            detail: format!("for cell {name}, {}", failure.detail),
            field: None,
            ..failure
        };
        if !stored.is_inherited {
            stored.variables.get(&cell).map_or(Ok(()), check_new_variables).map_err(about)?;
        }
        let (site, mut order) = orders.of(state, project, cell, name).map_err(about)?;
        if let Some(error) = site.ambiguity {
            return Err(about(file_failure(error)));
        }
        if !keeps_orders {
            order.request = Default::default();
        }
        names.push(site.name);
        all.push((cell, wave, order));
    }
    names.dedup();
    let [site] = &names[..] else {
        return Err(Failure::new(
            Code::InvalidField,
            "the `name` of the file must be the same for all cells",
        ));
    };
    let site = site.clone();
    let renamed_from = orders.renamed_from().filter(|name| *name != site);
    drop(orders);
    stored.is_confined = project.has_cell_limit();
    stored.images = all
        .iter()
        .flat_map(|(.., order)| &order.images)
        .map(|it| (it.name.clone(), it.sha256.clone()))
        .collect();
    warnings.extend(stored.images.keys().filter_map(|name| unheld_image(state, project, name)));
    let (file, mut approvals, mut ahead) =
        ((project.name(), site.as_str()), Approvals::default(), Vec::new());
    for (cell, _, order) in all.iter_mut().filter(|_| keeps_orders) {
        approvals.add_missed(state, *cell, file, u32::MAX, order)?;
        if wanted::lost_rollout(state, *cell, file).is_some() {
            ahead.push(state.cells.cells[&*cell].name.as_str());
        }
    }
    if !ahead.is_empty() {
        warnings.push(format!(
            "the top has lost a later rollout of this file in {}. Check that the plan keeps its changes",
            named_cells(&ahead)
        ));
    }
    if !state.supports(Feature::WantedStates) && !body.follow {
        warnings.push(
            "the top's upgrade is not finished, so it repeats no readiness check after a soak, and does not notice a \
             restored cell. Run `holm cluster upgrade` first"
                .to_owned(),
        );
    }
    Ok(Checked { site, renamed_from, stored, cells: all, warnings })
}

/// A restored top has the records of its images, but not their files. Cells that already have the image do not need them.
pub(super) fn unheld_image(state: &State, project: &Project, name: &str) -> Option<String> {
    let holders = &state.find_usable_image(project.name(), name)?.holders;
    (!holders.iter().any(|node| state.nodes.get(node).is_some_and(|it| it.up))).then(|| {
        format!(
            "no running node of the top has the file of image {name}, so cells that lack it will fail. Import the same file again \
             with `holm image import FILE --name {name}`"
        )
    })
}

impl Checked {
    /// Only `follow` raises the cluster version.
    pub fn command(&self, state: &State, body: &StartRollout, id: Uuid) -> Result<FleetChange> {
        let waves = self
            .cells
            .chunk_by(|a, b| a.1 == b.1)
            .map(|wave| wave.iter().map(|(cell, ..)| *cell).collect())
            .collect();
        let is_current = body.follow || state.supports(Feature::WantedStates);
        Ok(FleetChange::StartRollout(NewRollout {
            id: is_current.then_some(id),
            renamed_from: self.renamed_from.clone().filter(|_| is_current),
            follow: body.follow.then(|| self.follow(state, body)).transpose()?,
            ..NewRollout::new(self.site.clone(), pack(&self.stored)?, waves, u64::from(body.soak_s) * 1_000)
        }))
    }

    fn follow(&self, state: &State, body: &StartRollout) -> Result<Follow> {
        let mut excluded = BTreeSet::from_iter(pushes::select(state, &[], &body.selector)?);
        for (cell, ..) in &self.cells {
            excluded.remove(cell);
        }
        let selector = body.selector.iter().map(|it| Requirement {
            key: it.key.clone(),
            operator: it.operator,
            values: it.values.clone(),
        });
        Ok(Follow { selector: selector.collect(), excluded })
    }
}
