//! The exchange between a node and a spare machine. The node finds the spare by UDP, or the spare dials its top. The node then
//! instructs it over TLS, in which both prove that they know the spare's code.
//!
//! A spare can be years older than the cluster. It therefore only installs the cluster's release, and passes all decisions to the
//! programs of that release. The messages here only gain fields with defaults.

pub mod discovery;
pub mod fitness;
pub mod lobby;
pub mod order;

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use holm_trust::pairing::PairingCode;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsStream;

use crate::peer::frames::Socket;

/// For UDP and TCP.
pub const PORT: u16 = 7462;
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The time for one request, without the transfer of a release.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(600);
const SLOWEST_BYTES_PER_S: u64 = 16 << 10;
const MESSAGE_BYTES_MAX: u32 = 1 << 20;

/// The requests of one connection. Each gets a [`Reply`].
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Request {
    /// The archive follows. The later requests use its programs.
    Install {
        size_bytes: u64,
        signature: String,
        /// The trusted keys of the node. A spare that has its own ignores them, unless `replace_keys` is set.
        keys: Vec<String>,
        /// This gives the node no new power, because it also chooses the commands in the new node's settings.
        #[serde(default)]
        replace_keys: bool,
    },
    /// Runs `holmd check-spare` with this input, and replies with its output.
    Check { input: String },
    /// Replies at once, and then runs `holmd join`. Announcements report its progress. A spare without keys stores these.
    Join { arguments: Vec<String>, input: String, keys: Vec<String> },
    /// As `Install`, for the archive with this signature that an earlier connection has sent.
    Reuse { signature: String },
    /// From a top. Runs `holmd adopt --plan` with this input, and replies with its output.
    Plan { input: String },
    /// From a top. Replies when the input is on the disk, and then runs `holmd adopt`.
    Adopt { input: String, keys: Vec<String> },
}

impl Request {
    pub fn timeout(&self) -> Duration {
        match self {
            Self::Install { size_bytes, .. } => transfer_timeout(*size_bytes),
            _ => REQUEST_TIMEOUT,
        }
    }
}

pub fn transfer_timeout(size_bytes: u64) -> Duration {
    REQUEST_TIMEOUT + Duration::from_secs(size_bytes / SLOWEST_BYTES_PER_S)
}

pub type Reply = Result<String, String>;

pub async fn send(stream: &mut (impl AsyncWrite + Unpin), message: &impl Serialize) -> io::Result<()> {
    let bytes = serde_json::to_vec(message)?;
    stream.write_u32(u32::try_from(bytes.len()).map_err(io::Error::other)?).await?;
    stream.write_all(&bytes).await?;
    stream.flush().await
}

pub async fn receive<T: DeserializeOwned>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<T> {
    let size_bytes = stream.read_u32().await?;
    if size_bytes > MESSAGE_BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the message is too long"));
    }
    let mut bytes = vec![0; size_bytes as usize];
    stream.read_exact(&mut bytes).await?;
    Ok(serde_json::from_slice(&bytes)?)
}

/// A node's connection to a spare.
pub struct Connection(TlsStream<Box<dyn Socket>>);

impl Connection {
    /// # Errors
    /// `PermissionDenied` if the spare has another code.
    pub async fn open(address: SocketAddr, code: &PairingCode) -> io::Result<Self> {
        let socket = timeout(HANDSHAKE_TIMEOUT, TcpStream::connect(address)).await??;
        Self::over(Box::new(socket), code).await
    }

    /// As [`Self::open`], on a connection that the spare has opened.
    pub async fn of_caller(upgrade: OnUpgrade, code: &PairingCode) -> io::Result<Self> {
        Self::over(Box::new(TokioIo::new(upgrade.await.map_err(io::Error::other)?)), code).await
    }

    async fn over(socket: Box<dyn Socket>, code: &PairingCode) -> io::Result<Self> {
        timeout(HANDSHAKE_TIMEOUT, code.connect(socket)).await?.map(Self)
    }

    /// Sends `content` after the request.
    pub async fn call(
        &mut self,
        request: &Request,
        mut content: impl AsyncRead + Unpin,
    ) -> io::Result<Reply> {
        let exchange = async {
            send(&mut self.0, request).await?;
            tokio::io::copy(&mut content, &mut self.0).await?;
            self.0.flush().await?;
            receive(&mut self.0).await
        };
        timeout(request.timeout(), exchange).await?
    }
}
