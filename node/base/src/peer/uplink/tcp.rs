//! TCP connections that do not depend on the discovery of the path's MTU, which fails wherever a router drops ICMP.

use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use futures::FutureExt;
use futures::future::select_ok;
use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::{TcpSocket, lookup_host};
use tokio::time::{sleep, timeout};

use crate::peer::frames::Socket;
use crate::peer::transport::{detect_dead_link, timed_out};

/// Fits every path that can carry IPv6. The limit applies in both directions.
pub const SEGMENT_BYTES: u32 = 1_220;
/// Fits the packets that every IPv4 host must accept.
const SMALL_SEGMENT_BYTES: u32 = 536;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The time between the attempts at the addresses of one name, for example on an uplink with broken IPv6.
const NEXT_ADDRESS: Duration = Duration::from_millis(500);

pub struct Connection {
    pub socket: Box<dyn Socket>,
    /// The socket below all tunnels.
    pub tcp: OwnedFd,
}

pub async fn connect(address: &str, is_small: bool) -> io::Result<Connection> {
    let attempts = (0..).zip(lookup_host(address).await?);
    let attempts = attempts
        .map(|(turn, to)| sleep(NEXT_ADDRESS * turn).then(move |()| connect_to(to, is_small)).boxed());
    let attempts = Vec::from_iter(attempts);
    if attempts.is_empty() {
        return Err(io::Error::other("the name has no address"));
    }
    Ok(select_ok(attempts).await?.0)
}

async fn connect_to(to: SocketAddr, is_small: bool) -> io::Result<Connection> {
    let socket = if to.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    setsockopt(&socket, sockopt::TcpMaxSeg, if is_small { &SMALL_SEGMENT_BYTES } else { &SEGMENT_BYTES })?;
    let stream = timeout(CONNECT_TIMEOUT, socket.connect(to)).await;
    let stream = stream.map_err(|_| timed_out("the connection timed out"))??;
    stream.set_nodelay(true)?;
    detect_dead_link(&stream)?;
    Ok(Connection { tcp: stream.as_fd().try_clone_to_owned()?, socket: Box::new(stream) })
}
