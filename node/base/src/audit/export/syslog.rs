//! Sends audit records as syslog over TLS (RFC 5424 and RFC 5425).
//!
//! The protocol has no acknowledgements. Each batch therefore has its own connection, and counts as delivered only when the
//! server has closed that connection in turn. A server that has not read everything resets it instead.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use holm_http_client::Trust;
use holm_model::access::LogServer;
use holm_model::secret::Certificate;
use rustls::ClientConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::{IDENTIFIER, Message};
use crate::web::provider as crypto_provider;

/// `log audit`
const FACILITY: u8 = 13;
const CLOSE_POLL: Duration = Duration::from_millis(20);

/// A log server, ready for connections.
pub struct Syslog {
    server: LogServer,
    name: ServerName<'static>,
    connector: TlsConnector,
}

impl Syslog {
    /// Blocks while it reads the authorities of the host.
    ///
    /// # Errors
    /// The cause, as the end of a sentence.
    pub fn new(server: &LogServer) -> Result<Self, String> {
        let unusable =
            |cause: &dyn std::fmt::Display| format!("the settings of the log server are not usable: {cause}");
        let ders =
            |all: &[Certificate]| all.iter().map(|it| CertificateDer::from(it.der().to_vec())).collect();
        let trust = if server.authorities.is_empty() {
            Trust::default()
        } else {
            Trust::only(ders(&server.authorities))
        };
        let config = ClientConfig::builder_with_provider(crypto_provider().into())
            .with_safe_default_protocol_versions()
            .map_err(|error| unusable(&error))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(trust.verifier().map_err(|error| unusable(&error))?));
        let config = match &server.client {
            Some(client) => {
                let key = PrivateKeyDer::try_from(client.key.reveal().to_vec())
                    .map_err(|error| unusable(&error))?;
                config.with_client_auth_cert(ders(&client.chain), key).map_err(|error| unusable(&error))?
            }
            None => config.with_no_client_auth(),
        };
        let name = ServerName::try_from(server.host.clone()).map_err(|error| unusable(&error))?;
        Ok(Self { server: server.clone(), name, connector: Arc::new(config).into() })
    }

    /// # Errors
    /// The cause, as the end of a sentence. The server may have some of the messages.
    pub async fn send(&self, messages: &[Message], timeout: Duration) -> Result<(), String> {
        let frames: String = messages.iter().map(frame).collect();
        let cause = match tokio::time::timeout(timeout, self.deliver(frames.as_bytes())).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(cause)) => cause,
            Err(_) => "did not respond in time".to_owned(),
        };
        Err(format!("the log server {} {cause}", self.server.address()))
    }

    async fn deliver(&self, frames: &[u8]) -> Result<(), String> {
        let stream = TcpStream::connect((self.server.host.as_str(), self.server.port)).await;
        let stream = stream.map_err(|error| format!("is not reachable: {error}"))?;
        let stream = self.connector.connect(self.name.clone(), stream).await;
        let mut stream = stream.map_err(|error| format!("has failed the TLS handshake: {error}"))?;
        let exchange = async {
            stream.write_all(frames).await?;
            stream.shutdown().await?;
            match stream.read(&mut [0]).await {
                Ok(0) => {}
                // Many servers close without the alert of TLS.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
                Ok(_) => return Err(io::Error::other("it responds with data, which syslog does not")),
                Err(error) => return Err(error),
            }
            // The server may have closed before the records arrived. Its reset then follows.
            let (socket, _) = stream.get_ref();
            while socket.peer_addr().is_ok() {
                tokio::time::sleep(CLOSE_POLL).await;
            }
            socket.take_error()?.map_or(Ok(()), Err)
        };
        exchange.await.map_err(|error| {
            format!("has not accepted the records, and may require a client certificate: {error}")
        })
    }
}

fn frame(message: &Message) -> String {
    let (priority, record) = (FACILITY * 8 + message.severity(), &message.record);
    // `NODE@CELL` is not a valid host name.
    let host = record.node.replace('@', ".");
    // Servers drop the line break. One that does not expect the length still separates the records by it.
    let text = format!("<{priority}>1 {} {host} {IDENTIFIER} - - - {}\n", record.at, message.json());
    format!("{} {text}", text.len())
}
