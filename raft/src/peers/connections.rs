//! Connections to the other members. Each peer has four lanes, so that a heartbeat never waits behind a snapshot or a
//! large entry. A lane connects when it is first used, and again, with growing pauses, after it broke.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::BoxFuture;
use holm_model::secret::Digest;
use holm_model::{ClusterId, NodeId};
use holm_trust::Trust;
use nix::sys::socket::{setsockopt, sockopt};
use parking_lot::Mutex;
use tarpc::client::RpcError;
use tarpc::context::Context;
use tokio::sync::{self, Semaphore};

use crate::host::runtime::Runtime;
use crate::host::wire::{Stream, tcp};
use crate::peers::calls::UNKNOWN_CALL;
use crate::peers::commit_notices::UrgentUntil;
use crate::peers::rpc::{CallRefusal, Caller, PeerClient, REQUESTS, transport};

/// Longest wait for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// A connection ends if sent bytes are not acknowledged for this long.
const SILENCE: Duration = Duration::from_secs(4);
/// First and longest pause between two attempts to connect.
const PAUSE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(640));
/// A node may have moved if it has not been at its recorded address for this long.
const GONE: Duration = Duration::from_secs(3);
/// Most snapshots sent at the same time.
const SNAPSHOTS: usize = 2;

/// The purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// Heartbeats and votes.
    Pulse,
    Log,
    Snapshot,
    /// Proposals, read indexes and all other calls.
    Calls,
}

/// Why a call got no reply.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    /// The call was not sent.
    #[error("cannot connect to node {node} at {addr}: {source}")]
    Connect { node: NodeId, addr: String, source: io::Error },
    #[error("the address of node {0} is unknown")]
    NoAddress(NodeId),
    /// The peer read only the call's envelope.
    #[error("node {0} refused the request: {1}")]
    Refused(NodeId, CallRefusal),
    /// The peer's release predates the call.
    #[error("node {0} runs an older release that does not support this request")]
    UnknownCall(NodeId),
    /// This node has another key, by which the peer may know it. The next call shows that one.
    #[error("node {0} does not recognise this node's key")]
    OtherKey(NodeId),
    #[error("node {0} did not respond in time")]
    Timeout(NodeId),
    /// The peer may or may not have received the call.
    #[error("the connection to node {0} was lost: {1}")]
    Broken(NodeId, RpcError),
}

impl CallError {
    /// Whether the peer certainly did not act on the call.
    pub(crate) fn is_certain(&self) -> bool {
        matches!(
            self,
            Self::Connect { .. }
                | Self::NoAddress(_)
                | Self::Refused(..)
                | Self::UnknownCall(_)
                | Self::OtherKey(_)
        )
    }
}

/// Connections to all other members, and their addresses.
pub(crate) struct Peers {
    cluster: ClusterId,
    node: NodeId,
    trust: Arc<Trust>,
    runtime: Runtime,
    peers: Mutex<BTreeMap<NodeId, Arc<Peer>>>,
    removed: Mutex<bool>,
    pub(crate) snapshots: Semaphore,
    pub(crate) urgency: UrgentUntil,
}

#[derive(Default)]
struct Peer {
    addrs: Mutex<Addrs>,
    lanes: [sync::Mutex<Connection>; 4],
}

/// Known addresses of a node. The replicated state comes first, and before it is known Raft's membership. If the node
/// is at neither address, it may have moved, and the state may need its vote to record that: then its own message
/// counts, or that of a member that hears it lead. Before all of them comes what an operator told this node, in turns with the
/// others while nobody is there.
#[derive(Default)]
struct Addrs {
    told: Option<String>,
    /// Since when the node has not been found at the address that an operator told.
    told_gone_since: Option<Instant>,
    state: Option<String>,
    membership: Option<String>,
    moved_to: Option<String>,
    /// Since when the node has not been found at its recorded address.
    gone_since: Option<Instant>,
}

impl Addrs {
    fn recorded(&self) -> Option<&String> {
        self.state.as_ref().or(self.membership.as_ref())
    }

    fn best(&self) -> Option<&String> {
        let turn = |since: Instant| since.elapsed().as_millis() / GONE.as_millis();
        if self.told.is_some() && self.told_gone_since.map_or(0, turn).is_multiple_of(2) {
            return self.told.as_ref();
        }
        let is_gone =
            self.recorded().is_none() || self.gone_since.is_some_and(|since| since.elapsed() >= GONE);
        self.moved_to.as_ref().filter(|_| is_gone).or(self.recorded())
    }

    /// Notes whether the node was found at `addr`.
    fn note(&mut self, addr: &str, is_there: bool) {
        if self.told.as_ref().is_some_and(|told| told == addr) {
            let since = self.told_gone_since.or_else(|| Some(Instant::now()));
            self.told_gone_since = since.filter(|_| !is_there);
            return;
        }
        if is_there && self.told_gone_since.is_some() {
            // The operator was mistaken.
            self.told = None;
        }
        if self.recorded().is_some_and(|recorded| recorded == addr) {
            self.gone_since = if is_there { None } else { self.gone_since.or_else(|| Some(Instant::now())) };
        } else if !is_there {
            self.moved_to.take_if(|moved_to| moved_to == addr);
        }
    }
}

#[derive(Default)]
struct Connection {
    client: Option<Connected>,
    pause: Duration,
    not_before: Option<Instant>,
}

#[derive(Clone)]
struct Connected {
    addr: String,
    is_encrypted: bool,
    /// The key of this node that the peer has seen.
    key: Option<Digest>,
    client: PeerClient,
}

impl Peers {
    pub(crate) fn new(cluster: ClusterId, node: NodeId, trust: Arc<Trust>) -> Self {
        let snapshots = Semaphore::new(SNAPSHOTS);
        Self {
            cluster,
            node,
            trust,
            runtime: Runtime::current(),
            peers: Mutex::default(),
            removed: Mutex::default(),
            snapshots,
            urgency: UrgentUntil::default(),
        }
    }

    fn peer(&self, node: NodeId) -> Arc<Peer> {
        Arc::clone(self.peers.lock().entry(node).or_default())
    }

    /// Learns the address of `node` from Raft's membership.
    pub(crate) fn learn_from_membership(&self, node: NodeId, addr: &str) {
        self.peer(node).addrs.lock().membership = Some(addr.to_owned());
    }

    /// Learns the address of `node` from the applied state.
    pub(crate) fn learn_from_state(&self, node: NodeId, addr: &str) {
        let peer = self.peer(node);
        let mut addrs = peer.addrs.lock();
        if addrs.state.as_deref() != Some(addr) {
            *addrs = Addrs {
                state: Some(addr.to_owned()),
                membership: addrs.membership.take(),
                ..Addrs::default()
            };
        }
    }

    /// Learns the address of `node` from an operator.
    pub(crate) fn learn_from_operator(&self, node: NodeId, addr: &str) {
        self.peer(node).addrs.lock().told = Some(addr.to_owned());
    }

    /// Whether `node` answered elsewhere than at the address that an operator told.
    pub(crate) fn is_found_elsewhere(&self, node: NodeId) -> bool {
        let peer = self.peer(node);
        let addrs = peer.addrs.lock();
        addrs.told.is_none() && addrs.told_gone_since.is_some()
    }

    /// Learns the new address of `node` from itself, or from a member that hears it lead.
    pub(crate) fn learn_from_member(&self, node: NodeId, addr: &str) {
        let peer = self.peer(node);
        let mut addrs = peer.addrs.lock();
        // A member that repeats the recorded address must not displace a new one.
        if addrs.recorded().is_none_or(|recorded| recorded != addr) {
            addrs.moved_to = Some(addr.to_owned());
        }
    }

    pub(crate) fn addr(&self, node: NodeId) -> Option<String> {
        let peer = self.peer(node);
        let addrs = peer.addrs.lock();
        addrs.best().cloned()
    }

    /// The other nodes that this node knows.
    pub(crate) fn known(&self) -> Vec<NodeId> {
        self.peers.lock().keys().copied().filter(|node| *node != self.node).collect()
    }

    /// Whether a peer said that this node was removed from the cluster.
    pub(crate) fn told_removed(&self) -> bool {
        *self.removed.lock()
    }

    /// Notes that this node was removed, by the applied state.
    pub(crate) fn note_removed(&self) {
        *self.removed.lock() = true;
    }

    /// Connects on the member's own runtime, since a connection stays on the runtime that opened it.
    fn connect(&self, node: NodeId, addr: &str, timeout: Duration) -> BoxFuture<'_, io::Result<PeerClient>> {
        let (trust, addr) = (Arc::clone(&self.trust), addr.to_owned());
        self.runtime.run(async move { connect(&trust, node, &addr, timeout).await }.boxed())
    }

    /// Calls `node` on `lane`; `call` gets the client, the context and the envelope.
    pub(crate) async fn call<T, F>(
        &self,
        node: NodeId,
        lane: Lane,
        timeout: Duration,
        call: impl FnOnce(PeerClient, Context, Caller) -> F,
    ) -> Result<T, CallError>
    where
        F: Future<Output = Result<Result<T, CallRefusal>, RpcError>>,
    {
        let begun = Instant::now();
        let peer = self.peer(node);
        let addr = self.addr(node).ok_or(CallError::NoAddress(node))?;
        let connected = tokio::time::timeout(timeout, peer.lanes[lane as usize].lock()).await;
        let client = match connected {
            Ok(mut connection) => connection.client(self, node, &addr, timeout).await,
            Err(_) => Err(io::Error::from(io::ErrorKind::TimedOut)),
        };
        let connected = client.map_err(|source| {
            // During a pause between two attempts no connection is tried, so it says nothing about the address.
            if source.kind() != io::ErrorKind::NotConnected {
                peer.addrs.lock().note(&addr, false);
            }
            CallError::Connect { node, addr: addr.clone(), source }
        })?;
        let left = timeout.saturating_sub(begun.elapsed());
        let caller = Caller::new(self.cluster, self.node, node);
        match within(left, call(connected.client, context(left), caller)).await {
            Ok(Ok(value)) => {
                peer.addrs.lock().note(&addr, true);
                Ok(value)
            }
            Ok(Err(refused)) => {
                if refused == CallRefusal::Removed {
                    self.note_removed();
                }
                if matches!(refused, CallRefusal::WrongNode(_) | CallRefusal::WrongCluster(_)) {
                    peer.addrs.lock().note(&addr, false);
                }
                if refused == CallRefusal::NoCertificate
                    && let Some(key) = connected.key
                    && self.trust.note_refused(node, key)
                {
                    let mut connection = peer.lanes[lane as usize].lock().await;
                    // Another call may have connected anew already.
                    connection.client.take_if(|client| client.key == Some(key));
                    return Err(CallError::OtherKey(node));
                }
                Err(CallError::Refused(node, refused))
            }
            Err(RpcError::Server(error)) if error.kind == UNKNOWN_CALL => Err(CallError::UnknownCall(node)),
            // The peer did not act on the call, because there were too many calls at once.
            Err(RpcError::Server(error)) => Err(CallError::Refused(node, CallRefusal::Failed(error.detail))),
            Err(RpcError::DeadlineExceeded) => {
                // Raft's own calls have short deadlines and are repeated: a fresh connection finds the way back after a
                // partition sooner. Other calls may simply be slow, and share their connection.
                if lane != Lane::Calls {
                    peer.lanes[lane as usize].lock().await.client = None;
                }
                Err(CallError::Timeout(node))
            }
            Err(error) => {
                peer.lanes[lane as usize].lock().await.client = None;
                Err(CallError::Broken(node, error))
            }
        }
    }
}

impl Connection {
    async fn client(
        &mut self,
        peers: &Peers,
        node: NodeId,
        addr: &str,
        timeout: Duration,
    ) -> io::Result<Connected> {
        let trust = &peers.trust;
        // A plain connection ends when the cluster is no longer open: the key of its authority must not go over it.
        let is_good =
            |connected: &&Connected| connected.addr == addr && (connected.is_encrypted || !trust.encrypts());
        if let Some(connected) = self.client.as_ref().filter(is_good) {
            return Ok(connected.clone());
        }
        self.client = None;
        if self.not_before.is_some_and(|at| Instant::now() < at) {
            return Err(io::Error::new(
                io::ErrorKind::NotConnected,
                "the previous connection attempt failed a moment ago",
            ));
        }
        let (is_encrypted, key) = (trust.encrypts(), trust.key_for(node));
        match peers.connect(node, addr, timeout.min(CONNECT_TIMEOUT)).await {
            Ok(client) => {
                self.pause = Duration::ZERO;
                self.not_before = None;
                let connected = Connected { addr: addr.to_owned(), is_encrypted, key, client };
                self.client = Some(connected.clone());
                Ok(connected)
            }
            Err(error) => {
                self.pause = (self.pause * 2).clamp(PAUSE.0, PAUSE.1);
                self.not_before = Some(Instant::now() + self.pause);
                Err(error)
            }
        }
    }
}

/// Connects to `node`, which should listen on `addr`.
pub(crate) async fn connect(
    trust: &Trust,
    node: NodeId,
    addr: &str,
    timeout: Duration,
) -> io::Result<PeerClient> {
    open(addr, timeout, |stream| trust.connect(stream, node)).await
}

/// Connects to the node on `addr`; `begin` begins to speak with it.
pub(crate) async fn open<F>(
    addr: &str,
    timeout: Duration,
    begin: impl FnOnce(Stream) -> F,
) -> io::Result<PeerClient>
where
    F: Future<Output = io::Result<holm_trust::Stream<Stream>>>,
{
    let begun = async {
        let stream = Stream::connect(addr).await?;
        prepare(&stream)?;
        begin(stream).await
    };
    let stream = tokio::time::timeout(timeout, begun)
        .await
        .map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
    let mut config = tarpc::client::Config::default();
    config.max_in_flight_requests = REQUESTS;
    Ok(PeerClient::new(config, transport(stream)).spawn())
}

/// Sets the socket's time-outs, so that a dead peer is noticed even without traffic.
pub(crate) fn prepare(stream: &Stream) -> io::Result<()> {
    let Some(stream) = tcp(stream) else { return Ok(()) };
    let silence_ms = u32::try_from(SILENCE.as_millis()).expect("a few seconds");
    stream.set_nodelay(true)?;
    setsockopt(stream, sockopt::TcpUserTimeout, &silence_ms)?;
    setsockopt(stream, sockopt::KeepAlive, &true)?;
    setsockopt(stream, sockopt::TcpKeepIdle, &2)?;
    setsockopt(stream, sockopt::TcpKeepInterval, &1)?;
    setsockopt(stream, sockopt::TcpKeepCount, &3)?;
    Ok(())
}

/// The reply to a call, if it comes within `timeout` of the call. The deadline in its [`context`] counts from the
/// moment the call is written, which a peer that reads nothing delays for ever.
pub(crate) fn within<T>(
    timeout: Duration,
    call: impl Future<Output = Result<T, RpcError>>,
) -> impl Future<Output = Result<T, RpcError>> {
    // Boxed, since the future is large, and every caller's future contains it. An `async fn` would keep room for its argument too.
    tokio::time::timeout(timeout, Box::pin(call))
        .map(|reply| reply.unwrap_or(Err(RpcError::DeadlineExceeded)))
}

/// The context of a call that ends after `timeout`, for the caller and the peer.
pub(crate) fn context(timeout: Duration) -> Context {
    let mut context = tarpc::context::current();
    context.deadline = Instant::now() + timeout;
    context
}
