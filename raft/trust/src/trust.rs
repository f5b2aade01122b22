//! The members that a running node trusts: follows the replicated state, and opens and accepts connections by it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use holm_model::access::{AccessMode, Authority};
use holm_model::secret::{Certificate, Digest};
use holm_model::{ClusterId, NodeId, State};
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, CommonState, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::certificate::{NodeKey, Subject};
use crate::members::Members;
use crate::peer::{Peer, PeerCertificate, PeerRelation};
use crate::read_ahead::ReadAhead;
use crate::stream::{Socket, Stream};
use crate::tls;

/// First byte of every TLS connection. No connection of ours in plain text begins with it: neither HTTP nor a frame of 369 MB.
const HANDSHAKE: u8 = 0x16;

/// The members that this node trusts. All services of a running node share one.
#[derive(Debug)]
pub struct Trust {
    node: NodeId,
    current: watch::Sender<Arc<TrustState>>,
    /// Keys of this node that other nodes refused: they do not know them yet, or no longer.
    refused: Mutex<BTreeMap<NodeId, BTreeSet<Digest>>>,
    /// See [`TrustState::encrypts`]; asked for every call to a peer.
    encrypts: AtomicBool,
}

#[derive(Debug)]
struct TrustState {
    members: Arc<Members>,
    hosts: Vec<String>,
    /// Keys of this node, the oldest first; none where nothing is ever encrypted, as in a simulation. Nodes that were away
    /// while it made a new one know it by an earlier one.
    keys: Vec<Arc<NodeKey>>,
    tls: Option<Tls>,
}

#[derive(Clone, Debug)]
struct Tls {
    server: Arc<ServerConfig>,
    /// By the key that it shows: that which the cluster knows first, then the newest.
    clients: Vec<(Digest, Arc<ClientConfig>)>,
}

impl Trust {
    /// Of `node`, which holds `key` and is reached at `hosts`, names or addresses without ports.
    pub fn new(node: NodeId, key: Arc<NodeKey>, hosts: &[&str], members: Members) -> Self {
        let (hosts, keys) = (owned(hosts), vec![key]);
        let tls = Some(Tls::new(&keys, node, &hosts, &members));
        Self::of(node, TrustState { members: Arc::new(members), hosts, keys, tls })
    }

    /// Trust of a node that speaks plain text only, to every other.
    pub fn plain(cluster: ClusterId, node: NodeId) -> Self {
        let members = Arc::new(Members::unknown(cluster));
        Self::of(node, TrustState { members, hosts: Vec::new(), keys: Vec::new(), tls: None })
    }

    fn of(node: NodeId, current: TrustState) -> Self {
        let encrypts = AtomicBool::new(current.encrypts());
        Self { node, current: watch::Sender::new(Arc::new(current)), refused: Mutex::default(), encrypts }
    }

    /// Adds a newer key of this node. It is shown once the cluster knows it, and the earlier ones to nodes that do not.
    pub fn add_key(&self, key: Arc<NodeKey>) {
        self.current.send_modify(|current| {
            let keys: Vec<_> = current.keys.iter().cloned().chain([key]).collect();
            let (members, hosts) = (Arc::clone(&current.members), current.hosts.clone());
            let tls = Some(Tls::new(&keys, self.node, &hosts, &members));
            *current = Arc::new(TrustState { members, hosts, keys, tls });
        });
    }

    fn current(&self) -> Arc<TrustState> {
        Arc::clone(&self.current.borrow())
    }

    /// All keys of this node, the oldest first.
    pub fn keys(&self) -> Vec<Arc<NodeKey>> {
        self.current.borrow().keys.clone()
    }

    /// Digest of this node's newest key, which the replicated state has or is to have.
    pub fn own_key(&self) -> Option<Digest> {
        self.current.borrow().keys.last().map(|key| key.digest())
    }

    /// The key of this node that [`connect`](Self::connect) shows to `node`.
    pub fn key_for(&self, node: NodeId) -> Option<Digest> {
        let current = self.current.borrow();
        let clients = &current.tls.as_ref()?.clients;
        let refused = self.refused.lock();
        let is_refused = |key: &Digest| refused.get(&node).is_some_and(|refused| refused.contains(key));
        clients
            .iter()
            .map(|(key, _)| *key)
            .find(|key| !is_refused(key))
            .or(clients.first().map(|(key, _)| *key))
    }

    /// Notes that `node` does not know `key` as that of this node. Whether another key may be the one that it knows.
    pub fn note_refused(&self, node: NodeId, key: Digest) -> bool {
        let keys: BTreeSet<_> = self.current.borrow().keys.iter().map(|key| key.digest()).collect();
        let mut refused = self.refused.lock();
        let by_node = refused.entry(node).or_default();
        by_node.insert(key);
        // It refused the others before it learned of one of them.
        if keys.is_subset(by_node) {
            *by_node = if keys.len() > 1 { [key].into() } else { BTreeSet::new() };
        }
        keys.len() > 1
    }

    /// The credentials that the cluster requires. Valid from the start of the process on, whereas the applied state may lag.
    pub fn mode(&self) -> AccessMode {
        if self.encrypts() { self.current.borrow().members.mode } else { AccessMode::Open }
    }

    /// Whether this node encrypts what it says to others.
    pub fn encrypts(&self) -> bool {
        self.encrypts.load(Ordering::Relaxed)
    }

    /// The members that this node knows.
    pub fn members(&self) -> Arc<Members> {
        Arc::clone(&self.current.borrow().members)
    }

    /// Reports every change of the members.
    pub fn watch(&self) -> MemberWatcher {
        MemberWatcher(self.current.subscribe())
    }

    /// Trusts the members of `state` from now on, if it is not older than what is known, and answers to `hosts`: names or
    /// addresses without ports. Cheap while nothing has changed.
    pub fn follow(&self, state: &State, hosts: &[&str]) {
        if self.current.borrow().keys.is_empty() || !self.current.borrow().differs_from(state, hosts) {
            return;
        }
        self.current.send_if_modified(|current| {
            // Another task may have been here with a later state.
            if !current.differs_from(state, hosts) {
                return false;
            }
            let news = Members::of(state).filter(|_| current.members.differ_from(state)).map(Arc::new);
            let members = news.unwrap_or_else(|| Arc::clone(&current.members));
            // A certificate stays good until what it says is no longer so.
            let is_good = current.members.authority == members.authority
                && current.members.keys.get(&self.node) == members.keys.get(&self.node)
                && current.hosts == hosts;
            let tls = current.tls.clone().filter(|_| is_good);
            let (hosts, keys) = (owned(hosts), current.keys.clone());
            let tls = Some(tls.unwrap_or_else(|| Tls::new(&keys, self.node, &hosts, &members)));
            *current = Arc::new(TrustState { members, hosts, keys, tls });
            self.encrypts.store(current.encrypts(), Ordering::Relaxed);
            true
        });
    }

    /// Finds the present relation of `peer` to the cluster.
    pub fn standing(&self, peer: &Peer) -> PeerRelation {
        if *peer == Peer::Plain && !self.encrypts() {
            return PeerRelation::Unchecked;
        }
        self.current.borrow().members.standing(peer)
    }

    /// Accepts a connection, plain text or TLS, whose other end speaks first. Takes as long as that lets it: callers limit it.
    /// It refuses no client: [`standing`](Self::standing) judges the other end at each call anew.
    ///
    /// # Errors
    /// When the handshake fails.
    pub async fn accept<S: Socket>(&self, mut socket: S) -> io::Result<Stream<S>> {
        if socket.first_byte().await? != Some(HANDSHAKE) {
            return Ok(Stream::plain(socket));
        }
        let current = self.current();
        let Some(tls) = &current.tls else { return Ok(Stream::plain(socket)) };
        // Boxed, so that plain connections need not hold the room.
        let stream =
            Box::pin(TlsAcceptor::from(Arc::clone(&tls.server)).accept(ReadAhead::new(socket))).await?;
        let peer = current.shown(stream.get_ref().1);
        Ok(Stream::encrypted(stream, peer))
    }

    /// Begins to speak with `node` over `socket`, encrypted unless the cluster is open.
    ///
    /// # Errors
    /// When the handshake fails, and when somebody else is at the other end.
    pub async fn connect<S: Socket>(&self, socket: S, node: NodeId) -> io::Result<Stream<S>> {
        self.begin(socket, Some(node)).await
    }

    /// Begins to speak with whichever member is at the other end of `socket`.
    ///
    /// # Errors
    /// As [`connect`](Self::connect).
    pub async fn connect_to_any<S: Socket>(&self, socket: S) -> io::Result<Stream<S>> {
        self.begin(socket, None).await
    }

    async fn begin<S: Socket>(&self, socket: S, node: Option<NodeId>) -> io::Result<Stream<S>> {
        if !self.encrypts() {
            return Ok(Stream::plain(socket));
        }
        let current = self.current();
        let Some(tls) = &current.tls else { return Ok(Stream::plain(socket)) };
        let key = node.and_then(|node| self.key_for(node));
        let client = tls.clients.iter().find(|(shown, _)| Some(*shown) == key).or(tls.clients.first());
        let (_, client) = client.expect("a node that encrypts has a key");
        let connector = TlsConnector::from(Arc::clone(client));
        let name = node.map_or_else(nobody, |node| current.members.name_of(node));
        let stream = Box::pin(connector.connect(name, ReadAhead::new(socket))).await?;
        let peer = current.shown(stream.get_ref().1);
        match current.members.standing(&peer) {
            // The state forgets a node before Raft's membership does: until then Raft may need its vote, or its log.
            PeerRelation::Member(found) | PeerRelation::Removed(found) if Some(found) == node => {
                Ok(Stream::encrypted(stream, peer))
            }
            PeerRelation::Member(_) if node.is_none() => Ok(Stream::encrypted(stream, peer)),
            PeerRelation::Member(found) => {
                Err(io::Error::other(format!("the address belongs to node {found}")))
            }
            PeerRelation::Unchecked | PeerRelation::Removed(_) | PeerRelation::NonMember => {
                Err(io::Error::other("the peer's certificate does not belong to a member of this cluster"))
            }
        }
    }
}

/// Tells when the members have changed, or what is known of them.
#[derive(Debug)]
pub struct MemberWatcher(watch::Receiver<Arc<TrustState>>);

impl MemberWatcher {
    /// Waits for a change since the last call; the first call waits for one since [`Trust::watch`].
    pub async fn next(&mut self) {
        if self.0.changed().await.is_err() {
            std::future::pending().await
        }
    }
}

/// Speaks with a member of the cluster whose authority has `fingerprint`, as the holder of `key`, which is no node yet.
///
/// # Errors
/// When the handshake fails, and when no such member is at the other end.
pub async fn connect_pinned<S: AsyncRead + AsyncWrite + Unpin>(
    socket: S,
    fingerprint: Digest,
    key: &NodeKey,
) -> io::Result<Stream<S>> {
    connect_with_key(socket, Some(fingerprint), key).await
}

/// Proves `key` to another cluster. Without a fingerprint, which an open cluster lacks, the other end is not verified.
///
/// # Errors
/// As for [`connect_pinned`].
pub async fn connect_with_key<S: AsyncRead + AsyncWrite + Unpin>(
    socket: S,
    fingerprint: Option<Digest>,
    key: &NodeKey,
) -> io::Result<Stream<S>> {
    let chain = chain(&Subject { cluster: ClusterId::default(), node: None, hosts: &[] }, key, None);
    let config = match fingerprint {
        Some(fingerprint) => tls::client_pinned(fingerprint, key, chain),
        None => tls::client(&tls::Identity { key, chain }),
    };
    let stream = Box::pin(TlsConnector::from(config).connect(nobody(), ReadAhead::new(socket))).await?;
    Ok(Stream::encrypted(stream, Peer::Encrypted(None)))
}

fn owned(hosts: &[&str]) -> Vec<String> {
    hosts.iter().map(|host| (*host).to_owned()).collect()
}

/// Certificates are not held against the name under which their node was reached. An address is not sent.
fn nobody() -> ServerName<'static> {
    ServerName::IpAddress(Ipv4Addr::UNSPECIFIED.into())
}

impl Members {
    /// The name by which `node` is asked for the certificate of the key that is known here.
    fn name_of(&self, node: NodeId) -> ServerName<'static> {
        let name = self.keys.get(&node).copied().flatten().map(|key| ServerName::try_from(tls::name_of(key)));
        name.and_then(Result::ok).unwrap_or_else(nobody)
    }
}

/// The node's certificate, and behind it that of the authority, which clients that know its fingerprint look for. For clients
/// that know the former authority follow its voucher and its certificate.
fn chain(
    subject: &Subject<'_>,
    key: &NodeKey,
    authority: Option<&Authority>,
) -> Vec<CertificateDer<'static>> {
    let der = |certificate: &Certificate| CertificateDer::from(certificate.der().to_vec());
    let own = der(&subject.certificate(key, authority));
    let former = authority.and_then(|authority| authority.former.as_ref());
    let authorities = authority.map(|authority| &authority.certificate).into_iter();
    let authorities =
        authorities.chain(former.into_iter().flat_map(|former| [&former.voucher, &former.certificate]));
    [own].into_iter().chain(authorities.map(der)).collect()
}

impl Tls {
    fn new(keys: &[Arc<NodeKey>], node: NodeId, hosts: &[String], members: &Members) -> Self {
        let subject = Subject { cluster: members.cluster, node: Some(node), hosts };
        let known = members.keys.get(&node).copied().flatten();
        let (known, others): (Vec<_>, Vec<_>) =
            keys.iter().rev().partition(|key| Some(key.digest()) == known);
        let identity = |key: &'_ Arc<NodeKey>| chain(&subject, key, members.authority.as_ref());
        let identities: Vec<_> =
            known.into_iter().chain(others).map(|key| tls::Identity { key, chain: identity(key) }).collect();
        let clients = identities.iter().map(|identity| (identity.key.digest(), tls::client(identity)));
        Self { server: tls::server(&identities), clients: clients.collect() }
    }
}

impl TrustState {
    fn differs_from(&self, state: &State, hosts: &[&str]) -> bool {
        self.members.differ_from(state) || self.hosts != hosts
    }

    /// From the beginning of the switch on, for ever: a cluster that is opened again must tell so members that accept
    /// only TLS yet.
    fn encrypts(&self) -> bool {
        self.tls.is_some() && (self.members.mode != AccessMode::Open || self.members.authority.is_some())
    }

    /// The other end of a connection after its handshake, in which it proved to hold its key.
    fn shown(&self, connection: &CommonState) -> Peer {
        let chain = connection.peer_certificates().unwrap_or_default();
        Peer::Encrypted(PeerCertificate::read(chain, self.members.authority.as_ref()))
    }
}
