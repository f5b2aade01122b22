//! The list of problems in the forms that leave this node. Pure.

use std::collections::BTreeMap;

use holm_api::check::{HealthProblem, NextAction, PROBLEMS_PER_KIND_MAX, ProblemList, Severity};
use holm_model::alert::{AlertKind, Subject};
use holm_model::alerts::Readings;
use holm_model::cell::CellProblems;
use holm_model::event::Since;
use holm_model::names::qualified_name;
use holm_model::problems::{self, Problem};
use holm_model::{State, Timestamp, fitness};
use holm_wording::{Topic, Worded};

/// How long a cell reports a failover. This exceeds the pause between two alerts about its warnings.
const FAILOVER_MS: u64 = 2 * 3_600_000;

pub fn list(all: Vec<Problem>) -> ProblemList {
    let (mut list, mut counts) = (ProblemList::default(), BTreeMap::new());
    for problem in all {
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
pub fn for_top(state: &State, readings: &Readings) -> CellProblems {
    let mut all = problems::all(state, readings);
    all.retain(|it| it.severity != Severity::Note && it.kind != AlertKind::VmFailedOver);
    // The kinds take turns, so that many problems of one kind do not take all headlines.
    let turns = all.chunk_by(|a, b| a.kind == b.kind).flat_map(|it| it.iter().enumerate());
    let mut lines: Vec<_> =
        turns.map(|(turn, it)| (!it.severity.fails_check(), turn, headline_for_top(state, it))).collect();
    lines.extend(
        recent_failovers(state, readings.now).into_iter().enumerate().map(|(turn, it)| (true, turn, it)),
    );
    lines.sort_by_key(|(is_warning, turn, _)| (*is_warning, *turn));
    let failing = all.iter().filter(|it| it.severity.fails_check()).count();
    let down = state.nodes.values().filter(|node| !node.up);
    CellProblems {
        failing: failing as u32,
        warnings: (lines.len() - failing) as u32,
        headlines: lines
            .into_iter()
            .take(CellProblems::HEADLINES_MAX)
            .map(|(.., headline)| headline)
            .collect(),
        nodes_down: down.take(CellProblems::NODES_DOWN_MAX).map(|node| node.name.clone()).collect(),
    }
}

/// The faults that stop a node's VMs have their cause.
fn headline_for_top(state: &State, problem: &Problem) -> String {
    let cause = match (problem.kind, problem.subject) {
        (AlertKind::WritesStalled, _) => return problem.message.worded(),
        (AlertKind::NodeUnusable, Subject::Node(id)) => state.nodes.get(&id).and_then(fitness::storage_fault),
        _ => None,
    };
    topic(problem).headline() + &cause.map(|it| format!(": {}", it.worded())).unwrap_or_default()
}

/// A failover ends before a top would raise its alert, so the cell reports it from its events.
fn recent_failovers(state: &State, now: Timestamp) -> Vec<String> {
    let Since::Events(events) = state.events.since(state.events.oldest()) else { return Vec::new() };
    let recent =
        events.iter().rev().filter(|it| it.what == "failing-over" && now.0.abs_diff(it.at.0) < FAILOVER_MS);
    recent
        .map(|it| {
            let name = it.project.as_ref().map_or_else(|| it.name.clone(), |of| qualified_name(of, &it.name));
            format!("VM {name} had a failover: {}", it.message.worded())
        })
        .collect()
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
        Subject::Cluster if it.kind.check() == "web" => &["sign-on"],
        Subject::Cluster if it.kind.check() == "audit" => &["audit"],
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
        details: it.details.iter().map(Worded::worded).collect(),
    }
}
