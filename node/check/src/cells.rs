//! The findings about the cells of a top. Their problems and warnings come from the list of problems.

use holm_api::Cell;
use holm_api::check::{Finding, Level, ProblemList};
use holm_api::text::count;

use crate::lists::listed;
use crate::observations::Observations;
use crate::problems::add_listed;

/// A cluster without cells has no such line.
pub fn all(observed: &Observations) -> Option<Finding> {
    summary(&observed.cells)
}

/// The whole check for a caller that is limited to `cells`.
pub fn only(cells: &[Cell], problems: &ProblemList) -> Vec<Finding> {
    let mut findings = Vec::from_iter(summary(cells));
    add_listed(&mut findings, problems);
    if findings.is_empty() {
        let message =
            "no connected cell has the labels that your access is limited to. `holm whoami` shows them";
        findings.push(Finding::unknown("cells", Level::Wrong, message));
    }
    findings
}

fn summary(cells: &[Cell]) -> Option<Finding> {
    let connected: Vec<_> = cells.iter().filter(|it| it.up).collect();
    let unknown: Vec<_> =
        connected.iter().filter(|it| it.problems.is_none()).map(|it| it.name.as_str()).collect();
    if !unknown.is_empty() {
        let advice = connected.iter().find_map(|it| it.upgrade_advice.as_deref());
        let advice = advice.unwrap_or("Upgrade the top and its cells").trim_end_matches('.');
        let message = format!("the problems in {} are unknown. {advice}", listed(&unknown));
        return Some(Finding::unknown("cells", Level::Note, message));
    }
    let message = format!("{} connected", count(connected.len(), "cell"));
    (!connected.is_empty()).then(|| Finding::new("cells", Level::Ok, message))
}
