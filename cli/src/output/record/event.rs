//! The output for an event: a row of a list with its age, or a line of a stream with its time.

use holm_api::{Event, EventKind};

use super::{Record, field};
use crate::in_cell::verbatim;
use crate::output::table;
use crate::output::text::Now;

impl Record for Event {
    const COLUMNS: &'static [&'static str] = &["REVISION", "AGE", "KIND", "NAME", "WHAT", "MESSAGE"];

    fn name(&self) -> String {
        format!("{}/{}", self.kind, self.name)
    }

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.revision.to_string(),
            now.age(&self.at),
            self.kind.to_string(),
            self.name.clone(),
            self.what.clone(),
            verbatim(message(self)),
        ]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Revision", self.revision),
            field("At", format!("{} ({} ago)", self.at, now.age(&self.at))),
            field("Subject", self.name()),
            field("What", &self.what),
            field("Message", verbatim(message(self))),
            field("By", &self.actor),
        ])
    }
}

/// An event in the history of one VM.
#[derive(serde::Serialize)]
pub struct OfVm<'a>(pub &'a Event);

impl Record for OfVm<'_> {
    const COLUMNS: &'static [&'static str] = &["AT", "BY", "EVENT"];

    fn name(&self) -> String {
        self.0.name()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        let Event { at, actor, what, summary, message, .. } = self.0;
        let details = if message.is_empty() { String::new() } else { format!(": {message}") };
        // No token has a slash in its name.
        let is_holm = actor.starts_with("node/") || actor.starts_with("controller/");
        vec![
            to_the_second(at),
            if is_holm { "Holm" } else { actor }.to_owned(),
            verbatim(&format!("{}{details}", summary.as_ref().unwrap_or(what))),
        ]
    }

    fn detail(&self, now: Now) -> String {
        self.0.detail(now)
    }
}

pub(super) fn to_the_second(at: &holm_api::Timestamp) -> String {
    at.0.split_once('.').map_or_else(|| at.0.clone(), |(seconds, _)| format!("{seconds}Z"))
}

/// The kind `cluster` also stands for cells, backups and other records, so the other columns do not explain its events.
fn message(event: &Event) -> &str {
    let needs_summary = event.kind == EventKind::Cluster && event.message.is_empty();
    event.summary.as_deref().filter(|_| needs_summary).unwrap_or(&event.message)
}

/// One line of a stream, without aligned columns.
pub fn line(event: &Event) -> String {
    let Event { revision, at, kind, name, what, .. } = event;
    let message = message(event);
    let text = format!("{revision:>8}  {at}  {kind:<7}  {name:<16}  {what:<12}  {message}");
    format!("{}\n", verbatim(text.trim_end()))
}
