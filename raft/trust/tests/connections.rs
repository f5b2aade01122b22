//! Nodes that meet over real connections, and who they are to each other.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use holm_model::access::{AccessMode, Authority};
use holm_model::command::{AddNode, BeginLeadership, InitCluster, SetAccessMode, SetAuthority, SetNodeKey};
use holm_model::secret::{Digest, Secret};
use holm_model::{Actor, ClusterId, Command, Entry, Incarnation, NodeId, Proposal, Reply, State, Timestamp};
use holm_trust::{
    Members, NodeKey, PeerRelation, Stream, Trust, connect_pinned, new_authority, next_authority,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

fn cluster() -> ClusterId {
    ClusterId::default()
}

/// Keys of nodes 1, 2 and 3, by that number.
struct Keys(Vec<Arc<NodeKey>>);

impl Keys {
    fn new() -> Self {
        Self((0..3).map(|_| Arc::new(NodeKey::generate())).collect())
    }

    fn digests(&self) -> BTreeMap<NodeId, Option<Digest>> {
        (1..).zip(&self.0).map(|(node, key)| (NodeId(node), Some(key.digest()))).collect()
    }

    /// The closed cluster of all three.
    fn members(&self, authority: &Authority) -> Members {
        let last_node_id = NodeId(self.0.len() as u64);
        Members { keys: self.digests(), last_node_id, ..Members::closed(cluster(), authority.clone()) }
    }

    fn trust(&self, node: u64, members: &Members) -> Trust {
        let key = Arc::clone(&self.0[node as usize - 1]);
        Trust::new(NodeId(node), key, &["node.example"], members.clone())
    }
}

async fn sockets() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (client, listener.accept().await.unwrap().0)
}

/// Connects `client` to `server` as to `node`. Returns the result there, and the standing of `client` at `server`.
async fn meet(client: &Trust, server: &Trust, node: u64) -> (io::Result<()>, Option<PeerRelation>) {
    let (near, far) = sockets().await;
    let connected = async {
        let mut stream = client.connect(near, NodeId(node)).await?;
        stream.write_all(b"hello").await?;
        stream.shutdown().await
    };
    let accepted = async {
        let mut stream = server.accept(far).await.ok()?;
        let mut heard = String::new();
        // Nothing is heard of a client that found somebody else than it looked for.
        let _ = stream.read_to_string(&mut heard).await;
        (heard == "hello").then(|| server.standing(&stream.peer()))
    };
    tokio::join!(connected, accepted)
}

#[tokio::test]
async fn members_of_a_closed_cluster_know_each_other_by_their_keys() {
    let keys = Keys::new();
    let members = keys.members(&new_authority(cluster()));
    let (one, two) = (keys.trust(1, &members), keys.trust(2, &members));
    let (connected, standing) = meet(&one, &two, 2).await;
    connected.unwrap();
    assert_eq!(standing, Some(PeerRelation::Member(NodeId(1))));
    let refusal = meet(&one, &two, 3).await.0.unwrap_err().to_string();
    assert_eq!(refusal, "the address belongs to node 2");
}

#[tokio::test]
async fn certificate_of_another_authority_is_refused_at_both_ends() {
    let keys = Keys::new();
    let ours = keys.members(&new_authority(cluster()));
    // A cluster that claims the same ids, and a node with a key of its own.
    let strange = Keys::new();
    let theirs = strange.members(&new_authority(cluster()));
    let (member, stranger) = (keys.trust(1, &ours), strange.trust(2, &theirs));
    let refusal = meet(&member, &stranger, 2).await.0.unwrap_err().to_string();
    assert_eq!(refusal, "the peer's certificate does not belong to a member of this cluster");
    let (near, far) = sockets().await;
    let (_, accepted) = tokio::join!(stranger.connect(near, NodeId(1)), member.accept(far));
    assert_eq!(member.standing(&accepted.unwrap().peer()), PeerRelation::NonMember);
}

#[tokio::test]
async fn removed_node_is_known_as_removed_and_a_replaced_key_as_a_stranger() {
    let keys = Keys::new();
    let members = keys.members(&new_authority(cluster()));
    let three = keys.trust(3, &members);
    let mut without = members.clone();
    without.keys.remove(&NodeId(3));
    let one = keys.trust(1, &without);
    assert_eq!(meet(&three, &one, 1).await.1, Some(PeerRelation::Removed(NodeId(3))));
    // Raft may need its vote until the membership has changed too.
    meet(&one, &three, 3).await.0.unwrap();

    let mut replaced = members.clone();
    replaced.keys.insert(NodeId(3), Some(NodeKey::generate().digest()));
    let one = keys.trust(1, &replaced);
    assert_eq!(meet(&three, &one, 1).await.1, Some(PeerRelation::NonMember));
    assert!(meet(&one, &three, 3).await.0.is_err());
}

#[tokio::test]
async fn replica_that_lags_accepts_a_new_node_by_the_signature_of_the_authority() {
    let keys = Keys::new();
    let authority = new_authority(cluster());
    let members = keys.members(&authority);
    let mut lagging = members.clone();
    lagging.keys.remove(&NodeId(3));
    lagging.last_node_id = NodeId(2);
    let (one, three) = (keys.trust(1, &lagging), keys.trust(3, &members));
    assert_eq!(meet(&three, &one, 1).await.1, Some(PeerRelation::Member(NodeId(3))));
    meet(&one, &three, 3).await.0.unwrap();

    let impostor = keys.trust(3, &keys.members(&new_authority(cluster())));
    assert_eq!(meet(&impostor, &one, 1).await.1, Some(PeerRelation::NonMember));
}

#[tokio::test]
async fn closed_cluster_accepts_no_plain_text_and_an_open_one_does() {
    let keys = Keys::new();
    let closed = keys.trust(1, &keys.members(&new_authority(cluster())));
    let open = keys.trust(2, &Members::unknown(cluster()));
    let (connected, standing) = meet(&open, &open, 2).await;
    connected.unwrap();
    assert_eq!(standing, Some(PeerRelation::Unchecked));

    let (connected, standing) = meet(&open, &closed, 1).await;
    connected.unwrap();
    assert_eq!(standing, Some(PeerRelation::NonMember), "it is heard, and can be told why it is refused");
}

#[tokio::test]
async fn nodes_encrypt_from_the_beginning_of_the_switch_and_know_each_other_before_there_is_an_authority() {
    let keys = Keys::new();
    let open = Members::unknown(cluster());
    let switching = Members { mode: AccessMode::Switching, ..open.clone() };
    // The second node has yet to apply that the switch has begun.
    let (one, two) = (keys.trust(1, &switching), keys.trust(2, &open));
    assert!(one.encrypts() && !two.encrypts());
    let (connected, standing) = meet(&one, &two, 2).await;
    connected.unwrap();
    assert_eq!(standing, Some(PeerRelation::Member(NodeId(1))));
    assert_eq!(meet(&two, &one, 1).await.1, Some(PeerRelation::Unchecked));

    // Once keys are known, no other will do.
    let known = Members { keys: keys.digests(), last_node_id: NodeId(3), ..switching };
    let one = keys.trust(1, &known);
    meet(&one, &two, 2).await.0.unwrap();
    let impostor = Keys::new().trust(2, &open);
    assert!(meet(&one, &impostor, 2).await.0.is_err());
}

#[tokio::test]
async fn joining_host_finds_the_cluster_by_the_fingerprint_of_its_authority() {
    let keys = Keys::new();
    let authority = new_authority(cluster());
    let member = keys.trust(1, &keys.members(&authority));
    let joining = NodeKey::generate();
    let fingerprint = authority.certificate.fingerprint();
    let join = async |fingerprint| {
        let (near, far) = sockets().await;
        let (connected, accepted) =
            tokio::join!(connect_pinned(near, fingerprint, &joining), member.accept(far));
        connected.map(|_| accepted.expect("it is accepted, to be asked for its token"))
    };
    let accepted: Stream<TcpStream> = join(fingerprint).await.unwrap();
    assert_eq!(accepted.peer().key(), Some(joining.digest()));
    assert_eq!(member.standing(&accepted.peer()), PeerRelation::NonMember);
    assert!(join(Digest::of(b"another authority")).await.is_err());
}

#[test]
fn key_is_read_as_it_was_written() {
    let key = NodeKey::generate();
    assert_eq!(NodeKey::from_pkcs8(&key.pkcs8()).unwrap().digest(), key.digest());
    assert!(NodeKey::from_pkcs8(&Secret::new(b"no key".to_vec())).is_none());
}

/// The state of a closed cluster, as the first leader and the nodes make it.
fn closed_state(keys: &Keys, authority: &Authority) -> State {
    let mut state = State::default();
    let add = |node: u64| AddNode {
        name: format!("n{node}"),
        peer_addr: format!("10.0.0.{node}:7461"),
        api_addr: format!("10.0.0.{node}:7460"),
    };
    let init = InitCluster { cluster: cluster(), name: "test".to_owned(), first_node: add(1) };
    let Authority { certificate, key, .. } = authority.clone();
    let own = |node: u64| SetNodeKey { node: NodeId(node), key: keys.0[node as usize - 1].digest() };
    let begin = BeginLeadership { node: NodeId(1), term: 1, incarnation: Incarnation::default() };
    for command in [
        Command::InitCluster(init),
        Command::AddNode(add(2)),
        Command::SetAuthority(SetAuthority { certificate, key }),
        Command::SetNodeKey(own(1)),
        Command::SetNodeKey(own(2)),
        Command::SetAccessMode(SetAccessMode { mode: AccessMode::Closed }),
        Command::BeginLeadership(begin),
    ] {
        apply(&mut state, command);
    }
    state
}

fn apply(state: &mut State, command: Command) {
    let actor = Actor { name: "test".to_owned(), project: String::new() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let reply = holm_model::apply(state, &Entry::new(Timestamp(1), proposal)).reply;
    assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
}

#[tokio::test]
async fn connection_of_a_node_counts_for_nothing_once_its_key_is_replaced() {
    let keys = Keys::new();
    let authority = new_authority(cluster());
    let mut state = closed_state(&keys, &authority);
    let (one, two) =
        (keys.trust(1, &Members::unknown(cluster())), keys.trust(2, &Members::unknown(cluster())));
    for trust in [&one, &two] {
        trust.follow(&state, &[]);
        assert_eq!(trust.mode(), AccessMode::Closed);
    }
    let (near, far) = sockets().await;
    let (_client, accepted) = tokio::join!(two.connect(near, NodeId(1)), one.accept(far));
    let peer = accepted.unwrap().peer();
    assert_eq!(one.standing(&peer), PeerRelation::Member(NodeId(2)));

    let before = state.clone();
    let key = NodeKey::generate().digest();
    apply(&mut state, Command::SetNodeKey(SetNodeKey { node: NodeId(2), key }));
    one.follow(&state, &[]);
    assert_eq!(one.standing(&peer), PeerRelation::NonMember);
    // A replica that starts again replays the past.
    one.follow(&before, &[]);
    assert_eq!(one.standing(&peer), PeerRelation::NonMember);
}

/// Node 2 was away while node 1 made a new key.
#[tokio::test]
async fn each_node_shows_the_key_that_the_other_has_stored() {
    let keys = Keys::new();
    let members = keys.members(&new_authority(cluster()));
    let next = Arc::new(NodeKey::generate());
    let mut now = members.clone();
    now.keys.insert(NodeId(1), Some(next.digest()));
    let (one, two, three) = (keys.trust(1, &now), keys.trust(2, &members), keys.trust(3, &now));
    one.add_key(next);
    for knows in [&two, &three] {
        meet(knows, &one, 1).await.0.unwrap();
    }
    assert_eq!(meet(&one, &three, 3).await.1, Some(PeerRelation::Member(NodeId(1))));

    assert_eq!(meet(&one, &two, 2).await.1, Some(PeerRelation::NonMember));
    let shown = one.key_for(NodeId(2)).unwrap();
    assert!(one.note_refused(NodeId(2), shown), "it has another");
    assert_eq!(meet(&one, &two, 2).await.1, Some(PeerRelation::Member(NodeId(1))));
    // Node 2 has caught up.
    let shown = one.key_for(NodeId(2)).unwrap();
    assert!(one.note_refused(NodeId(2), shown));
    assert_eq!(one.key_for(NodeId(2)), one.own_key());
}

#[tokio::test]
async fn replaced_authority_vouches_for_the_next_one_and_admits_nobody() {
    let keys = Keys::new();
    let former = new_authority(cluster());
    let (before, now) = (keys.members(&former), keys.members(&next_authority(cluster(), &former)));
    let without_three = |members: &Members| {
        let mut members = members.clone();
        members.keys.remove(&NodeId(3));
        Members { last_node_id: NodeId(2), ..members }
    };
    // Node 1 was away, and has heard neither of the next authority nor of node 3.
    let (one, three) = (keys.trust(1, &without_three(&before)), keys.trust(3, &now));
    assert_eq!(meet(&three, &one, 1).await.1, Some(PeerRelation::Member(NodeId(3))));
    meet(&one, &three, 3).await.0.unwrap();

    // Somebody stole the key of the former authority.
    let (two, thief) = (keys.trust(2, &without_three(&now)), keys.trust(3, &before));
    assert_eq!(meet(&thief, &two, 2).await.1, Some(PeerRelation::NonMember));
    assert!(meet(&two, &thief, 3).await.0.is_err());
}
