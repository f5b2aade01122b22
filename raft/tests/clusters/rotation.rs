//! Closed clusters whose authority and node keys are replaced, as after a machine was stolen.

use std::time::Duration;

use holm_model::command::RotateKeys;
use holm_model::secret::Digest;
use holm_model::{Command, NodeId};
use holm_raft::{Handle, NewNode, join_by_token};

use crate::closed::{HOUR_MS, closed, closed_at, propose};
use crate::support::{Cluster, Place, eventually, flavor, has_flavor, id, quick, steady};
use crate::voters::impatient;

fn fingerprint(node: &Handle) -> Digest {
    node.state().state.access.authority.as_ref().unwrap().certificate.fingerprint()
}

fn key(node: &Handle, of: NodeId) -> Digest {
    node.state().state.nodes[&of].key.unwrap()
}

/// Replaces the authority and all keys, and waits until only the nodes in `away` have yet to replace theirs.
async fn rotate(node: &Handle, away: &[NodeId]) {
    let before = fingerprint(node);
    propose(node, Command::RotateKeys(RotateKeys {})).await;
    eventually("the nodes that are there have new keys", || {
        let access = &node.state().state.access;
        let waits_for = access.rotation.iter().flat_map(|rotation| rotation.nodes.iter().copied());
        fingerprint(node) != before && waits_for.eq(away.iter().copied())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_are_replaced_while_clients_write() {
    let mut cluster = closed(3).await;
    let token = cluster.invitation(1, HOUR_MS).await;
    let node = cluster.node((cluster.leader().await + 1) % 3).clone();
    let before: Vec<Digest> = cluster.running().map(|other| key(&node, id(other))).collect();
    let writer = tokio::spawn({
        let node = node.clone();
        async move {
            for n in 0..100 {
                propose(&node, flavor(&format!("f{n}"), 0)).await;
            }
        }
    });
    rotate(&node, &[]).await;
    writer.await.unwrap();
    cluster.converge().await;
    for (other, before) in cluster.running().zip(before) {
        assert_ne!(key(&node, id(other)), before);
        propose(other, flavor(&format!("by-{}", id(other)), 0)).await;
    }
    let place = Place::new(quick());
    let (addr, limit) = (place.addr.to_string(), Duration::from_secs(3));
    let late = NewNode { data_dir: place.data_dir(), name: "x", peer_addr: &addr, api_addr: "127.0.0.1:9" };
    let refused = join_by_token(late, &token, limit).await.unwrap_err().to_string();
    assert!(refused.contains("has replaced its certificate authority"), "{refused}");
    let token = cluster.invitation(1, HOUR_MS).await;
    cluster.join_invited(&token).await.unwrap();
    cluster.stop_all().await;
}

/// The node knows none of the keys and not the authority by which the others know each other now.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_that_was_away_while_keys_were_replaced_follows() {
    for times in 1..=2 {
        let mut cluster = closed(3).await;
        let leader = cluster.leader().await;
        let away = (leader + 1) % 3;
        let gone = id(cluster.node(away));
        cluster.stop(away).await;
        for _ in 0..times {
            rotate(cluster.node(leader), &[gone]).await;
        }
        propose(cluster.node(leader), flavor("meanwhile", 0)).await;
        cluster.start(away).await;
        eventually("it has a new key", || {
            let state = &cluster.node(away).state().state;
            state.access.rotation.is_none() && has_flavor(cluster.node(away), "meanwhile")
        })
        .await;
        propose(cluster.node(away), flavor("after", 0)).await;
        cluster.converge().await;
        cluster.stop_all().await;
    }
}

/// The node has never heard of the leader, whose certificate is by an authority of which it has not heard either.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_that_was_away_follows_a_leader_that_joined_under_the_next_authority() {
    let mut cluster: Cluster = closed_at(3, impatient(steady())).await;
    let leader = cluster.leader().await;
    let away = if leader == 2 { 1 } else { 2 };
    let gone = id(cluster.node(away));
    cluster.stop(away).await;
    rotate(cluster.node(leader), &[gone]).await;
    let token = cluster.invitation(1, HOUR_MS).await;
    let new = cluster.join_invited(&token).await.unwrap();
    let newcomer = id(cluster.node(new));
    eventually("the new node votes", || cluster.node(leader).status().borrow().voters.contains(&newcomer))
        .await;
    cluster.hand_over(new).await;
    cluster.start(away).await;
    eventually("it has a new key", || cluster.node(new).state().state.access.rotation.is_none()).await;
    assert!(cluster.node(new).status().borrow().leading, "it leads on");
    cluster.converge().await;
    cluster.stop_all().await;
}
