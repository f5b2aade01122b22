//! The list of problems in the forms that leave this node. Pure.

use std::collections::BTreeMap;

use holm_api::check::{HealthProblem, NextAction, PROBLEMS_PER_KIND_MAX, ProblemList, Severity};
use holm_model::alert::{AlertKind, Subject};
use holm_model::alerts::Readings;
use holm_model::cell::CellProblems;
use holm_model::problems::{self, Problem};
use holm_model::{State, Timestamp};
use holm_wording::{Topic, Worded};

pub fn list(state: &State, readings: &Readings) -> ProblemList {
    let (mut list, mut counts) = (ProblemList::default(), BTreeMap::new());
    for problem in problems::all(state, readings) {
        let count = counts.entry(problem.kind).or_insert(0);
        *count += 1;
        if *count <= PROBLEMS_PER_KIND_MAX {
            list.problems.push(shown(&problem));
        } else {
            list.omitted += 1;
        }
    }
    list
}

/// The report of a cell to its top.
pub fn for_top(state: &State, now: Timestamp) -> CellProblems {
    let mut all = problems::all(state, &Readings { now, ..Readings::default() });
    all.retain(|it| it.severity != Severity::Note);
    let failing = all.iter().filter(|it| it.severity.fails_check()).count();
    let down = state.nodes.values().filter(|node| !node.up);
    CellProblems {
        failing: failing as u32,
        warnings: (all.len() - failing) as u32,
        headlines: all.iter().take(CellProblems::HEADLINES_MAX).map(|it| topic(it).headline()).collect(),
        nodes_down: down.take(CellProblems::NODES_DOWN_MAX).map(|node| node.name.clone()).collect(),
    }
}

/// The kind and the id of a subject in REST.
pub fn identify(subject: Subject) -> (&'static str, String) {
    match subject {
        Subject::Node(node) => ("node", node.to_string()),
        Subject::Cell(cell) => ("cell", cell.to_string()),
        Subject::Repository(id) => ("backup-repository", id.to_string()),
        Subject::Vm(vm) => ("vm", vm.to_string()),
        Subject::Cluster => ("cluster", String::new()),
    }
}

fn topic(it: &Problem) -> Topic<'_> {
    Topic { kind: it.kind, subject: it.subject, name: &it.name, project: it.project.as_deref() }
}

fn shown(it: &Problem) -> HealthProblem {
    let (subject_kind, subject_id) = identify(it.subject);
    let page: &[&str] = match it.subject {
        _ if it.kind == AlertKind::RolloutFailed => &["cells", "rollouts"],
        Subject::Node(_) => &["nodes", &it.name],
        Subject::Vm(_) => &["vms", &subject_id],
        Subject::Cell(_) => &["cells"],
        Subject::Repository(_) => &["backups"],
        Subject::Cluster if it.kind == AlertKind::AlertsFailing => &["alerts"],
        Subject::Cluster => &["nodes"],
    };
    HealthProblem {
        action: NextAction {
            command: topic(it).command(),
            page: page.iter().map(|part| (*part).to_owned()).collect(),
            ..NextAction::default()
        },
        kind: it.kind.as_str().to_owned(),
        severity: it.severity,
        check: it.kind.check().to_owned(),
        subject_kind: subject_kind.to_owned(),
        subject_id,
        name: it.name.clone(),
        project: it.project.clone(),
        headline: topic(it).headline(),
        message: it.message.worded(),
    }
}
