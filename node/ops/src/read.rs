//! Gets the state for a read. Reads are linearizable, unless the client accepts this node's own copy.

use std::sync::Arc;
use std::time::Duration;

use holm_api::Consistency;
use holm_model::State;
use holm_raft::{Handle, Published};

use super::failure::Result;

/// How long a linearizable read waits for the leader and for this node to catch up.
pub const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// The state from which a read is answered.
pub struct Snapshot {
    published: Arc<Published>,
    pub stale: bool,
}

impl Snapshot {
    /// Takes a state that holds every write acknowledged before this call, unless `consistency` is stale.
    ///
    /// # Errors
    /// `unavailable` when there is no leader to ask.
    pub async fn take(raft: &Handle, consistency: Consistency) -> Result<Self> {
        match consistency {
            Consistency::Linearizable => Ok(Self { published: raft.read(READ_TIMEOUT).await?, stale: false }),
            Consistency::Stale => Ok(Self { published: raft.state(), stale: true }),
        }
    }

    /// This node's own copy, for an answer that needs no quorum.
    pub fn of(published: Arc<Published>) -> Self {
        Self { published, stale: false }
    }

    /// The state with its log index.
    pub fn published(&self) -> Arc<Published> {
        Arc::clone(&self.published)
    }

    pub fn state(&self) -> &State {
        &self.published.state
    }
}
