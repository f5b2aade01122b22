//! Long-lived streams from and to a guest: consoles, tunnels and followed logs. They use frames ([`holm_api::frame`]) if the
//! node supports them, and raw bytes with a node of an earlier release.

use std::io;
use std::pin::{Pin, pin};
use std::time::Duration;

use futures::{Stream, StreamExt, TryStreamExt};
use holm_api::frame::{self, Decoder};
use holm_api::header::FRAMING;
use http_body_util::BodyExt;
use hyper::Response;
use hyper::body::Incoming;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, WriteHalf, split};
use tokio::time::timeout;
use tokio_util::io::ReaderStream;

use super::Client;
use super::attempts::{ApiResponse, Call};
use crate::error::Error;

/// A stream in frames without any frame for this long is broken, even if TCP reports no error.
const SILENCE_LIMIT: Duration = Duration::from_secs(60);
const READ_BYTES: usize = 32 * 1024;

/// Why a stream ended although neither the guest nor the user ended it.
#[derive(Debug, thiserror::Error)]
pub enum Disconnect {
    #[error("the connection was closed unexpectedly")]
    Closed,
    #[error("the node sent no data for {} s", SILENCE_LIMIT.as_secs())]
    Silent,
    #[error("{0}")]
    Failed(io::Error),
}

impl Disconnect {
    /// The error for the user. `what` is the stream, such as "the console".
    pub fn into_error(self, what: &str, vm: &str) -> Error {
        Error::Unreachable {
            detail: format!("lost the connection to {what} of VM {vm}: {self}"),
            hint: Some(format!(
                "run the command again. A proxy or the network may have cut the connection, a daemon may have restarted, or your \
                 token may have expired. `holm vm show {vm}` shows whether the VM is running"
            )),
        }
    }
}

impl From<io::Error> for Disconnect {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof { Self::Closed } else { Self::Failed(error) }
    }
}

/// The guest's output.
pub struct FromGuest {
    received: Pin<Box<dyn Stream<Item = io::Result<bytes::Bytes>>>>,
    /// None for raw bytes.
    decoder: Option<Decoder>,
}

/// The guest's input.
pub struct ToGuest {
    connection: WriteHalf<TokioIo<Upgraded>>,
    is_framed: bool,
}

impl Client {
    /// Opens a console or a tunnel.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub async fn upgrade(&self, target: &str, protocol: &'static str) -> Result<(FromGuest, ToGuest), Error> {
        let (response, decoder) =
            self.open_framed(Call { upgrade: Some(protocol), ..Call::read(target) }).await?;
        let upgraded = hyper::upgrade::on(response).await.map_err(|error| Error::Unreachable {
            detail: format!("the node did not open the connection to the VM: {error}"),
            hint: Some(
                "check that the endpoint is a Holm API, and that any proxy forwards the `Upgrade` header"
                    .into(),
            ),
        })?;
        let (reading, connection) = split(TokioIo::new(upgraded));
        let to_guest = ToGuest { connection, is_framed: decoder.is_some() };
        Ok((
            FromGuest { received: Box::pin(ReaderStream::with_capacity(reading, READ_BYTES)), decoder },
            to_guest,
        ))
    }

    /// Opens a guest's log.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub async fn open_log(&self, target: &str) -> Result<FromGuest, Error> {
        let (response, decoder) = self.open_framed(Call::read(target)).await?;
        let received = response.into_body().into_data_stream().map_err(io::Error::other);
        Ok(FromGuest { received: Box::pin(received), decoder })
    }

    async fn open_framed(&self, call: Call) -> Result<(Response<Incoming>, Option<Decoder>), Error> {
        let ApiResponse::Open(response) = self.exchange(Call { open: true, framed: true, ..call }).await?
        else {
            unreachable!("an opened call is answered by an open body");
        };
        let decoder = response.headers().contains_key(FRAMING).then(Decoder::default);
        Ok((response, decoder))
    }
}

impl FromGuest {
    /// Whether a regular end can be told from a cut connection.
    pub fn is_framed(&self) -> bool {
        self.decoder.is_some()
    }

    /// The next output, or none after its end.
    ///
    /// # Errors
    /// When the connection is cut.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, Disconnect> {
        let Some(decoder) = &mut self.decoder else {
            return Ok(self.received.next().await.transpose()?.map(Vec::from));
        };
        while !decoder.has_ended() {
            let received =
                timeout(SILENCE_LIMIT, self.received.next()).await.map_err(|_| Disconnect::Silent)?;
            let data = decoder.push(&received.ok_or(Disconnect::Closed)??);
            if !data.is_empty() {
                return Ok(Some(data));
            }
        }
        Ok(None)
    }

    /// Copies all output to `local`. The inner error is that of `local`.
    ///
    /// # Errors
    /// When the connection is cut.
    pub async fn copy_to(
        &mut self,
        local: &mut (impl AsyncWrite + Unpin),
    ) -> Result<io::Result<()>, Disconnect> {
        while let Some(data) = self.next().await? {
            if let Err(error) = local.write_all(&data).await.and(local.flush().await) {
                return Ok(Err(error));
            }
        }
        Ok(Ok(()))
    }
}

impl ToGuest {
    /// Sends input.
    ///
    /// # Errors
    /// When the connection is cut.
    pub async fn send(&mut self, data: &[u8]) -> Result<(), Disconnect> {
        match self.is_framed {
            true => self.write(&frame::encode(data)).await,
            false => self.write(data).await,
        }
    }

    /// Waits for `work`, and meanwhile keeps proxies from closing the idle connection.
    ///
    /// # Errors
    /// When the connection is cut.
    pub async fn keep_alive_during<T>(&mut self, work: impl Future<Output = T>) -> Result<T, Disconnect> {
        let mut work = pin!(work);
        loop {
            match timeout(frame::KEEP_ALIVE_AFTER, &mut work).await {
                Ok(done) => return Ok(done),
                Err(_) if self.is_framed => self.write(&frame::KEEP_ALIVE).await?,
                Err(_) => {}
            }
        }
    }

    /// Sends everything from `local`, and then the end of the input. The inner error is that of `local`.
    ///
    /// # Errors
    /// When the connection is cut.
    pub async fn copy_from(
        &mut self,
        local: &mut (impl AsyncRead + Unpin),
    ) -> Result<io::Result<()>, Disconnect> {
        let mut buffer = vec![0; READ_BYTES];
        loop {
            match self.keep_alive_during(local.read(&mut buffer)).await? {
                Ok(0) if self.is_framed => return self.write(&frame::END).await.map(Ok),
                Ok(0) => return self.connection.shutdown().await.map(Ok).map_err(Disconnect::from),
                Ok(length) => self.send(&buffer[..length]).await?,
                Err(error) => return Ok(Err(error)),
            }
        }
    }

    async fn write(&mut self, bytes: &[u8]) -> Result<(), Disconnect> {
        self.connection.write_all(bytes).await?;
        Ok(self.connection.flush().await?)
    }
}
