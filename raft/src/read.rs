//! Linearizable reads: a state that contains everything acknowledged before the read began. One task on the leader runs
//! the quorum rounds behind them, one after another.

use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{LinearizableReadError, RaftError};
use openraft::raft::linearizable_read::LinearizerOption;
use tokio::time::{Instant, sleep, timeout_at};

use crate::core::{Core, deadline_after};
use crate::leadership::read_barrier::{Failure, Queue};
use crate::peers::Lane;
use crate::published::{Published, ReadError};

/// Pause before a read is tried again.
const PAUSE: Duration = Duration::from_millis(20);
/// Longest round, including the beginning of a leadership.
const ROUND: Duration = Duration::from_secs(3);

impl Core {
    /// See [`Handle::read`](crate::handle::Handle::read).
    pub(crate) async fn read(&self, timeout: Duration) -> Result<Arc<Published>, ReadError> {
        let deadline = deadline_after(timeout);
        let index = loop {
            let why = match timeout_at(deadline, self.read_index(deadline)).await {
                Ok(Ok(index)) => break index,
                Ok(Err(why)) => why,
                Err(_) => "a quorum did not confirm the state in time".to_owned(),
            };
            if Instant::now() + PAUSE >= deadline || self.is_leaving() {
                let removed = self.removed();
                return Err(ReadError {
                    removed: removed.is_some(),
                    why: removed.map_or(why, |removed| removed.to_string()),
                    lags: false,
                });
            }
            sleep(PAUSE).await;
        };
        let why = || format!("this node did not apply log index {index} in time");
        let applied = self.wait_applied(index, deadline).await;
        applied.ok_or_else(|| ReadError { why: why(), lags: true, removed: false })
    }

    async fn read_index(&self, deadline: Instant) -> Result<u64, String> {
        if self.is_leader() {
            match self.read_barrier.read_index().await {
                Err(Failure::NotLeader) => {}
                result => return result.map_err(|error| error.to_string()),
            }
        }
        let leader = self.find_leader(deadline).await?;
        if leader == self.node() {
            return Err("the leader is changing".to_owned());
        }
        let left = deadline.saturating_duration_since(Instant::now());
        let answer = self.peers.call(leader, Lane::Calls, left, |client, context, caller| async move {
            client.read_index(context, caller).await
        });
        match self.while_leader(leader, answer).await {
            Some(answer) => answer.map_err(|error| error.to_string()),
            None => Err("the leader is changing".to_owned()),
        }
    }
}

/// Runs quorum rounds while there are requests.
pub(crate) async fn run_rounds(core: Arc<Core>, mut queue: Queue) {
    while let Some(group) = queue.next().await {
        let result = tokio::time::timeout(ROUND, round(&core)).await;
        let result =
            result.unwrap_or_else(|_| Err(Failure::NoQuorum("the quorum check timed out".to_owned())));
        for request in group {
            // The caller may have given up.
            let _ = request.send(result.clone());
        }
    }
}

async fn round(core: &Core) -> Result<u64, Failure> {
    if !core.wait_leading(Instant::now() + ROUND).await {
        return Err(Failure::NotLeader);
    }
    // Age zero: the quorum must answer a request sent after this moment.
    let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(ROUND);
    core.pulse.notify_one();
    match core.raft.get_read_linearizer(option).await {
        Ok(linearizer) if core.is_leading() => Ok(linearizer.read_log_id().index()),
        Ok(_) | Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(_))) => {
            Err(Failure::NotLeader)
        }
        Err(error) => Err(Failure::NoQuorum(error.to_string())),
    }
}
