//! A cluster of the first release whose members run this release: its version rises once all members know the next
//! version, and not before, even under load and with changing leaders. (Members that really run the first release:
//! `node/tests/daemons`.)

mod support;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use holm_model::command::RaiseVersion;
use holm_model::version::CLUSTER_VERSION;
use holm_model::{Command, Reply};
use holm_raft::{Handle, faults, hold_version};
use holm_wording::Worded;
use support::{Cluster, PATIENCE, done, eventually, flavor, has_flavor, keyed, steady};
use tokio::sync::RwLock;

/// [`hold_version`] affects the whole process. The test that calls it takes this lock for writing, and all others for reading.
static VERSION_LIMIT: RwLock<()> = RwLock::const_new(());

async fn of_the_first_release() -> Cluster {
    faults::make_clusters_of_the_first_release();
    let cluster = Cluster::new(3, steady()).await;
    assert_eq!(cluster.node(0).state().state.version(), 1);
    cluster
}

fn raise() -> Command {
    Command::RaiseVersion(RaiseVersion { to: CLUSTER_VERSION })
}

/// The refusal of a raise that `node` proposes.
async fn refusal(node: &Handle) -> String {
    match node.propose(keyed(node, raise()), PATIENCE).await.unwrap().reply {
        Reply::Rejected(reason) => reason.worded(),
        other => panic!("{other:?}"),
    }
}

fn format(cluster: &Cluster, at: usize) -> u64 {
    let identity = std::fs::read(cluster.places[at].data_dir().join("node.json")).unwrap();
    serde_json::from_slice::<serde_json::Value>(&identity).unwrap()["format"].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_version_waits_for_members_that_do_not_know_it_or_do_not_answer() {
    let _unlimited = VERSION_LIMIT.read().await;
    let mut cluster = of_the_first_release().await;
    let leader = cluster.leader().await;
    let (late, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let name = format!("node-{}", cluster.node(late).node_id());

    faults::claim_first_release(cluster.node(late), true);
    let upgrade = format!("{name} runs an older release. Upgrade it. Then try again");
    for at in [leader, other] {
        assert_eq!(refusal(cluster.node(at)).await, upgrade);
    }
    assert_eq!(cluster.node(other).laggards(CLUSTER_VERSION).await.len(), 1);
    let by_a_node = cluster.node(leader).propose_here(raise(), "controller/test").await.unwrap().reply;
    assert!(matches!(by_a_node, Reply::Rejected(_)), "only people raise it: {by_a_node:?}");

    cluster.stop(late).await;
    let start = format!(
        "{name} is not responding. Start it, or remove it with `holm node remove {name}`. If it has VMs, \
         power it off before the removal, and add `--confirm-node-off`. Then try again"
    );
    assert_eq!(refusal(cluster.node(other)).await, start);
    cluster.start(late).await;
    faults::claim_first_release(cluster.node(late), false);

    // A leader of that release would skip fields that it does not know.
    let leader = cluster.leader().await;
    faults::claim_first_release(cluster.node(leader), true);
    let upgrade = format!("node-{} runs an older release. Upgrade it", cluster.node(leader).node_id());
    assert!(refusal(cluster.node((leader + 1) % 3)).await.starts_with(&upgrade));
    faults::claim_first_release(cluster.node(leader), false);
    assert_eq!(cluster.node(leader).state().state.version(), 1);
    assert_eq!(format(&cluster, late), 1, "that release may still be started");

    eventually("all answer", || cluster.running().all(|node| node.status().borrow().leader.is_some())).await;
    let node = cluster.node(late);
    assert!(done(&node.propose(keyed(node, raise()), PATIENCE).await.unwrap().reply));
    eventually("all have the new version", || {
        (0..3).all(|at| cluster.node(at).state().state.version() == CLUSTER_VERSION)
    })
    .await;
    eventually("older releases are kept away", || {
        (0..3).all(|at| format(&cluster, at) == u64::from(CLUSTER_VERSION))
    })
    .await;
    cluster.converge().await;
    cluster.stop_all().await;
    for at in 0..3 {
        cluster.start(at).await;
    }
    cluster.converge().await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_version_rises_under_load_and_changing_leaders() {
    let _unlimited = VERSION_LIMIT.read().await;
    let mut cluster = of_the_first_release().await;
    let ended = Arc::new(AtomicBool::new(false));
    let writers: Vec<_> = (0..3)
        .map(|at| {
            let (node, ended) = (cluster.node(at).clone(), Arc::clone(&ended));
            tokio::spawn(async move {
                let mut written = Vec::new();
                while !ended.load(Ordering::Relaxed) {
                    let name = format!("f{at}-{}", written.len());
                    let reply = node.propose(keyed(&node, flavor(&name, 0)), PATIENCE).await.unwrap().reply;
                    assert!(done(&reply), "{reply:?}");
                    written.push(name);
                }
                written
            })
        })
        .collect();
    let raises = (0..3).map(|at| {
        let node = cluster.node(at).clone();
        async move { node.propose(keyed(&node, raise()), PATIENCE).await.unwrap().reply }
    });
    let next = (cluster.leader().await + 1) % 3;
    let (raised, ()) = tokio::join!(futures::future::join_all(raises), cluster.hand_over(next));
    assert!(raised.iter().all(done), "{raised:?}");
    tokio::time::timeout(Duration::from_secs(1), std::future::pending::<()>()).await.unwrap_err();
    ended.store(true, Ordering::Relaxed);
    let written = futures::future::join_all(writers).await;
    // Other nodes apply a write a moment after the node that proposed it.
    cluster.converge().await;
    for written in written.into_iter().map(Result::unwrap) {
        assert!(!written.is_empty() && written.iter().all(|name| has_flavor(cluster.node(0), name)));
    }
    assert_eq!(cluster.node(0).state().state.version(), CLUSTER_VERSION);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn held_version_is_raised_only_after_the_limit_is_lifted() {
    /// Lifts the limit even if the test fails.
    struct Held;
    impl Drop for Held {
        fn drop(&mut self) {
            hold_version(None);
        }
    }

    let _alone = VERSION_LIMIT.write().await;
    let mut cluster = of_the_first_release().await;
    let leader = cluster.node(cluster.leader().await);

    let held = Held;
    hold_version(Some(1));
    let blockers: Vec<String> = leader.laggards(2).await.iter().map(ToString::to_string).collect();
    assert_eq!(blockers.iter().filter(|it| it.contains("runs an older release")).count(), 2, "{blockers:?}");
    let refused = refusal(leader).await;
    assert!(refused.contains("requires a newer release than the leader runs"), "{refused}");
    assert_eq!(leader.state().state.version(), 1);

    drop(held);
    assert!(done(&leader.propose(keyed(leader, raise()), PATIENCE).await.unwrap().reply));
    eventually("all have the new version", || {
        cluster.running().all(|node| node.state().state.version() == CLUSTER_VERSION)
    })
    .await;
    cluster.stop_all().await;
}
