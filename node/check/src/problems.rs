//! Shows the cluster's list of problems. No rule of this crate derives one of them again.

use holm_api::check::{AlertKind, Finding, HealthProblem, Level, ProblemList, Severity, statement};
use holm_api::text::count;

use crate::observations::Observations;

/// The checks that are `ok` only if the list has no problem for them.
const LISTED_CHECKS: &[&str] = &["conditions", "failover", "copies", "vms", "cells"];

pub fn of_kind(observed: &Observations, kind: AlertKind) -> impl Iterator<Item = &HealthProblem> {
    observed.problems.iter().flat_map(|list| &list.problems).filter(move |it| it.kind == kind.as_str())
}

/// Lets a failed probe show the problem that it confirms, so that one fault is one line.
pub fn confirming(probe: Finding, problem: Option<&HealthProblem>) -> Finding {
    match problem {
        // A warning can be an alert whose end is not certain, so only planned work excuses a failed probe.
        Some(it) if it.severity == Severity::Warning => Finding {
            problem: Some(it.clone()),
            message: statement(&it.kind, &it.headline, &probe.message),
            ..probe
        },
        Some(it) => shown(it, &probe.message),
        None => probe,
    }
}

/// Adds each problem that no probe shows.
pub fn add(findings: &mut Vec<Finding>, observed: &Observations) {
    let Some(list) = &observed.problems else {
        findings.retain(|it| it.level != Level::Ok || !LISTED_CHECKS.contains(&it.check.as_str()));
        if !observed.unread.iter().any(|(check, _)| *check == "problems") {
            let message = "this release of holmd cannot list its problems. Upgrade it, or use the `holm` of its release";
            findings.push(Finding::unknown("problems", Level::Wrong, message));
        }
        return;
    };
    add_listed(findings, list);
}

pub fn add_listed(findings: &mut Vec<Finding>, list: &ProblemList) {
    for problem in &list.problems {
        let mut confirmed = findings.iter().filter_map(|it| it.problem.as_ref());
        if confirmed.any(|it| it.kind == problem.kind && it.subject_id == problem.subject_id) {
            continue;
        }
        let mut problem = problem.clone();
        let details = std::mem::take(&mut problem.details);
        let messages = if details.is_empty() { vec![problem.message.clone()] } else { details };
        let place =
            findings.iter().rposition(|it| it.check == problem.check).map_or(findings.len(), |at| at + 1);
        findings.splice(place..place, messages.iter().map(|message| shown(&problem, message)));
        findings.retain(|it| it.level != Level::Ok || it.check != problem.check);
    }
    if list.omitted > 0 {
        let more = count(list.omitted as usize, "more problem");
        findings.push(Finding::new("problems", Level::Note, format!("not listed: {more} of the same kinds")));
    }
}

fn shown(problem: &HealthProblem, message: &str) -> Finding {
    let level = if problem.severity.fails_check() { Level::Wrong } else { Level::Note };
    Finding {
        unknown: problem.severity == Severity::Unknown,
        problem: Some(problem.clone()),
        ..Finding::new(&problem.check, level, statement(&problem.kind, &problem.headline, message))
    }
}
