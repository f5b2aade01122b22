//! The latest results of `GET /v1/check`, which its callers share.

use std::time::{Duration, Instant};

use holm_api::Checkpoint;
use holm_api::check::CheckReport;
use holm_model::NodeId;

#[derive(Default)]
pub struct Checks {
    pub report: Cached<CheckReport>,
    pub comparison: Cached<Comparison>,
}

/// The hashes of the states of several nodes.
#[derive(Clone)]
pub struct Comparison {
    /// The nodes whose hashes were requested.
    pub nodes: Vec<NodeId>,
    pub checkpoints: Vec<Checkpoint>,
}

impl Comparison {
    /// Whether every node has provided its hash.
    pub fn is_complete(&self) -> bool {
        self.checkpoints.len() == self.nodes.len()
    }

    pub fn is_at_one_index(&self) -> bool {
        self.checkpoints.windows(2).all(|pair| pair[0].log_index == pair[1].log_index)
    }
}

/// A value that expires.
pub struct Cached<T>(Option<(T, Instant)>);

impl<T> Default for Cached<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T> Cached<T> {
    pub fn get(&self) -> Option<&T> {
        self.0.as_ref().filter(|(_, until)| Instant::now() < *until).map(|(value, _)| value)
    }

    pub fn set(&mut self, value: T, lifetime: Duration) {
        self.0 = Some((value, Instant::now() + lifetime));
    }
}
