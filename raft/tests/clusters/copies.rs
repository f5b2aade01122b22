//! Copied data directories: only one host at a time may be a node (FENCING.md, rule 24).

use std::path::Path;
use std::time::Duration;

use holm_model::BootId;
use holm_raft::leases::Heartbeat;
use holm_raft::{Config, Handle, StartError, start};
use uuid::Uuid;

use crate::support::{Cluster, PATIENCE, Place, done, eventually, free_addr, report, steady};

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}

/// Stops a node that does not lead, and copies its data; returns the node's position and the place of the copy.
async fn copied(cluster: &mut Cluster) -> (usize, Place) {
    let original = (cluster.leader().await + 1) % 3;
    cluster.stop(original).await;
    let place = Place::new(steady());
    copy(cluster.places[original].data_dir(), place.data_dir());
    (original, place)
}

/// Starts the node in `place` on a host that has just booted.
async fn boot(place: &Place, moved: bool) -> Result<Handle, StartError> {
    start(Config { boot: Some(BootId(Uuid::new_v4())), moved, ..place.config() }).await
}

/// Starts the copy in `place` until it is refused, and returns the refusal. It may start if neither its original nor the
/// leader answers in time, as on a busy machine.
async fn refusal(place: &Place, moved: bool) -> String {
    for _ in 0..3 {
        match boot(place, moved).await {
            Ok(copy) => copy.stop().await,
            Err(refusal) => return refusal.to_string(),
        }
    }
    panic!("the copy starts each time");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copied_node_does_not_start_whether_its_original_runs_or_not() {
    let mut cluster = Cluster::new(3, steady()).await;
    let (original, copy) = copied(&mut cluster).await;
    cluster.start(original).await;
    let beside = refusal(&copy, false).await;
    let name = format!("is a copy: node `node-{}` is already running at", original + 1);
    assert!(beside.contains(&name) && beside.contains("`holmd join`"), "{beside}");
    let insisted = refusal(&copy, true).await;
    assert!(insisted.contains(&name), "two hosts are never one node: {insisted}");

    cluster.stop(original).await;
    let later = refusal(&copy, false).await;
    assert_eq!(later, beside, "a reboot of the original is no invitation");
    boot(&copy, true).await.expect("the operator says that the other host is off for good").stop().await;
    cluster.stop_all().await;
}

/// Sends the heartbeats of the host of `boot`, several a second.
async fn live(node: Handle, boot_id: BootId) {
    loop {
        let _ = node.heartbeat(Heartbeat { boot_id, holds: true }, Duration::from_secs(1)).await;
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_is_detected_after_its_original_moved_and_a_reboot_is_not_taken_for_one() {
    let mut cluster = Cluster::new(3, steady()).await;
    let (original, copy) = copied(&mut cluster).await;
    cluster.places[original].addr = free_addr();
    cluster.start(original).await;
    let node = cluster.node(original).clone();
    let moved = report(&node, cluster.places[original].addr);
    assert!(done(&node.propose(moved, PATIENCE).await.unwrap().reply));
    let leader = cluster.node(cluster.leader().await);
    let recorded =
        || leader.state().state.nodes[&node.node_id()].report.as_ref().map(|report| report.boot_id);
    eventually("it is recorded", || recorded().is_some()).await;
    let alive = tokio::spawn(live(node.clone(), recorded().unwrap()));
    let refused = refusal(&copy, false).await;
    let at = format!("is already running at {}", cluster.places[original].addr);
    assert!(refused.contains(&at), "{refused}");

    alive.abort();
    cluster.stop(original).await;
    let rebooted = boot(&cluster.places[original], false).await.expect("the only host of this node");
    let boot = BootId(Uuid::new_v4());
    // The answer is unknown while a leader is being elected; a daemon asks again.
    let may_report = async { while rebooted.only_host(boot).await.is_none() {} };
    tokio::time::timeout(PATIENCE, may_report).await.expect("it may report");
    rebooted.stop().await;
    cluster.stop_all().await;
}
