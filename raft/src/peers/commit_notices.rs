//! An append without entries only reports that earlier ones are committed. Appends to a follower go one at a time, so such a notice
//! would delay the next entry by a round trip. It waits a moment instead, and the next entry carries it.

use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt, stream};
use holm_model::Command;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

use crate::types::TypeConfig;

type Append = AppendEntriesRequest<TypeConfig>;

/// Longest wait of a notice; Tokio rounds it up by less than a millisecond. Clients seldom wait for one: the answer to forwarded
/// proposals and the quorum round of a read report the commit too.
const WAIT: Duration = Duration::from_millis(1);

/// Until when no notice waits. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct UrgentUntil(Arc<Mutex<Option<Instant>>>);

impl UrgentUntil {
    /// Notes a command that may be committed until `deadline`. It is urgent if nodes act on it from their own state, without a read:
    /// they refuse callers, send VMs to cells, and notice their own removal, after which they get no further append.
    pub(crate) fn note(&self, command: &Command, deadline: Instant) {
        use Command::*;
        let is_of_access = matches!(
            command,
            DeleteAccessToken(_)
                | ChangePeople(_)
                | SetAccessMode(_)
                | SetAuthority(_)
                | ReplaceAuthority(_)
                | SetNodeKey(_)
        );
        let is_of_cells =
            matches!(command, AddCell(_) | RemoveCell(_) | SetTop(_) | CopyCommon(_) | CreateCellVms(_));
        if is_of_access || is_of_cells || matches!(command, RemoveNode(_) | AddMember(_) | AdmitNode(_)) {
            let mut until = self.0.lock();
            *until = until.max(Some(deadline));
        }
    }

    fn is_on(&self) -> bool {
        self.0.lock().is_some_and(|until| Instant::now() < until)
    }
}

/// The `appends` to one follower, without the notices that another append follows soon.
///
/// openraft matches answers by log id, and counts its lease from the moment at which it made an append. That stays safe, since
/// every append is sent after all that it replaces were made.
pub(super) fn merged(
    appends: impl Stream<Item = Append> + Unpin,
    urgency: UrgentUntil,
) -> impl Stream<Item = Append> {
    stream::unfold((appends.fuse(), urgency), |(mut appends, urgency)| async {
        let mut append = appends.next().await?;
        let due = Instant::now() + WAIT;
        while append.entries.is_empty()
            && !urgency.is_on()
            && let Ok(Some(next)) = timeout_at(due, appends.next()).await
        {
            append = next;
        }
        Some((append, (appends, urgency)))
    })
}

#[cfg(test)]
mod tests {
    use holm_model::access::AccessMode;
    use holm_model::command::SetAccessMode;
    use openraft::entry::RaftEntry;

    use super::*;
    use crate::types::{Entry, Vote, log_id};

    /// An append of so many entries, after the committed one.
    fn append((committed, entries): (u64, usize)) -> Append {
        let entries =
            (committed + 1..).take(entries).map(|index| Entry::new_blank(log_id(1, 1, index))).collect();
        let committed = Some(log_id(1, 1, committed));
        Append { vote: Vote::new_committed(1, 1), prev_log_id: committed, entries, leader_commit: committed }
    }

    fn content(append: Append) -> (u64, usize) {
        (append.leader_commit.unwrap().index, append.entries.len())
    }

    #[tokio::test]
    async fn next_append_replaces_a_notice_and_never_an_entry() {
        let appends = stream::iter([(1, 1), (2, 0), (2, 3), (5, 1), (6, 0)].map(append));
        assert_eq!(
            merged(appends, UrgentUntil::default()).map(content).collect::<Vec<_>>().await,
            [(1, 1), (2, 3), (5, 1), (6, 0)]
        );
    }

    #[tokio::test]
    async fn notice_is_sent_alone_when_no_entry_follows() {
        let appends = stream::iter([append((2, 0))]).chain(stream::pending());
        assert_eq!(merged(appends, UrgentUntil::default()).map(content).boxed().next().await, Some((2, 0)));
    }

    #[tokio::test]
    async fn notice_of_a_change_of_access_waits_for_no_entry() {
        let urgency = UrgentUntil::default();
        let close = Command::SetAccessMode(SetAccessMode { mode: AccessMode::Closed });
        urgency.note(&close, Instant::now() + Duration::from_secs(3_600));
        let appends = stream::iter([(2, 0), (2, 1)].map(append));
        assert_eq!(merged(appends, urgency).map(content).collect::<Vec<_>>().await, [(2, 0), (2, 1)]);
    }
}
