//! Serves HTTP on a listener. The time and size of a request head and the number of connections are limited, so that one client
//! cannot harm the others. Requests in progress are completed when the service stops.

mod accept;
mod bind;
mod connection;
mod held_body;
mod limits;
mod origin;
mod owner_only;
mod proxy;
mod refusals;

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use holm_trust::ConnectionSlots;
use hyper::server::conn::http1;
use hyper_util::rt::TokioTimer;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use self::accept::{Accept, Browsers, Remote};
pub use self::bind::{bind, bind_error};
use self::connection::Connection;
pub use self::held_body::HeldBody;
use self::limits::HEAD_BYTES;
pub use self::limits::Limits;
pub use self::origin::Origin;
pub use self::owner_only::IsOwnName;
pub use self::proxy::{IsProxy, PROXY_HEADERS, address_text};
use crate::audit::Audit;

/// Longest wait for requests under way when the service stops.
const GRACE: Duration = Duration::from_secs(4);
/// Pause after an accept that failed, mostly for want of file descriptors.
const PAUSE: Duration = Duration::from_millis(100);

/// Serves `router` until `stop` is cancelled.
pub async fn serve(
    mut listener: impl Accept,
    router: Router,
    limits: Limits,
    audit: Audit,
    is_proxy: IsProxy,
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
        let connection = Connection { from, place, http, router, audit, is_proxy: Arc::clone(&is_proxy) };
        open.spawn(connection.serve(opening, limits.head, stop.clone()));
    }
    drop(listener);
    open.close();
    let _ = tokio::time::timeout(GRACE, open.wait()).await;
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::path::Path;

    use axum::Extension;
    use axum::routing::get;
    use futures::StreamExt;
    use holm_model::{ClusterId, NodeId, Timestamp};
    use holm_trust::{Members, NodeKey, Trust, connect_pinned, new_authority};
    use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::task::JoinHandle;

    use super::*;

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
        let remote = Remote { listener, trust: Arc::new(trust), owner_only: None };
        let audit = Audit::unwritten(Path::new(""), Arc::new(Timestamp::default));
        let task = tokio::spawn(serve(remote, router, limits, audit, Arc::new(|_| false), stop.clone()));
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
}
