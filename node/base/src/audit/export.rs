//! Audit records in the form in which they leave the cluster. `background/audit_export.rs` decides which are due.

pub mod journal;
pub mod syslog;

use holm_api::AuditRecord;
use holm_api::text::count;
use holm_model::State;
use holm_model::node::Node;
use serde::Serialize;
use uuid::Uuid;

use super::read::{describe_loss, parse};
use super::record::Record;
use super::stream::{Class, Position, Stream};
use crate::access::route_policy::RouteTable;

/// The name of the program in syslog and in the journal.
const IDENTIFIER: &str = "holm-audit";

/// The node that exports. It is the first to which all streams are copied.
pub fn sender(state: &State) -> Option<&Node> {
    state.access.audit_export.as_ref()?;
    state.nodes.values().filter(|node| node.up).min_by_key(|node| node.witness)
}

/// One record, as the REST API has it.
#[derive(Debug, Serialize)]
pub struct Message {
    #[serde(flatten)]
    record: AuditRecord,
    /// The cluster that exports it.
    cluster: String,
    /// The id of the top's record of the same request.
    #[serde(skip_serializing_if = "Option::is_none")]
    top_request: Option<Uuid>,
}

impl Message {
    /// A message from `actor` that is not in the log.
    pub fn direct(cluster: &str, node: &str, at: holm_api::Timestamp, actor: &str, summary: &str) -> Self {
        let mut message = Self::note(cluster, node, at.0, summary.to_owned(), 0);
        message.record.actor = Some(actor.to_owned());
        message
    }

    fn note(cluster: &str, node: &str, at: String, summary: String, left_out: u64) -> Self {
        let (from, request_id) = ("local".to_owned(), Uuid::now_v7().to_string());
        let record = Record { at, from, request_id, summary: Some(summary), left_out, ..Record::default() };
        Self::of(record, cluster, node, &RouteTable::default())
    }

    fn of(record: Record, cluster: &str, node: &str, routes: &RouteTable) -> Self {
        Self {
            top_request: record.top_request,
            record: record.shown(node, routes),
            cluster: cluster.to_owned(),
        }
    }

    /// The messages for the lines of a stream that follow `after`, and the last position. Missing records get a note.
    pub fn of_lines(
        lines: &str,
        (stream, mut after): (&Stream, Position),
        cluster: &str,
        routes: &RouteTable,
    ) -> (Vec<Self>, Position) {
        let (node, mut messages) = (stream.source.full_name(), Vec::new());
        let mut sent = after.number;
        for (position, line) in lines.lines().filter_map(|line| Some((Position::of(line)?, line))) {
            after = position;
            let Some(mut record) = parse(line, &stream.source) else { continue };
            if stream.class == Class::Losses {
                record.summary = describe_loss(&record, &stream.source);
                record.reason.get_or_insert_with(|| "its daemon did not stop cleanly".to_owned());
            }
            let missing = position.number.saturating_sub(sent + 1);
            if missing > 0 {
                let summary =
                    format!("The export lacks {} of this node", count(missing as usize, "earlier record"));
                messages.push(Self::note(cluster, &node, record.at.clone(), summary, missing));
            }
            sent = position.number;
            messages.push(Self::of(record, cluster, &node, routes));
        }
        (messages, after)
    }

    /// The severity in syslog: `warning` for a refusal or a loss, and otherwise `notice`.
    fn severity(&self) -> u8 {
        if self.record.reason.is_some() || self.record.left_out > 0 { 4 } else { 5 }
    }

    /// One line.
    fn json(&self) -> String {
        serde_json::to_string(self).expect("a record is plain data")
    }
}

impl Stream {
    /// Identifies the stream in the state's record of the export.
    pub fn key(&self) -> String {
        self.file()
    }
}

#[cfg(test)]
mod tests {
    use super::super::record::line;
    use super::super::stream::Source;
    use super::*;

    #[test]
    fn missing_records_are_announced() {
        let stream =
            Stream { source: Source { name: "n1".into(), ..Source::default() }, class: Class::Writes };
        let at = |number| Position { run: 1, number };
        let lines: String = [4, 7].map(|number| at(number).added_to(&line(&Record::default()))).concat();
        let (messages, last) = Message::of_lines(&lines, (&stream, at(3)), "shops", &RouteTable::default());
        let summaries: Vec<_> = messages.iter().map(|it| it.record.summary.as_deref()).collect();
        assert_eq!(summaries, [None, Some("The export lacks 2 earlier records of this node"), None]);
        assert_eq!(last, at(7));
        let (messages, _) =
            Message::of_lines(&lines, (&stream, Position::default()), "shops", &RouteTable::default());
        assert_eq!(messages[0].record.left_out, 3);
    }
}
