//! The DNS server on the gateway of a `nat` network. It resolves the names of VMs from the desired state, and forwards
//! other queries unchanged. The source address identifies the guest, because the bridge drops forged addresses.

mod directory;
mod forward;
mod limits;
mod reply;
mod zone;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, SockaddrIn, bind, setsockopt, socket, sockopt::BindToDevice,
};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

pub use self::directory::{Directory, directories};
use self::forward::{Transport, read_message, write_message};
use self::limits::{Allowance, Limits};
use self::reply::{Reply, reply};
use crate::resolvers::Resolvers;

const PORT: u16 = 53;
/// Size of the largest query.
const QUERY_MAX_BYTES: usize = 4096;
/// Time limit for each query on a TCP connection, including the wait for it.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The data from which a server responds.
#[derive(Clone)]
pub struct Sources {
    pub directory: watch::Receiver<Arc<Directory>>,
    pub of_host: Resolvers,
}

impl Sources {
    fn directory(&self) -> Arc<Directory> {
        Arc::clone(&self.directory.borrow())
    }

    /// The response of the network's resolvers, or `failure` if none of them responds.
    async fn forward(&self, transport: Transport, query: &[u8], failure: Vec<u8>) -> Vec<u8> {
        let resolvers = self.directory().resolvers(&self.of_host);
        forward::exchange(&resolvers, transport, query).await.unwrap_or(failure)
    }
}

/// Serves the guests on `bridge`.
///
/// # Errors
/// When the gateway's address was removed or another program uses its port.
pub async fn serve(bridge: &str, sources: &Sources) -> io::Result<()> {
    let gateway = sources.directory().gateway;
    let datagrams = Arc::new(datagrams(bridge, gateway)?);
    let connections = connections(bridge, gateway)?;
    let (mut limits, mut tasks) = (Limits::default(), JoinSet::new());
    let (mut buffer, mut changes) = ([0; QUERY_MAX_BYTES], sources.directory.clone());
    loop {
        tokio::select! {
            // A new network can take over the number and the bridge of a deleted one.
            Ok(()) = changes.changed() => {
                if sources.directory().gateway != gateway {
                    return Err(io::ErrorKind::AddrNotAvailable.into());
                }
            }
            Some(_) = tasks.join_next() => {}
            received = datagrams.recv_from(&mut buffer) => {
                let (length, guest) = received?;
                let (query, directory) = (&buffer[..length], sources.directory());
                let allowance = limits.of(&directory, guest.ip());
                if !allowance.take_query(Instant::now()) {
                    continue;
                }
                // A guest that gets no response repeats its query.
                match reply(directory.zones_of(guest.ip()), query, Transport::Udp) {
                    Reply::Ignore => {}
                    Reply::Send(response) => drop(datagrams.try_send_to(&response, guest)),
                    Reply::Forward { failure } => {
                        let Some(permit) = allowance.forward() else { continue };
                        let (query, socket, sources) = (query.to_vec(), Arc::clone(&datagrams), sources.clone());
                        tasks.spawn(async move {
                            let response = sources.forward(Transport::Udp, &query, failure).await;
                            let _ = socket.send_to(&response, guest).await;
                            drop(permit);
                        });
                    }
                }
            }
            accepted = connections.accept() => {
                let (stream, guest) = accepted?;
                let allowance = limits.of(&sources.directory(), guest.ip());
                let Some(permit) = allowance.connect() else { continue };
                let mut connection = Connection { stream, guest: guest.ip(), allowance, sources: sources.clone() };
                tasks.spawn(async move {
                    while let Ok(Some(())) = timeout(EXCHANGE_TIMEOUT, connection.exchange()).await {}
                    drop(permit);
                });
            }
        }
    }
}

/// A guest's TCP connection.
struct Connection {
    stream: TcpStream,
    guest: IpAddr,
    allowance: Arc<Allowance>,
    sources: Sources,
}

impl Connection {
    /// Responds to the next query. Returns `None` if the connection must end.
    async fn exchange(&mut self) -> Option<()> {
        let query = read_message(&mut self.stream, QUERY_MAX_BYTES).await.ok()?;
        self.allowance.take_query(Instant::now()).then_some(())?;
        let response = match reply(self.sources.directory().zones_of(self.guest), &query, Transport::Tcp) {
            Reply::Ignore => return None,
            Reply::Send(response) => response,
            Reply::Forward { failure } => self.sources.forward(Transport::Tcp, &query, failure).await,
        };
        write_message(&mut self.stream, &response).await.ok()
    }
}

/// Opens the UDP socket. It is bound to the bridge before it has an address: daemons on one host have the same gateway.
fn datagrams(bridge: &str, gateway: Ipv4Addr) -> io::Result<UdpSocket> {
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    let socket = socket(AddressFamily::Inet, SockType::Datagram, flags, None)?;
    setsockopt(&socket, BindToDevice, &bridge.into())?;
    bind(socket.as_raw_fd(), &SockaddrIn::from(SocketAddrV4::new(gateway, PORT)))?;
    UdpSocket::from_std(socket.into())
}

fn connections(bridge: &str, gateway: Ipv4Addr) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v4()?;
    // After a restart there may still be connections of the previous daemon.
    socket.set_reuseaddr(true)?;
    socket.bind_device(Some(bridge.as_bytes()))?;
    socket.bind(SocketAddrV4::new(gateway, PORT).into())?;
    socket.listen(64)
}

#[cfg(test)]
mod tests;
