//! Checkers: pure functions over the recorded history, one rule a file. A verdict is valid, invalid or unknown, and
//! unknown never passes. Unit tests feed each checker a bad history that it must reject.

pub mod acknowledged;
pub mod capacity;
pub mod claims;
pub mod disk_contents;
pub mod disturbed;
pub mod epochs;
pub mod equal_copies;
pub mod events;
pub mod failover;
pub mod faults;
pub mod flushed_writes;
pub mod fresh;
pub mod green_is_safe;
pub mod kept_backups;
pub mod kept_markers;
pub mod leaders;
pub mod lifetimes;
pub mod linearizable;
mod linearization;
pub mod migrations;
pub mod no_leftovers;
pub mod no_vm_errors;
pub mod once;
pub mod power;
pub mod quota;
pub mod reads;
pub mod replicas;
pub mod runs_once;
pub mod self_repair;
pub mod serializable;
pub mod settled;
pub mod states;
#[cfg(test)]
mod testing;
pub mod top_knows;
pub mod unique;
pub mod vacuity;
pub mod works_or_alerts;

use serde::Serialize;

/// Greatest number of violations that a verdict names.
const NAMED: usize = 10;

/// The result of a checker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "verdict", content = "because", rename_all = "kebab-case")]
pub enum CheckResult {
    Valid,
    /// The rule was broken: each violation, with the operations that show it.
    Invalid(Vec<String>),
    /// The checker could not decide. Never a pass.
    Unknown(String),
}

/// The verdict of one checker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Verdict {
    pub checker: &'static str,
    #[serde(flatten)]
    pub finding: CheckResult,
    /// Number of operations, events or records that were judged.
    pub figures: String,
}

impl Verdict {
    /// Valid when there are no violations.
    pub fn of(checker: &'static str, violations: Vec<String>, figures: String) -> Self {
        let finding = match violations.len() {
            0 => CheckResult::Valid,
            count => {
                let mut named: Vec<_> = violations.into_iter().take(NAMED).collect();
                if count > NAMED {
                    named.push(format!("and {} more", count - NAMED));
                }
                CheckResult::Invalid(named)
            }
        };
        Self { checker, finding, figures }
    }

    /// A verdict for a rule that could not be judged.
    pub fn unknown(checker: &'static str, why: impl Into<String>) -> Self {
        Self { checker, finding: CheckResult::Unknown(why.into()), figures: String::new() }
    }

    pub fn is_valid(&self) -> bool {
        self.finding == CheckResult::Valid
    }
}
