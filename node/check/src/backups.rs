//! Reports the problems and the warnings of backups. Only problems fail the check.

use holm_api::check::{Finding, Level};

use crate::observations::Observations;

pub fn all(observed: &Observations) -> Vec<Finding> {
    let problems = observed.backup_problems.iter().map(|text| Finding::new("backups", Level::Wrong, text));
    let warnings = observed.backup_warnings.iter().map(|text| Finding::new("backups", Level::Note, text));
    problems.chain(warnings).collect()
}
