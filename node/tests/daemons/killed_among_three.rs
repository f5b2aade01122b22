//! An open cluster of three nodes is closed, and the keys of a closed one are replaced, while the leader or a follower is killed: a
//! little later in each round, until it survives. The operator repeats what failed, at whichever node answers.

use holm_testing::{Sweep, Wait, is_full_run};
use hyper::Method;
use serde_json::{Value, json};

use crate::closed::close;
use crate::daemon::{Daemon, PATIENCE};
use crate::killed_at_steps::{access, fingerprint, let_live, write};

/// Fewer rounds than any of these changes needs.
const FEWEST: u32 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Victim {
    Leader,
    Follower,
}

impl Victim {
    async fn find(self, nodes: &[Daemon]) -> usize {
        let find = async |node: &Daemon| {
            let leader = node.try_get("/v1/cluster").await?.json["leader"]["name"].clone();
            nodes.iter().position(|node| (leader == node.name.as_str()) == (self == Self::Leader))
        };
        nodes[0].until("there is a leader", find).await
    }
}

/// The step before which the victim of a round is killed. Rounds of three daemons take long, so the distance grows.
fn step_of(round: u32) -> u32 {
    (1..round).fold(1, |step, _| step + 1 + step / 2)
}

/// The rounds already skip steps, so their sample is denser than the usual one.
fn sweep() -> Sweep {
    Sweep::of_at_least(FEWEST).every(if is_full_run() { 1 } else { 2 })
}

/// Calls `advance` on each node until all say that the change is done; whether the victim was killed meanwhile.
async fn finish(
    nodes: &mut [Daemon],
    victim: usize,
    step: u32,
    advance: impl AsyncFn(&Daemon) -> Option<bool>,
) -> bool {
    let (mut wait, mut was_killed) = (Wait::up_to(PATIENCE), false);
    nodes[victim].kill_before_step(step);
    loop {
        if nodes[victim].ended().is_some() {
            was_killed = true;
            nodes[victim].restart().await;
        }
        let mut is_done = true;
        for node in nodes.iter() {
            is_done &= advance(node).await == Some(true);
        }
        if is_done {
            let_live(&mut nodes[victim]).await;
            return was_killed;
        }
        assert!(wait.pause_async().await, "step {step} of {}: the change does not end", nodes[victim].name);
    }
}

/// Each node knows the same authority, and serves a write, which takes a majority that trust each other.
async fn check(nodes: &[Daemon]) {
    let mut authorities = Vec::new();
    for node in nodes {
        node.until("it serves a write", async |node| {
            let name = format!("by-{}-{}", node.name, uuid::Uuid::new_v4().simple());
            let status = write(node, Method::POST, "/v1/projects", json!({"name": name})).await?;
            status.is_success().then_some(())
        })
        .await;
        // The node has applied that write, and so everything before it.
        authorities.push(fingerprint(node).await);
    }
    authorities.dedup();
    assert!(authorities.len() == 1 && authorities[0].is_string(), "{authorities:?}");
}

async fn replace_keys(victim: Victim) {
    let mut nodes = Daemon::three_by_steps().await;
    close(&mut nodes).await;
    let attempt = async |round: u32| {
        let former = fingerprint(&nodes[0]).await;
        let rotate = async |node: &Daemon| {
            let access = access(node).await?;
            let needs_key = |node: &Value| node["needs_new_key"] == true;
            let is_due =
                access["needs_new_authority"] == true || access["nodes"].as_array()?.iter().any(needs_key);
            if access["fingerprint"] == former && !is_due {
                write(node, Method::POST, "/v1/access/rotate", Value::Null).await?;
            }
            Some(access["fingerprint"] != former && !is_due)
        };
        let at = victim.find(&nodes).await;
        let was_killed = finish(&mut nodes, at, step_of(round), rotate).await;
        check(&nodes).await;
        was_killed
    };
    sweep().run(attempt).await;
}

async fn close_cluster(victim: Victim) {
    let attempt = async |round: u32| {
        let mut nodes = Daemon::three_by_steps().await;
        nodes.iter_mut().for_each(Daemon::use_socket);
        let close = async |node: &Daemon| {
            let access = access(node).await?;
            let has_keys = access["nodes"].as_array()?.iter().all(|node| node["has_key"] == true);
            let mode = match access["mode"].as_str()? {
                "open" => "switching",
                "switching" if access["fingerprint"].is_null() || !has_keys => return None,
                "switching" => "closed",
                _ => return Some(true),
            };
            write(node, Method::PUT, "/v1/access", json!({"mode": mode})).await?;
            None
        };
        let at = victim.find(&nodes).await;
        let was_killed = finish(&mut nodes, at, step_of(round), close).await;
        check(&nodes).await;
        was_killed
    };
    sweep().run(attempt).await;
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn keys_of_three_nodes_are_replaced_although_the_leader_is_killed() {
    replace_keys(Victim::Leader).await;
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn keys_of_three_nodes_are_replaced_although_a_follower_is_killed() {
    replace_keys(Victim::Follower).await;
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn cluster_of_three_is_closed_although_the_leader_is_killed() {
    close_cluster(Victim::Leader).await;
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn cluster_of_three_is_closed_although_a_follower_is_killed() {
    close_cluster(Victim::Follower).await;
}
