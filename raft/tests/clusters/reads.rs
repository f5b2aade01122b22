//! Linearizable reads through every node, while leaders fail and return at once: no read is older than a write that was
//! acknowledged before the read began.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use holm_raft::{Handle, faults};
use tokio::task::JoinSet;

use crate::support::{self, Cluster, PATIENCE, flavor, keyed, quick, steady};

const RESTARTS: usize = 8;
const TRY: Duration = Duration::from_secs(10);

/// Writes f0, f1, … through `node`; `acknowledged` counts the acknowledged writes, in order.
async fn write(node: Handle, acknowledged: Arc<AtomicUsize>, stop: Arc<AtomicBool>) {
    while !stop.load(Ordering::SeqCst) {
        let next = acknowledged.load(Ordering::SeqCst);
        let proposal = keyed(&node, flavor(&format!("f{next}"), 0));
        // The same proposal is sent until it gets a reply, which its key makes safe.
        while node.propose(proposal.clone(), TRY).await.is_err() {}
        acknowledged.store(next + 1, Ordering::SeqCst);
    }
}

async fn read(node: Handle, acknowledged: Arc<AtomicUsize>, stop: Arc<AtomicBool>) -> usize {
    let mut reads = 0;
    while !stop.load(Ordering::SeqCst) {
        let expected = acknowledged.load(Ordering::SeqCst);
        let Ok(seen) = node.read(TRY).await else {
            // The node may be stopped, so there is no hurry.
            tokio::time::sleep(Duration::from_millis(10)).await;
            continue;
        };
        let seen = seen.state.flavors.len();
        assert!(seen >= expected, "node {} read {seen} of {expected}", node.node_id());
        reads += 1;
    }
    reads
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_proposal_built_from_a_read_of_the_leader_commits_only_under_its_leadership() {
    let mut cluster = Cluster::new(3, steady()).await;
    let at = cluster.leader().await;
    let (old, other) = (cluster.node(at).clone(), cluster.node((at + 1) % 3).clone());
    assert!(other.read_as_leader().await.is_none(), "a follower reads nothing as the leader");
    other.propose(keyed(&other, flavor("before", 0)), TRY).await.unwrap();
    let read = old.read_as_leader().await.expect("it leads and hears the others");
    assert_eq!(read.published.state.flavors.len(), 1, "what was acknowledged is there");
    let written = old.propose_under(&read, keyed(&old, flavor("under", 0)), TRY).await.unwrap();
    assert!(written.is_some_and(|written| support::done(&written.reply)));
    let too_large = keyed(&old, flavor("large", 1 << 20));
    assert!(
        old.propose_under(&read, too_large, TRY).await.unwrap().is_none(),
        "an entry has at most a mebibyte"
    );

    // The old leader leads again, but another node has led in between, and may have acknowledged writes.
    cluster.hand_over((at + 1) % 3).await;
    assert!(old.propose_under(&read, keyed(&old, flavor("late", 0)), TRY).await.unwrap().is_none());
    cluster.hand_over(at).await;
    assert!(old.propose_under(&read, keyed(&old, flavor("later", 0)), TRY).await.unwrap().is_none());
    assert_eq!(old.read(PATIENCE).await.unwrap().state.flavors.len(), 2, "none of them was written");
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_read_is_older_than_an_acknowledged_write_across_restarts_of_the_leader() {
    let mut cluster = Cluster::new(3, quick()).await;
    let acknowledged = Arc::new(AtomicUsize::new(0));
    let mut reads = 0;
    for _ in 0..RESTARTS {
        let leader = cluster.leader().await;
        let stop = Arc::new(AtomicBool::new(false));
        let mut readers = JoinSet::new();
        for node in cluster.running() {
            readers.spawn(read(node.clone(), Arc::clone(&acknowledged), Arc::clone(&stop)));
        }
        let follower = cluster.node((leader + 1) % 3).clone();
        let writer = tokio::spawn(write(follower, Arc::clone(&acknowledged), Arc::clone(&stop)));
        support::eventually("it writes", {
            let target = acknowledged.load(Ordering::SeqCst) + 10;
            let acknowledged = &acknowledged;
            move || acknowledged.load(Ordering::SeqCst) >= target
        })
        .await;

        // The leader stops without handing over, and restarts at once: it may well be elected again, with a state that
        // lags.
        faults::stop_abruptly(&cluster.nodes[leader].take().unwrap()).await;
        cluster.start(leader).await;
        let back = cluster.node(leader).clone();
        readers.spawn(read(back, Arc::clone(&acknowledged), Arc::clone(&stop)));
        let target = acknowledged.load(Ordering::SeqCst) + 10;
        support::eventually("it writes again", || acknowledged.load(Ordering::SeqCst) >= target).await;
        stop.store(true, Ordering::SeqCst);
        writer.await.unwrap();
        while let Some(done) = readers.join_next().await {
            reads += done.unwrap();
        }
    }
    assert!(reads > RESTARTS, "some reads must have had an answer");
    let state = cluster.node(0).read(PATIENCE).await.unwrap();
    assert_eq!(state.state.flavors.len(), acknowledged.load(Ordering::SeqCst), "every write once");
    cluster.stop_all().await;
}

#[tokio::test]
async fn watcher_of_a_part_has_the_latest_state_and_is_woken_only_by_its_part() {
    let mut cluster = Cluster::one(steady()).await;
    let node = cluster.node(0);
    let mut flavors = node.watch_part(|before, now| before.flavors.ptr_eq(&now.flavors));
    let images = node.watch_part(|before, now| before.images.ptr_eq(&now.images));
    node.propose(keyed(node, flavor("small", 0)), PATIENCE).await.unwrap();
    tokio::time::timeout(PATIENCE, flavors.changed()).await.unwrap().unwrap();
    assert_eq!(flavors.borrow().state.flavors.len(), 1);
    support::eventually("the other watcher has it too", || images.borrow().state.flavors.len() == 1).await;
    assert!(!images.has_changed().unwrap());
    drop(flavors);
    let mut later = node.watch_part(|before, now| before.flavors.ptr_eq(&now.flavors));
    node.propose(keyed(node, flavor("large", 0)), PATIENCE).await.unwrap();
    tokio::time::timeout(PATIENCE, later.changed()).await.unwrap().unwrap();
    assert_eq!(later.borrow().state.flavors.len(), 2);
    cluster.stop_all().await;
}
