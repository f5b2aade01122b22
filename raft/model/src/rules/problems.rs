//! The one list of problems, for the check, the metrics, the web page and a cell's report to its top.

use crate::records::alert::{AlertKind, Subject};
use crate::records::problem_kind::Severity;
use crate::rules::alerts::{Readings, Verdict, details, name_of, verdicts};
use crate::rules::disk_faults::missing_disks;
use crate::state::replicated::State;
use crate::values::message::Message;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub kind: AlertKind,
    pub severity: Severity,
    pub subject: Subject,
    pub name: String,
    /// The project of a VM.
    pub project: Option<String>,
    /// The cause and the next step.
    pub message: Message,
    /// Each cause, if the problem can have several.
    pub details: Vec<Message>,
}

/// All problems, the worst first.
pub fn all(state: &State, readings: &Readings) -> Vec<Problem> {
    let listed = verdicts(state, readings).into_iter().filter_map(|((kind, subject), verdict)| {
        let (severity, message) = match verdict {
            Verdict::Problem(message) => (kind.severity(), message),
            Verdict::Expected(message) => (Severity::Note, message),
            // An alert stays visible until its end is certain.
            Verdict::Undecided => {
                (Severity::Warning, state.alerts.firing.get(&(kind, subject))?.message.clone())
            }
            Verdict::Clear => return None,
        };
        let (name, project) = name_of(state, subject)?;
        let details = match subject {
            Subject::Node(node) => details(state, readings, kind, state.nodes.get(&node)?),
            Subject::Vm(vm) if kind == AlertKind::DiskMissing => {
                state.vms.get(&vm).map(|vm| missing_disks(state, vm)).unwrap_or_default()
            }
            _ => Vec::new(),
        };
        Some(Problem { kind, severity, subject, name, project, message, details })
    });
    let mut problems: Vec<_> = listed.collect();
    problems.sort_by_key(|problem| problem.severity);
    problems
}
