//! Accepts connections from the network and from the Unix socket.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures::future::{BoxFuture, ready};
use holm_trust::{Peer, Trust};
use nix::sys::socket::{setsockopt, sockopt};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::origin::Client;
use super::owner_only::{IsOwnName, OwnerOnly};

/// A connection that was accepted, and is not ready for requests before its client has said something.
pub type Opening<S> = BoxFuture<'static, io::Result<(S, Client)>>;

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
    /// Set if only the user who started the daemon, and root, may connect.
    pub owner_only: Option<IsOwnName>,
}

/// Clients of the web name and of `web.listen`. They always use TLS with the certificate for browsers, and are never nodes.
pub struct Browsers {
    pub listener: TcpListener,
    pub tls: TlsAcceptor,
    pub trust: Arc<Trust>,
    /// Set if only the user who started the daemon, and root, may connect.
    pub owner_only: Option<IsOwnName>,
}

/// Ends a connection whose client has been unreachable for two minutes. Otherwise a node that waits for bytes over a cut link, as a
/// top does for the disk of a moving VM, would wait forever.
fn keep_alive(stream: &TcpStream) -> nix::Result<()> {
    setsockopt(stream, sockopt::KeepAlive, &true)?;
    setsockopt(stream, sockopt::TcpKeepIdle, &60)?;
    setsockopt(stream, sockopt::TcpKeepInterval, &10)?;
    setsockopt(stream, sockopt::TcpKeepCount, &6)
}

async fn accept_tcp(
    listener: &TcpListener,
    owner_only: Option<IsOwnName>,
) -> io::Result<(TcpStream, SocketAddr, Option<OwnerOnly>)> {
    let (stream, address) = listener.accept().await?;
    stream.set_nodelay(true)?;
    keep_alive(&stream)?;
    let own = stream.local_addr()?;
    Ok((stream, address, owner_only.map(|names| OwnerOnly::new(address, own, names))))
}

impl Accept for Remote {
    type Stream = holm_trust::Stream<TcpStream>;

    async fn accept(&mut self) -> io::Result<Accepted<Self::Stream>> {
        let (stream, address, owner_only) = accept_tcp(&self.listener, self.owner_only.clone()).await?;
        let trust = Arc::clone(&self.trust);
        let opening = async move {
            let stream = trust.accept(stream).await?;
            let peer = stream.peer();
            Ok((stream, Client::Remote { address, peer, trust, owner_only }))
        };
        Ok((Some(address), Box::pin(opening)))
    }
}

impl Accept for Browsers {
    type Stream = Box<TlsStream<TcpStream>>;

    async fn accept(&mut self) -> io::Result<Accepted<Self::Stream>> {
        let (stream, address, owner_only) = accept_tcp(&self.listener, self.owner_only.clone()).await?;
        let (handshake, trust) = (self.tls.accept(stream), Arc::clone(&self.trust));
        let opening = async move {
            Ok((
                Box::new(handshake.await?),
                Client::Remote { address, peer: Peer::Encrypted(None), trust, owner_only },
            ))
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
