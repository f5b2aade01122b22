//! A substitute for Raft: one log that a majority has, the term, the node that was elected last, and the leader's
//! uncommitted entries. Replicas apply the entries themselves; the first resulting state at an index is kept, and all
//! other replicas must reach the same.

use std::collections::VecDeque;

use holm_model::{Entry, State};

use super::event::{Ms, NodeIndex, Origin};

/// An entry that the leader has appended but no majority has yet.
#[derive(Debug)]
pub struct UncommittedEntry {
    pub entry: Entry,
    pub origin: Option<Origin>,
}

/// The log and its leadership.
#[derive(Debug)]
pub struct Log {
    pub entries: Vec<Entry>,
    /// The process that waits for each entry.
    pub origins: Vec<Option<Origin>>,
    /// The state after each entry that any replica has applied; the first is the empty state.
    pub states: Vec<State>,
    pub term: u64,
    pub leader: Option<NodeIndex>,
    pub pending: VecDeque<UncommittedEntry>,
    /// Time since which there is no leader that reaches a majority.
    pub leaderless_since: Option<Ms>,
    /// How long followers wait before the next election.
    pub patience: Ms,
}

impl Log {
    /// An empty log without a leader.
    pub fn new() -> Self {
        Self {
            entries: Vec::new(),
            origins: Vec::new(),
            states: vec![State::default()],
            term: 0,
            leader: None,
            pending: VecDeque::new(),
            leaderless_since: Some(0),
            patience: 500,
        }
    }

    /// The index of the last committed entry.
    pub fn committed(&self) -> u64 {
        self.entries.len() as u64
    }

    /// The newest state that any replica has reached.
    pub fn newest(&self) -> &State {
        self.states.last().expect("the first state is always there")
    }
}
