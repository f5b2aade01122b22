//! Closed clusters: members that speak by TLS, nodes that join by token, and the switch of an open cluster.

use std::time::Duration;

use holm_model::access::AccessMode;
use holm_model::command::{RemoveNode, SetAccessMode};
use holm_model::secret::Digest;
use holm_model::{Command, Reply};
use holm_raft::{Handle, NewNode, Timing, join_by_token, join_cluster};
use holm_trust::token::Invitation;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::support::{
    Cluster, PATIENCE, Place, done, eventually, flavor, has_flavor, id, keyed, quick, steady,
};

pub const HOUR_MS: u64 = 3_600_000;

pub async fn closed(count: usize) -> Cluster {
    closed_at(count, steady()).await
}

pub async fn closed_at(count: usize, timing: Timing) -> Cluster {
    let mut cluster = Cluster::one_closed(timing).await;
    let invitation = cluster.invitation(count as u32 - 1, HOUR_MS).await;
    for _ in 1..count {
        cluster.join_invited(&invitation).await.unwrap();
    }
    cluster.voters(count).await;
    cluster
}

pub async fn propose(node: &Handle, command: Command) {
    let committed = node.propose(keyed(node, command), PATIENCE).await.unwrap();
    assert!(done(&committed.reply), "{:?}", committed.reply);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_of_a_closed_cluster_replicate_and_start_again() {
    let mut cluster = closed_at(3, quick()).await;
    for at in 0..3 {
        propose(cluster.node(at), flavor(&format!("f{at}"), 0)).await;
    }
    cluster.converge().await;
    cluster.stop_all().await;
    // None of them has a snapshot: what they trust is on disk beside the log.
    for at in 0..3 {
        cluster.start(at).await;
        assert_eq!(cluster.node(at).trust().mode(), AccessMode::Closed);
    }
    for at in 0..3 {
        assert_eq!(cluster.node(at).read(PATIENCE).await.unwrap().state.flavors.len(), 3);
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn host_without_a_valid_token_does_not_join_a_closed_cluster() {
    let mut cluster = Cluster::one_closed(quick()).await;
    let once = cluster.invitation(1, HOUR_MS).await;
    let refusal = |joined: Result<usize, holm_raft::join::Error>| joined.unwrap_err().to_string();

    let wrong = Invitation { secret: "wrong".to_owned(), ..once.clone() };
    let entries = cluster.node(0).state().log_index;
    let refused = refusal(cluster.join_invited(&wrong).await);
    assert!(refused.contains("the join token is not valid"), "{refused}");
    assert_eq!(cluster.node(0).state().log_index, entries, "a stranger writes nothing to the log");

    cluster.join_invited(&once).await.unwrap();
    let refused = refusal(cluster.join_invited(&once).await);
    assert!(refused.contains("has no uses left"), "{refused}");

    let short = cluster.invitation(1, 1).await;
    eventually("the token expires", || {
        let token = cluster.node(0).state().state.access.join_tokens.get(&short.id).cloned();
        token.is_none_or(|token| token.expires_at < cluster.node(0).now())
    })
    .await;
    let refused = refusal(cluster.join_invited(&short).await);
    assert!(refused.contains("expired"), "{refused}");

    let place = Place::new(quick());
    let (addr, seeds) = (place.addr.to_string(), [cluster.places[0].addr.to_string()]);
    let joined = join_cluster(place.data_dir(), &seeds, "plain", &addr, "127.0.0.1:9", PATIENCE).await;
    let refused = joined.unwrap_err().to_string();
    assert!(refused.contains("holm node token create"), "{refused}");
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn host_does_not_join_a_cluster_with_another_authority_than_its_token_names() {
    let mut cluster = Cluster::one_closed(quick()).await;
    let mut invitation = cluster.invitation(1, HOUR_MS).await;
    invitation.fingerprint = Digest::of(b"another authority");
    let place = Place::new(quick());
    let (addr, limit) = (place.addr.to_string(), Duration::from_secs(3));
    let node = NewNode { data_dir: place.data_dir(), name: "x", peer_addr: &addr, api_addr: "127.0.0.1:9" };
    let refused = join_by_token(node, &invitation, limit).await.unwrap_err().to_string();
    assert!(refused.contains("is not a member of the cluster that issued the join token"), "{refused}");
    assert_eq!(cluster.node(0).state().state.nodes.len(), 1);
    cluster.stop_all().await;
}

/// The answer to a join may be lost.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_that_was_cut_off_after_its_admission_is_finished_by_the_same_command() {
    let mut cluster = Cluster::one_closed(quick()).await;
    let invitation = cluster.invitation(1, HOUR_MS).await;
    let place = Place::new(quick());
    let addr = place.addr.to_string();
    let node =
        NewNode { data_dir: place.data_dir(), name: "late", peer_addr: &addr, api_addr: "127.0.0.1:9" };
    let dir = place.data_dir();
    let first = join_by_token(node, &invitation, PATIENCE).await.unwrap();
    // As if the host had lost its power before it made the node.
    std::fs::remove_file(dir.join("node.json")).unwrap();
    let request = serde_json::json!({
        "token": uuid::Uuid::new_v4(), "name": "late", "peer_addr": addr, "api_addr": "127.0.0.1:9",
    });
    std::fs::write(dir.join("join.json"), request.to_string()).unwrap();
    let again = join_by_token(node, &invitation, PATIENCE).await.unwrap();
    assert_eq!(again.node, first.node);
    assert_eq!(cluster.node(0).state().state.nodes.len(), 2);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_node_of_a_closed_cluster_learns_of_its_removal() {
    let mut cluster = closed(3).await;
    cluster.all_up().await;
    let leader = cluster.leader().await;
    let gone = (leader + 1) % 3;
    let removal = RemoveNode { node: id(cluster.node(gone)), confirm_node_off: false };
    propose(cluster.node(leader), Command::RemoveNode(removal)).await;
    eventually("the removed node knows", || cluster.node(gone).status().borrow().removed).await;
    // The record goes first, and Raft's membership follows it.
    let removed = id(cluster.node(gone));
    let is_out = || !cluster.node(leader).status().borrow().matched.contains_key(&removed);
    eventually("the leader sends it no entries", is_out).await;
    propose(cluster.node(leader), flavor("after", 0)).await;
    assert!(!has_flavor(cluster.node(gone), "after"));
    cluster.stop_all().await;
}

/// In a cluster of two, Raft needs the vote of the removed leader until its membership has changed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_leader_of_a_closed_cluster_hands_over() {
    for count in [2, 3] {
        let mut cluster = closed(count).await;
        cluster.all_up().await;
        let leader = cluster.leader().await;
        let other = (leader + 1) % count;
        let removal = RemoveNode { node: id(cluster.node(leader)), confirm_node_off: false };
        propose(cluster.node(other), Command::RemoveNode(removal)).await;
        let is_out = || cluster.node(other).status().borrow().voters.len() == count - 1;
        eventually("the others are left", is_out).await;
        propose(cluster.node(other), flavor("after", 0)).await;
        cluster.stop_all().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_that_was_removed_before_the_cluster_was_closed_learns_of_its_removal() {
    let mut cluster = Cluster::new(3, steady()).await;
    cluster.all_up().await;
    let leader = cluster.leader().await;
    let gone = (leader + 1) % 3;
    let removal = RemoveNode { node: id(cluster.node(gone)), confirm_node_off: true };
    cluster.stop(gone).await;
    let node = cluster.node(leader).clone();
    propose(&node, Command::RemoveNode(removal)).await;
    propose(&node, Command::SetAccessMode(SetAccessMode { mode: AccessMode::Switching })).await;
    eventually("there is an authority", || node.state().state.access.authority.is_some()).await;
    propose(&node, Command::SetAccessMode(SetAccessMode { mode: AccessMode::Closed })).await;
    cluster.start(gone).await;
    eventually("the removed node knows", || cluster.node(gone).status().borrow().removed).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_cluster_is_closed_while_it_is_written_to_and_a_node_is_away() {
    let mut cluster = Cluster::new(3, steady()).await;
    let away = (cluster.leader().await + 1) % 3;
    cluster.stop(away).await;
    let node = cluster.node(cluster.leader().await).clone();
    propose(&node, Command::SetAccessMode(SetAccessMode { mode: AccessMode::Switching })).await;
    let writer = tokio::spawn({
        let node = node.clone();
        async move {
            for n in 0..50 {
                propose(&node, flavor(&format!("f{n}"), 0)).await;
            }
        }
    });
    eventually("the other two have reported their keys", || {
        node.state().state.nodes.values().filter(|node| node.key.is_some()).count() == 2
    })
    .await;
    assert!(node.state().state.access.authority.is_none(), "its key would go over plain text");
    let close = || Command::SetAccessMode(SetAccessMode { mode: AccessMode::Closed });
    let refused = node.propose(keyed(&node, close()), PATIENCE).await.unwrap().reply;
    assert!(matches!(refused, Reply::Rejected(_)), "{refused:?}");

    cluster.start(away).await;
    eventually("there is an authority", || node.state().state.access.authority.is_some()).await;
    propose(&node, close()).await;
    writer.await.unwrap();
    cluster.converge().await;
    for node in cluster.running() {
        assert_eq!(node.trust().mode(), AccessMode::Closed);
        propose(node, flavor(&format!("by-{}", node.node_id()), 0)).await;
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn closed_cluster_can_be_opened_again() {
    let mut cluster = closed(3).await;
    let leader = cluster.leader().await;
    propose(cluster.node(leader), Command::SetAccessMode(SetAccessMode { mode: AccessMode::Open })).await;
    eventually("all know", || cluster.running().all(|node| node.trust().mode() == AccessMode::Open)).await;
    propose(cluster.node((leader + 1) % 3), flavor("after", 0)).await;
    cluster.converge().await;
    cluster.stop_all().await;
}

/// Records the traffic between two nodes, as a sniffer on the network would.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn traffic_between_members_of_a_closed_cluster_holds_no_readable_name() {
    let mut cluster = Cluster::one_closed(quick()).await;
    let mut invitation = cluster.invitation(1, HOUR_MS).await;
    // The new node reaches the first one through here.
    let wire = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    invitation.addresses = vec![wire.local_addr().unwrap().to_string()];
    let member = cluster.places[0].addr;
    let heard = tokio::spawn(async move {
        let (mut near, _) = wire.accept().await.unwrap();
        let mut far = TcpStream::connect(member).await.unwrap();
        let mut heard = Vec::new();
        let (mut up, mut down) = (vec![0; 65_536], vec![0; 65_536]);
        loop {
            tokio::select! {
                read = near.read(&mut up) => match read {
                    Ok(0) | Err(_) => return heard,
                    Ok(n) => { heard.extend_from_slice(&up[..n]); far.write_all(&up[..n]).await.unwrap(); }
                },
                read = far.read(&mut down) => match read {
                    Ok(0) | Err(_) => return heard,
                    Ok(n) => { heard.extend_from_slice(&down[..n]); near.write_all(&down[..n]).await.unwrap(); }
                },
            }
        }
    });
    cluster.join_invited(&invitation).await.unwrap();
    let heard = heard.await.unwrap();
    let holds = |text: &[u8]| heard.windows(text.len()).any(|window| window == text);
    assert!(heard.len() > 1_000 && !holds(b"node-2") && !holds(invitation.secret.as_bytes()));
    cluster.stop_all().await;
}
