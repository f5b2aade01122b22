//! Joins the cluster's list of problems with the findings from its records, which are all that an older daemon offers.
//!
//! Every problem appears, and decides the level of the findings that describe it. Any other finding stays as it is.

use holm_api::check::{Finding, Level};
use holm_api::check::{HealthProblem, ProblemList, Severity};
use holm_api::text::{count, name_among_all};

pub fn with_problems(mut findings: Vec<Finding>, list: Option<&ProblemList>) -> Vec<Finding> {
    for problem in list.iter().flat_map(|list| &list.problems) {
        add(&mut findings, problem);
    }
    if let Some(list) = list.filter(|list| list.omitted > 0) {
        let more = count(list.omitted as usize, "more problem");
        findings.push(Finding::new("problems", Level::Note, format!("not listed: {more} of the same kinds")));
    }
    findings.iter_mut().for_each(|finding| finding.about.clear());
    findings
}

fn add(findings: &mut Vec<Finding>, problem: &HealthProblem) {
    let name =
        problem.project.as_ref().map_or_else(|| problem.name.clone(), |it| name_among_all(it, &problem.name));
    let is_about = |it: &Finding, name: Option<&String>| {
        it.about.iter().any(|(kind, subject)| kind.as_str() == problem.kind && subject.as_ref() == name)
    };
    let describes =
        |it: &Finding| it.problem.is_none() && (it.message == problem.message || is_about(it, Some(&name)));
    let level = if problem.severity.fails_check() { Level::Wrong } else { Level::Note };
    if !findings.iter().any(describes) {
        let place =
            findings.iter().rposition(|it| it.check == problem.check).map_or(findings.len(), |at| at + 1);
        findings.insert(place, Finding::new(&problem.check, level, &problem.message));
    }
    for finding in findings.iter_mut().filter(|it| describes(it)) {
        // A warning can be an alert whose end is not certain, so only planned work excuses a fault.
        if problem.severity != Severity::Warning {
            finding.level = level;
        }
        (finding.unknown, finding.problem) = (problem.severity == Severity::Unknown, Some(problem.clone()));
    }
    findings.retain(|it| {
        let is_replaced = level == Level::Wrong && it.problem.is_none() && is_about(it, None);
        !(is_replaced || it.level == Level::Ok && it.check == problem.check)
    });
}
