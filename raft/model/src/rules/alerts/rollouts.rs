//! The problems of rollouts. On a top their subjects are cells, so that one region's failure does not hide that of another.

use std::collections::BTreeMap;

use super::verdict::{Readings, Verdict};
use crate::records::alert::{AlertKind, Subject};
use crate::records::node::Node;
use crate::rules::names::qualified_name;
use crate::rules::rollouts::open_rollout;
use crate::rules::wanted::{cells_ahead, failed_rollouts};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

pub type Causes = BTreeMap<Subject, Vec<Message>>;

/// Most rollouts or files in the message about one cell.
const CAUSES_MAX: usize = 3;
/// The shortest time for which the loss of a disk is reported.
const EVICTION_MS: u64 = 24 * 3_600_000;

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

pub fn disk_lost(state: &State, readings: &Readings, _: AlertKind, node: &Node) -> Verdict {
    let problem = state.fleet.sites.values().find_map(|site| {
        let (own, is_open) = (site.assignment.as_ref()?, open_rollout(state, site).is_some());
        let evicted = own
            .evicted
            .iter()
            .filter(|(_, (on, at))| *on == node.id && (is_open || readings.now.since_ms(*at) < EVICTION_MS));
        let vms: Vec<String> = evicted.map(|(vm, _)| qualified_name(&site.project, vm)).collect();
        (!vms.is_empty()).then(|| codes::problem_rollout_disk_lost(&node.name, &own.ticket.rollout, &vms))
    });
    problem.into()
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
