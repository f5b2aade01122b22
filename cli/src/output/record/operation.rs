//! The output for an operation: its progress while it runs, and then its result.

use holm_api::{Operation, OperationState};

use super::{Record, field, optional, pairs, project};
use crate::output::table;
use crate::output::text::{self, Now};

/// Length of the id prefix in lists and messages.
const SHORT_ID: usize = 8;

impl Record for Operation {
    const COLUMNS: &'static [&'static str] = &["ID", "KIND", "TARGET", "NODE", "STATE", "AGE", "PROGRESS"];
    const SPARE: &'static [&'static str] = &["NODE", "AGE"];

    fn name(&self) -> String {
        self.id.to_string()
    }

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            short_id(self),
            self.kind.clone(),
            self.target.name.clone(),
            self.node.clone().unwrap_or_default(),
            self.state.as_str().to_owned(),
            now.age(&self.started_at),
            progress(self),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let time = |at| format!("{} ago ({at})", now.age(at));
        let has_lost_data = self.result.as_ref().is_some_and(|result| result.code == "data_lost");
        table::fields(&[
            field("Id", self.id),
            field("Kind", &self.kind),
            field("Description", &self.description),
            project(&self.project),
            field("Target", format!("{} {} ({})", self.target.kind, self.target.name, self.target.id)),
            field("State", self.state.as_str()),
            field("Progress", progress(self)),
            optional("Next step", self.next_step.as_ref()),
            optional("Result", self.result.as_ref().map(|result| &result.message)),
            optional("Lost data", has_lost_data.then(|| self.warnings.join("\n"))),
            optional("Cell", self.cell.as_ref()),
            optional("Node", self.node.as_ref()),
            field("Details", pairs(&self.details)),
            field("Started by", &self.actor),
            field("Started", time(&self.started_at)),
            optional("Finished", self.finished_at.as_ref().map(time)),
            field("Revision", self.revision),
        ])
    }

    fn footer(records: &[Self]) -> Vec<String> {
        let waiting = |operation: &Self| {
            Some(format!("Operation {} is waiting. {}", short_id(operation), operation.next_step.as_ref()?))
        };
        records.iter().filter_map(waiting).collect()
    }
}

/// The prefix of the id that commands accept.
pub fn short_id(operation: &Operation) -> String {
    shortened(operation.id)
}

pub(super) fn shortened(id: impl ToString) -> String {
    id.to_string()[..SHORT_ID].to_owned()
}

/// The step and the bytes, such as `receiving the disk, 0.5/2.0 GiB (25%)`. Empty for a finished operation.
pub fn progress(operation: &Operation) -> String {
    operation.progress.as_ref().map(progress_in_words).unwrap_or_default()
}

pub fn progress_in_words(progress: &holm_api::OperationProgress) -> String {
    let (step, done) = (&progress.message, progress.done_bytes);
    match progress.total_bytes.filter(|total| *total > 0) {
        Some(total) => {
            let percent = u128::from(done.min(total)) * 100 / u128::from(total);
            format!("{step}, {} ({percent}%)", text::share(done, total))
        }
        None if done > 0 => format!("{step}, {}", text::bytes(done)),
        None => step.clone(),
    }
}

/// The result of a command that does not wait for its operation.
pub fn accepted(operation: &Operation) -> String {
    let cell = operation.cell.as_ref().filter(|_| crate::output::cells::are_shown());
    let cell = cell.map(|cell| format!(" in cell {cell}")).unwrap_or_default();
    format!("{}{cell}: accepted as operation {}", operation.description, short_id(operation))
}

/// The state of an operation with its result, as sentences.
pub fn summary(operation: &Operation) -> String {
    let state = match operation.state {
        OperationState::Running => "is running",
        OperationState::Succeeded => "succeeded",
        OperationState::Failed => "failed",
        OperationState::Cancelled => "was cancelled",
    };
    let result = operation.result.as_ref().map(|result| format!(". {}", result.message)).unwrap_or_default();
    format!("operation {} {state}{result}", short_id(operation))
}
