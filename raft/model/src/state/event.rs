//! Events in their order, for watchers. The state keeps the last [`RING`]; a request for older ones
//! gets [`Since::Compacted`].

use imbl::Vector;
use serde::{Deserialize, Serialize};

use crate::values::id::{ClusterId, Revision, Timestamp};
use crate::values::message::Message;
use crate::values::reply::Kind;
use crate::values::shared::Shared;

/// Number of events that the state keeps.
pub const RING: usize = 4096;

/// One event, identified by (revision, n).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub revision: Revision,
    /// Position among the events of this revision, from 0.
    pub n: u32,
    pub at: Timestamp,
    pub kind: Kind,
    /// Id of the record that the event is about.
    pub id: String,
    /// Name of that record at the time.
    pub name: String,
    /// Past participle: `created`, `placed`, `active`, `deleted` …
    pub what: String,
    /// Details of the event. May be empty.
    pub message: Message,
    pub actor: String,
    /// The project of that record, which sees the event even after the record was deleted. None for a record of the whole
    /// cluster, and in events of clusters before version 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// On a top, the cell of the VM. Callers that are limited to it see the event even after the VM was deleted. From version 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<ClusterId>,
}

/// The latest events, at most [`RING`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ring {
    /// Shared, since each new event copies the pointers of some sixty before it.
    events: Vector<Shared<Event>>,
    /// Highest revision of which an event was dropped; 0 before that.
    compacted: Revision,
}

/// The answer to "what happened after revision R".
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Since {
    /// All events with a greater revision, in order.
    Events(Vec<Shared<Event>>),
    /// Some of the events are gone; `oldest` is the lowest revision that can be asked for.
    Compacted { oldest: Revision },
}

impl Ring {
    pub(crate) fn push(&mut self, event: impl Into<Shared<Event>>) {
        self.events.push_back(event.into());
        while self.events.len() > RING {
            if let Some(dropped) = self.events.pop_front() {
                self.compacted = dropped.revision;
            }
        }
    }

    /// Events after `since`.
    pub fn since(&self, since: Revision) -> Since {
        if since < self.compacted {
            return Since::Compacted { oldest: self.compacted };
        }
        let at = self.events.partition_point(|e| e.revision <= since);
        Since::Events((at..self.events.len()).map(|at| self.events[at].clone()).collect())
    }

    /// The retained events of one revision.
    pub fn of(&self, revision: Revision) -> impl Iterator<Item = &Event> {
        let first = self.events.partition_point(|event| event.revision < revision);
        let rest = (first..self.events.len()).map(|at| &*self.events[at]);
        rest.take_while(move |event| event.revision == revision)
    }

    /// The latest event.
    pub fn last(&self) -> Option<&Event> {
        self.events.back().map(|event| &**event)
    }

    /// The lowest revision that [`Ring::since`] can answer for.
    pub fn oldest(&self) -> Revision {
        self.compacted
    }
}

trait PartitionPoint {
    fn partition_point(&self, before: impl Fn(&Event) -> bool) -> usize;
}

impl PartitionPoint for Vector<Shared<Event>> {
    fn partition_point(&self, before: impl Fn(&Event) -> bool) -> usize {
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = (low + high) / 2;
            if before(&self[middle]) { low = middle + 1 } else { high = middle }
        }
        low
    }
}
