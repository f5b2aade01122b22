//! The transport between peers: TCP, or its simulated replacement.

use std::io;
use std::net::SocketAddr;

use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::TcpSocket;

#[cfg(feature = "simulation")]
pub(crate) use crate::simulated::net::{Listener, Stream, tcp};
#[cfg(not(feature = "simulation"))]
pub(crate) use tokio::net::{TcpListener as Listener, TcpStream as Stream};

/// Listens on an address that the host lacks. Connections arrive as soon as it returns.
pub(crate) fn bind_absent(address: SocketAddr) -> io::Result<Listener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    setsockopt(&socket, sockopt::IpFreebind, &true)?;
    socket.bind(address)?;
    #[cfg(feature = "simulation")]
    return socket.listen(128).map(Listener::Real);
    #[cfg(not(feature = "simulation"))]
    socket.listen(128)
}

/// The socket of a connection; none in a simulation.
#[cfg(not(feature = "simulation"))]
pub(crate) const fn tcp(stream: &Stream) -> Option<&Stream> {
    Some(stream)
}
