//! Describes which records of a stream a node has.

use serde::{Deserialize, Serialize};

use super::store::Progress;
use super::stream::{Position, Stream};

/// Most spans of one holding. Everything before them is reported as one gap.
const SPANS_MAX: usize = 16;

/// The part of a stream that one node has.
#[derive(Debug, Serialize, Deserialize)]
pub struct Holding {
    pub stream: Stream,
    /// Newest first.
    pub(super) spans: Vec<Span>,
    pub(super) last: Position,
    pub(super) offered: Position,
    pub(super) failure: Option<String>,
}

/// Records with consecutive numbers.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Span {
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) since: String,
    pub(super) until: String,
}

impl Holding {
    pub(super) fn new(stream: Stream, Progress { last, offered, failure }: Progress) -> Self {
        Self { stream, spans: Vec::new(), last, offered, failure }
    }

    /// Notes the record that precedes those noted so far.
    pub(super) fn add_earlier(&mut self, number: u64, at: &str) {
        if let Some(span) = self.spans.last_mut().filter(|span| span.first.checked_sub(1) == Some(number)) {
            span.first = number;
            at.clone_into(&mut span.since);
        } else if self.spans.len() < SPANS_MAX {
            self.spans.push(Span { first: number, last: number, since: at.to_owned(), until: at.to_owned() });
        }
    }
}
