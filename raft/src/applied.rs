//! Tasks that wait until an entry is applied on this node, by the entry's index. A publication wakes only the tasks
//! whose entries it covers: on a busy node hundreds wait at a time, and each would be woken for every batch.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// An index, and a number that tells apart tasks that wait for the same index.
type Ticket = (u64, u64);

/// All waiting tasks.
#[derive(Debug, Default)]
pub(crate) struct Waiters(Mutex<WaiterTable>);

#[derive(Debug, Default)]
struct WaiterTable {
    given: u64,
    waiting: BTreeMap<Ticket, oneshot::Sender<()>>,
    closed: bool,
}

/// The registration of one waiting task; removed when dropped.
pub(crate) struct WaitGuard<'a> {
    all: &'a Waiters,
    ticket: Ticket,
    woken: oneshot::Receiver<()>,
}

impl Waiters {
    /// Registers a task that waits for the entry at `index`. Later publications wake it; the caller must check earlier
    /// ones.
    pub(crate) fn enter(&self, index: u64) -> WaitGuard<'_> {
        let (wake, woken) = oneshot::channel();
        let mut tickets = self.0.lock();
        tickets.given += 1;
        let ticket = (index, tickets.given);
        if !tickets.closed {
            tickets.waiting.insert(ticket, wake);
        }
        WaitGuard { all: self, ticket, woken }
    }

    /// Wakes the tasks that wait for entries up to `index`, which are applied and published.
    pub(crate) fn wake(&self, index: u64) {
        let mut tickets = self.0.lock();
        let later = tickets.waiting.split_off(&(index + 1, 0));
        let due = std::mem::replace(&mut tickets.waiting, later);
        drop(tickets);
        for wake in due.into_values() {
            // The task may have given up waiting.
            let _ = wake.send(());
        }
    }

    /// Ends all waits, since no further entry will be applied.
    pub(crate) fn close(&self) {
        let mut tickets = self.0.lock();
        tickets.closed = true;
        tickets.waiting.clear();
    }
}

impl WaitGuard<'_> {
    /// Waits; true once the entry is applied, false when it never will be.
    pub(crate) async fn called(&mut self) -> bool {
        (&mut self.woken).await.is_ok()
    }
}

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        self.all.0.lock().waiting.remove(&self.ticket);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_publication_wakes_only_waiters_up_to_its_index() {
        let waiting = Waiters::default();
        let mut places = [5, 7, 7, 8].map(|index| waiting.enter(index));
        waiting.wake(7);
        let called = places.each_mut().map(|place| place.called().now_or_never());
        assert_eq!(called, [Some(true), Some(true), Some(true), None]);
    }

    #[test]
    fn a_dropped_waiter_leaves_nothing_behind() {
        let waiting = Waiters::default();
        drop(waiting.enter(5));
        assert!(waiting.0.lock().waiting.is_empty());
    }

    #[test]
    fn waiters_end_when_apply_ends() {
        let waiting = Waiters::default();
        let mut before = waiting.enter(5);
        waiting.close();
        assert_eq!(before.called().now_or_never(), Some(false));
        assert_eq!(waiting.enter(5).called().now_or_never(), Some(false));
    }
}
