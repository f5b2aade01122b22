//! Limits the daemons of a test program by the number of cores, so that tests do not starve each other's elections.
//!
//! A test waits only for its first daemon. A later wait could deadlock, and would run down the test's time limits. A test
//! that adds daemons can therefore exceed the limit, and further tests then wait until the number has fallen.

use std::collections::HashMap;
use std::num::NonZero;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, ThreadId};

use parking_lot::{Condvar, Mutex};

const DAEMONS_PER_CORE: usize = 10;
/// A test counts as at least this many daemons, because many tests start with one node and add more.
const LEAST_PER_TEST: usize = 2;

/// The number of daemons of each thread that has any.
type Daemons = HashMap<ThreadId, usize>;

static DAEMONS: LazyLock<Mutex<Daemons>> = LazyLock::new(Mutex::default);
static RELEASED: Condvar = Condvar::new();

/// The permission to run daemons, until it is dropped.
#[derive(Debug)]
pub struct DaemonSlot {
    owner: ThreadId,
    daemons: AtomicUsize,
}

impl DaemonSlot {
    /// Takes a slot for one daemon. A test without a slot waits until the machine has capacity.
    pub fn take() -> Self {
        let limit = DAEMONS_PER_CORE * thread::available_parallelism().map_or(1, NonZero::get);
        let (thread, mut all) = (thread::current(), DAEMONS.lock());
        if is_test(thread.name()) {
            RELEASED.wait_while(&mut all, |all| !admits(all, thread.id(), limit));
        }
        *all.entry(thread.id()).or_default() += 1;
        Self { owner: thread.id(), daemons: AtomicUsize::new(1) }
    }

    /// Makes the slot count as `daemons`, for a cluster that another program has started.
    pub fn grow_to(&self, daemons: usize) {
        let before = self.daemons.fetch_max(daemons, Ordering::Relaxed);
        *DAEMONS.lock().entry(self.owner).or_default() += daemons.saturating_sub(before);
    }
}

impl Drop for DaemonSlot {
    fn drop(&mut self) {
        let mut all = DAEMONS.lock();
        all.entry(self.owner).and_modify(|daemons| *daemons -= *self.daemons.get_mut());
        all.retain(|_, daemons| *daemons > 0);
        RELEASED.notify_all();
    }
}

/// libtest names each thread after its test. Other threads work for a test that may hold slots, so they must not wait.
fn is_test(thread: Option<&str>) -> bool {
    thread.is_some_and(|name| name != "main" && !name.starts_with("tokio-"))
}

fn admits(all: &Daemons, test: ThreadId, limit: usize) -> bool {
    let used: usize = all.values().map(|daemons| LEAST_PER_TEST.max(*daemons)).sum();
    all.contains_key(&test) || used + LEAST_PER_TEST <= limit
}

#[cfg(test)]
mod tests {
    use super::*;

    fn other_tests(daemons: &[usize]) -> Daemons {
        daemons.iter().map(|count| (thread::spawn(|| {}).thread().id(), *count)).collect()
    }

    #[test]
    fn new_test_needs_capacity() {
        let is_admitted = |daemons| admits(&other_tests(daemons), thread::current().id(), 6);
        assert_eq!([&[][..], &[1, 1], &[4]].map(is_admitted), [true; 3]);
        assert_eq!([&[3, 1][..], &[1, 1, 1], &[11]].map(is_admitted), [false; 3]);
    }

    #[tokio::test]
    async fn only_other_tests_wait_for_a_large_cluster() {
        let cluster = DaemonSlot::take();
        cluster.grow_to(100_000);
        let other = thread::Builder::new().name("other".into()).spawn(|| {
            let _slot = DaemonSlot::take();
            DAEMONS.lock().values().sum::<usize>()
        });
        drop(DaemonSlot::take());
        drop(thread::spawn(DaemonSlot::take).join().unwrap());
        drop(tokio::task::spawn_blocking(DaemonSlot::take).await.unwrap());
        crate::until("the other test waits", crate::PATIENCE, || RELEASED.notify_all() == 1);
        drop(cluster);
        assert_eq!(other.unwrap().join().unwrap(), 1);
    }
}
