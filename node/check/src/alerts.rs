//! Finds alert targets that do not receive their alerts.

use holm_api::check::{Finding, Level};
use holm_model::alert::AlertKind;

use crate::observations::Observations;

pub fn failing_targets(observed: &Observations) -> Vec<Finding> {
    let findings = observed.alert_targets.iter().filter_map(|target| {
        let (name, problem) = (&target.name, target.problem.as_ref()?);
        let message =
            format!("alert target {name} is failing: {problem}. Run `holm alert target show {name}`");
        Some(Finding::new("alerts", Level::Wrong, message).summing_up(AlertKind::AlertsFailing))
    });
    findings.collect()
}
