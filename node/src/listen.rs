//! Serves HTTP on a listener with bounds that keep one client from hurting the rest: limits for time and size of the head of a
//! request, and a limit on open connections. Ends gracefully: requests under way are answered.

mod connection;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use axum::Router;
use futures::future::{BoxFuture, ready};
use holm_model::NodeId;
use holm_model::secret::Digest;
use holm_trust::{ConnectionSlots, Peer, PeerRelation, Trust};
use hyper::server::conn::http1;
use hyper_util::rt::TokioTimer;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::socket::{setsockopt, sockopt};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UnixListener};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::connection::Connection;
pub use self::connection::HeldBody;
use crate::audit::Audit;
use crate::health::{Carrier, carriers};

/// Bounds on the clients of one listener.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Time for the head of a request; a slower client is disconnected, and so is an idle one.
    pub head: Duration,
    /// Most open connections. A further one takes the place of an idle one, and waits while all are busy.
    pub connections: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { head: Duration::from_secs(30), connections: 2048 }
    }
}

impl Limits {
    /// The limits where this process may open as many files as the host allows, which it does from now on. The connections of
    /// both services take half of them at most: the log of the cluster must never lack one.
    pub fn of_this_host() -> Self {
        let files = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(_, most)| {
            setrlimit(Resource::RLIMIT_NOFILE, most, most)?;
            Ok(most)
        });
        let limits = Self::default();
        let connections = files.map_or(limits.connections, |files| {
            usize::try_from(files / 4).map_or(limits.connections, |most| most.min(limits.connections))
        });
        Self { connections, ..limits }
    }
}

/// Largest head of a request, in bytes: its first line and its headers. `hyper` accepts up to twice as much if it arrives at once.
const HEAD_BYTES: usize = 64 << 10;

/// Most connections that wait to be accepted, if `net.core.somaxconn` allows as many.
const BACKLOG: u32 = 2048;
/// Longest wait for requests under way when the service stops.
const GRACE: Duration = Duration::from_secs(4);
/// Pause after an accept that failed, mostly for want of file descriptors.
const PAUSE: Duration = Duration::from_millis(100);

/// The source of a request. Every request has it as an extension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The Unix socket: root.
    Local,
    /// The top of this cluster, over a connection that this node opened. It says on whose behalf it asks.
    Top,
    /// The network. `node` is the member whose certificate the client showed, `holder` tells the key of any other certificate.
    Remote { address: SocketAddr, encrypted: bool, node: Option<NodeId>, holder: Option<Digest> },
}

/// The other end of a connection.
#[derive(Clone, Debug)]
pub enum Client {
    Local,
    Remote { address: SocketAddr, peer: Peer, trust: Arc<Trust> },
}

impl Client {
    /// The origin of the client's next request. None if that is plain text and the cluster is closed.
    fn origin(&self) -> Option<Origin> {
        let Self::Remote { address, peer, trust } = self else { return Some(Origin::Local) };
        let encrypted = *peer != Peer::Plain;
        let node = match trust.standing(peer) {
            // Not a node that this one has yet to hear of: REST believes what a node says of its callers.
            PeerRelation::Member(node) if trust.members().keys.contains_key(&node) => Some(node),
            PeerRelation::NonMember if !encrypted => return None,
            _ => None,
        };
        let holder = peer.holder().filter(|_| node.is_none());
        Some(Origin::Remote { address: *address, encrypted, node, holder })
    }
}

/// A connection that was accepted, and is not ready for requests before its client has said something.
type Opening<S> = BoxFuture<'static, io::Result<(S, Client)>>;

type Accepted<S> = (Option<SocketAddr>, Opening<S>);

/// A listener, of TCP or of a Unix socket.
pub trait Accept: Send + 'static {
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;

    /// Waits for the next connection. The Unix socket has no addresses.
    fn accept(&mut self) -> impl Future<Output = io::Result<Accepted<Self::Stream>>> + Send;
}

/// Clients over the network, in plain text or by TLS, as the cluster has it.
pub struct Remote {
    pub listener: TcpListener,
    pub trust: Arc<Trust>,
}

/// Ends a connection whose client has been unreachable for two minutes. Otherwise a node that waits for bytes over a cut link, as a
/// top does for the disk of a moving VM, would wait forever.
fn keep_alive(stream: &TcpStream) -> nix::Result<()> {
    setsockopt(stream, sockopt::KeepAlive, &true)?;
    setsockopt(stream, sockopt::TcpKeepIdle, &60)?;
    setsockopt(stream, sockopt::TcpKeepInterval, &10)?;
    setsockopt(stream, sockopt::TcpKeepCount, &6)
}

impl Accept for Remote {
    type Stream = holm_trust::Stream<TcpStream>;

    async fn accept(&mut self) -> io::Result<Accepted<Self::Stream>> {
        let (stream, address) = self.listener.accept().await?;
        stream.set_nodelay(true)?;
        keep_alive(&stream)?;
        let trust = Arc::clone(&self.trust);
        let opening = async move {
            let stream = trust.accept(stream).await?;
            let peer = stream.peer();
            Ok((stream, Client::Remote { address, peer, trust }))
        };
        Ok((Some(address), Box::pin(opening)))
    }
}

impl Accept for UnixListener {
    type Stream = tokio::net::UnixStream;

    async fn accept(&mut self) -> io::Result<Accepted<Self::Stream>> {
        let (stream, _) = UnixListener::accept(self).await?;
        Ok((None, Box::pin(ready(Ok((stream, Client::Local))))))
    }
}

/// Listens on `address`. Tokio's own backlog is 128: of more clients that come at once, Linux lets the rest try again after a second.
pub fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// The error of a service that cannot listen: names the line of the settings with the address, and the remedy.
pub fn refusal(service: &str, address: SocketAddr, settings: &Path, error: io::Error) -> anyhow::Error {
    let here = carriers().unwrap_or_default();
    refusal_on(&here, service, address, settings, error)
}

fn refusal_on(
    here: &[Carrier],
    service: &str,
    address: SocketAddr,
    settings: &Path,
    error: io::Error,
) -> anyhow::Error {
    let line = format!("`{service}.listen` in {}", settings.display());
    match error.kind() {
        io::ErrorKind::AddrNotAvailable => {
            let here: Vec<_> =
                here.iter().map(|carrier| format!("{} ({})", carrier.address, carrier.interface)).collect();
            let here = here.join(", ");
            anyhow!(
                "{line} is {address}, an address that this host does not have. It has {here}. `holmd set-address \
                 --{service}-listen IP:PORT` changes it, and the other nodes learn of it; if they moved too, add `--member \
                 NAME=HOST:PORT` for one of them"
            )
        }
        io::ErrorKind::AddrInUse => {
            anyhow!("{line} is {address}, where another process listens: end that, or choose another port")
        }
        _ => anyhow::Error::from(error).context(format!("cannot listen on {address}, which is {line}")),
    }
}

/// Serves `router` until `stop` is cancelled.
pub async fn serve(
    mut listener: impl Accept,
    router: Router,
    limits: Limits,
    audit: Audit,
    stop: CancellationToken,
) {
    let open = TaskTracker::new();
    let places = ConnectionSlots::new(limits.connections);
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(limits.head).max_buf_size(HEAD_BYTES);
    loop {
        let next = async {
            let (from, opening) = listener.accept().await?;
            let address = from.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |from| from.ip());
            io::Result::Ok((from, opening, Arc::new(places.enter(address).await)))
        };
        let (from, opening, place) = tokio::select! {
            () = stop.cancelled() => break,
            accepted = next => match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(PAUSE).await;
                    continue;
                }
            },
        };
        let (http, router, audit) = (http.clone(), router.clone(), audit.clone());
        let connection = Connection { from, place, http, router, audit };
        open.spawn(connection.serve(opening, limits.head, stop.clone()));
    }
    drop(listener);
    open.close();
    let _ = tokio::time::timeout(GRACE, open.wait()).await;
}

#[cfg(test)]
mod tests {
    use axum::Extension;
    use axum::routing::get;
    use futures::StreamExt;
    use holm_model::{ClusterId, Timestamp};
    use holm_trust::{Members, NodeKey, connect_pinned, new_authority};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::task::JoinHandle;

    use super::*;

    #[test]
    fn missing_listen_address_is_refused_with_its_setting_and_the_addresses_of_the_host() {
        let carrier = |interface: &str, address: &str| Carrier {
            interface: interface.to_owned(),
            address: address.parse().unwrap(),
            is_up: true,
            has_carrier: true,
        };
        let here = [carrier("lo", "127.0.0.1"), carrier("eth0", "192.0.2.7")];
        let refusal = |kind: io::ErrorKind| {
            let (lost, settings) = ("192.0.2.1:7461".parse().unwrap(), Path::new("/var/lib/holm/holmd.toml"));
            refusal_on(&here, "peer", lost, settings, kind.into()).to_string()
        };
        assert_eq!(
            refusal(io::ErrorKind::AddrNotAvailable),
            "`peer.listen` in /var/lib/holm/holmd.toml is 192.0.2.1:7461, an address that this host does not have. It has \
             127.0.0.1 (lo), 192.0.2.7 (eth0). `holmd set-address --peer-listen IP:PORT` changes it, and the other nodes learn \
             of it; if they moved too, add `--member NAME=HOST:PORT` for one of them"
        );
        assert!(refusal(io::ErrorKind::AddrInUse).ends_with("end that, or choose another port"));
    }

    const REQUEST: &[u8] = b"GET / HTTP/1.1\r\nHost: a\r\n\r\n";

    async fn start(limits: Limits) -> (SocketAddr, CancellationToken, JoinHandle<()>) {
        start_trusting(Trust::plain(ClusterId::default(), NodeId(1)), limits).await
    }

    async fn start_trusting(trust: Trust, limits: Limits) -> (SocketAddr, CancellationToken, JoinHandle<()>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let who = |Extension(origin): Extension<Origin>| async move {
            let Origin::Remote { encrypted, node, .. } = origin else { panic!("{origin:?}") };
            format!("encrypted: {encrypted}, node: {node:?}")
        };
        let endless = get(|| async {
            let begun = futures::stream::iter([io::Result::Ok("a")]);
            axum::body::Body::from_stream(begun.chain(futures::stream::pending()))
        });
        let router = Router::new().route("/", get(|| async { "well" })).route("/who", get(who));
        let router = router.route("/endless", endless);
        let stop = CancellationToken::new();
        let remote = Remote { listener, trust: Arc::new(trust) };
        let audit = Audit::unwritten(Path::new(""), Arc::new(Timestamp::default));
        let task = tokio::spawn(serve(remote, router, limits, audit, stop.clone()));
        (address, stop, task)
    }

    async fn ask(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> String {
        stream.write_all(b"GET /who HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    }

    #[tokio::test]
    async fn closed_cluster_answers_over_tls_and_knows_its_nodes() {
        let cluster = ClusterId::default();
        let authority = new_authority(cluster);
        let fingerprint = authority.certificate.fingerprint();
        let keys = [1, 2].map(|_| Arc::new(NodeKey::generate()));
        let mut members = Members::closed(cluster, authority);
        members.keys = (1..).map(NodeId).zip(keys.iter().map(|key| Some(key.digest()))).collect();
        members.last_node_id = NodeId(2);
        let [one, two] = [1, 2]
            .map(|node| Trust::new(NodeId(node), keys[node as usize - 1].clone(), &[], members.clone()));
        let (address, stop, task) = start_trusting(one, Limits::default()).await;
        let connect = || async { TcpStream::connect(address).await.unwrap() };

        let by_node = ask(two.connect(connect().await, NodeId(1)).await.unwrap()).await;
        assert!(by_node.ends_with("encrypted: true, node: Some(NodeId(2))"), "{by_node}");
        let stranger = connect_pinned(connect().await, fingerprint, &NodeKey::generate()).await.unwrap();
        let by_stranger = ask(stranger).await;
        assert!(by_stranger.ends_with("encrypted: true, node: None"), "{by_stranger}");
        let plain = ask(connect().await).await;
        assert!(plain.starts_with("HTTP/1.1 426 ") && plain.contains("holm login"), "{plain}");
        stop.cancel();
        task.await.unwrap();
    }

    #[tokio::test]
    async fn client_that_never_ends_its_request_is_disconnected() {
        let limits = Limits { head: Duration::from_millis(50), ..Limits::default() };
        let (address, stop, task) = start(limits).await;
        let mut slow = TcpStream::connect(address).await.unwrap();
        slow.write_all(b"GET / HT").await.unwrap();
        let mut answer = Vec::new();
        slow.read_to_end(&mut answer).await.unwrap();
        assert!(!answer.ends_with(b"well"), "{answer:?}");
        stop.cancel();
        task.await.unwrap();
    }

    #[tokio::test]
    async fn idle_connection_makes_room_for_a_new_one_and_a_busy_one_does_not() {
        let (address, stop, task) = start(Limits { connections: 1, ..Limits::default() }).await;
        let mut idle = TcpStream::connect(address).await.unwrap();
        idle.write_all(REQUEST).await.unwrap();
        let mut buffer = [0; 512];
        assert!(idle.read(&mut buffer).await.unwrap() > 0);
        let mut busy = TcpStream::connect(address).await.unwrap();
        busy.write_all(b"GET /endless HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
        assert!(busy.read(&mut buffer).await.unwrap() > 0);
        assert_eq!(idle.read(&mut buffer).await.unwrap(), 0);
        let mut third = TcpStream::connect(address).await.unwrap();
        third.write_all(REQUEST).await.unwrap();
        let early = tokio::time::timeout(Duration::from_millis(50), third.read(&mut buffer)).await;
        assert!(early.is_err(), "the third was served beside a request under way");
        drop(busy);
        assert!(third.read(&mut buffer).await.unwrap() > 0);
        stop.cancel();
        task.await.unwrap();
    }

    #[tokio::test]
    async fn a_stop_ends_idle_connections_at_once() {
        let (address, stop, task) = start(Limits::default()).await;
        let mut idle = TcpStream::connect(address).await.unwrap();
        idle.write_all(REQUEST).await.unwrap();
        assert!(idle.read(&mut [0; 512]).await.unwrap() > 0);
        stop.cancel();
        task.await.unwrap();
        assert_eq!(idle.read(&mut [0; 512]).await.unwrap(), 0);
    }

    #[tokio::test]
    async fn three_hundred_clients_connect_before_the_first_is_accepted() {
        let listener = bind(([127, 0, 0, 1], 0).into()).unwrap();
        let clients = (0..300).map(|_| TcpStream::connect(listener.local_addr().unwrap()));
        let connected =
            tokio::time::timeout(Duration::from_secs(30), futures::future::try_join_all(clients)).await;
        assert_eq!(connected.unwrap().unwrap().len(), 300);
    }
}
