//! The present state of a cell's site files, for its top.

use holm_model::cell::AsOf;
use holm_model::command::FleetChange;
use holm_model::site::{Site, Stage};
use holm_model::version::Feature;
use holm_model::{State, Timestamp};
use holm_node_cells::exchange::{SiteState, SiteStates, StatesQuery};

use super::decision::assignment;
use super::live;
use crate::Project;

/// Most local edits that are named for one file.
const EDITS_MAX: usize = 20;

/// The command that stores the top's open rollouts. None if it would change nothing.
pub fn holds(state: &State, query: &StatesQuery, now: Timestamp) -> Option<FleetChange> {
    let stored = &state.fleet.open_rollouts;
    let open = query.open_rollouts.clone().filter(|ids| !ids.is_empty() || stored.is_some());
    let is_needed = open != *stored || state.trash_awaiting_top(now).next().is_some();
    (is_needed && state.supports(Feature::TrashHolds)).then_some(FleetChange::SetOpenRollouts(open))
}

pub fn states(state: &State) -> SiteStates {
    SiteStates {
        as_of: AsOf { generation: state.generation(), revision: state.revision },
        began: state.generations.last().map(|it| it.began).unwrap_or_default(),
        sites: state.fleet.sites.values().map(|site| of(state, site)).collect(),
    }
}

fn of(state: &State, site: &Site) -> SiteState {
    let (own, application) = (assignment(site), &site.application);
    let live = live::records(state, &Project::default().of_record(&site.project), &site.name);
    let edits = holm_site_file::local_edits(&live, &site.owned.clone().into_iter().collect());
    let has_failed = application.is_from_top && application.progress.stage == Stage::Failed;
    SiteState {
        project: site.project.clone(),
        site: site.name.clone(),
        ticket: own.map(|it| it.ticket),
        progress: own.map(|it| it.progress.clone()).unwrap_or_default(),
        is_applied_locally: !application.is_from_top,
        // A recovery ends the application at the time of the new generation.
        is_interrupted: has_failed
            && state
                .generations
                .iter()
                .any(|it| application.ended_at == Some(it.at) && application.number <= it.kept),
        local_edit_count: edits.len(),
        local_edits: edits.into_iter().take(EDITS_MAX).collect(),
    }
}
