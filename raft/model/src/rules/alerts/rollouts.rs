//! The problems of rollouts. Their subjects are cells, so that one region's failure does not hide that of another.

use std::collections::BTreeMap;

use crate::records::alert::Subject;
use crate::rules::names::qualified_name;
use crate::rules::wanted::{cells_ahead, failed_rollouts};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

pub type Causes = BTreeMap<Subject, Vec<Message>>;

/// Most rollouts or files in the message about one cell.
const CAUSES_MAX: usize = 3;

pub fn failed(state: &State) -> Causes {
    // A rollout without an id is from an earlier release, and an upgrade must not raise old failures.
    let failed = failed_rollouts(state).filter(|(rollout, _)| rollout.identity.is_some());
    by_subject(failed.map(|(rollout, target)| {
        let subject = state.cells.find(&target.name).map_or(Subject::Cluster, |cell| Subject::Cell(cell.id));
        (subject, codes::problem_rollout_failed(&rollout.number, &target.name, &target.progress.message))
    }))
}

pub fn ahead(state: &State) -> Causes {
    by_subject(cells_ahead(state).map(|(cell, project, site)| {
        (Subject::Cell(cell.id), codes::problem_cell_ahead(&cell.name, &qualified_name(project, site)))
    }))
}

fn by_subject(found: impl Iterator<Item = (Subject, Message)>) -> Causes {
    let mut all = Causes::new();
    for (subject, cause) in found {
        let causes = all.entry(subject).or_default();
        if causes.len() < CAUSES_MAX {
            causes.push(cause);
        }
    }
    all
}
