//! An idle member does little work. These tests count passes, which a busy machine does not multiply.

use std::pin::pin;
use std::time::Duration;

use futures::FutureExt;
use holm_raft::{Timing, faults};
use tokio::time::timeout;

use crate::support::{Cluster, PATIENCE, done, eventually, flavor, keyed, steady};

#[tokio::test(flavor = "multi_thread")]
async fn single_node_does_not_tick() {
    // With the tick, Raft would make 500 passes per second. The ledger and the monitor cause four.
    let mut cluster = Cluster::one(Timing { heartbeat: Duration::from_millis(10), ..steady() }).await;
    let passes = faults::count_passes(cluster.node(0), Duration::from_secs(1)).await;
    assert!(passes < 30, "{passes} passes");
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_does_not_tick_while_it_hears_the_leader() {
    let mut cluster = Cluster::new(3, steady()).await;
    cluster.converge().await;
    // The tick alone would cause 100 passes. There are 20 heartbeats.
    let passes = faults::count_passes(cluster.node(1), Duration::from_secs(2)).await;
    assert!((1..70).contains(&passes), "{passes} passes");
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn write_wakes_only_the_tasks_that_wait_for_it() {
    let mut cluster = Cluster::one(steady()).await;
    let node = cluster.node(0).clone();
    let status = node.status();
    let mut flavors = pin!(node.until_state(|state| state.find_flavor("awaited").is_some()));
    assert_eq!(flavors.as_mut().now_or_never(), None);
    let written = node.propose(keyed(&node, flavor("awaited", 0)), PATIENCE).await.unwrap();
    assert!(done(&written.reply));
    timeout(PATIENCE, flavors).await.unwrap();
    eventually("the status is current", || status.borrow().applied_index >= written.log_index).await;
    assert!(!status.has_changed().unwrap());
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_has_no_leader_to_search_for() {
    let mut cluster = Cluster::one(steady()).await;
    eventually("the node is its own majority", || cluster.node(0).hears_leader()).await;
    cluster.stop_all().await;
}
