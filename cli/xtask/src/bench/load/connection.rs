//! One persistent connection of the load generator: HTTP/1.1 in plain text or TLS, or gRPC.

use std::sync::Arc;

use anyhow::{Context, bail};
use holm_harness::http::speak;
use http_body_util::{BodyExt, Full};
use hyper::body::Bytes;
use hyper::client::conn::http1::SendRequest;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::{HeaderMap, Method};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::grpc;
use crate::client::tls_provider;

/// A server on this machine.
pub struct Server {
    address: String,
    protocol: Protocol,
}

enum Protocol {
    Http,
    Https { token: String },
    Grpc,
}

impl Server {
    /// The server at `http://host:port`. With an access token, the connection uses TLS.
    pub fn new(endpoint: &str, token: Option<&str>) -> Self {
        let protocol = token.map_or(Protocol::Http, |token| Protocol::Https { token: token.to_owned() });
        Self { address: endpoint.trim_start_matches("http://").to_owned(), protocol }
    }

    /// The gRPC server at `http://host:port`.
    pub fn grpc(endpoint: &str) -> Self {
        Self { protocol: Protocol::Grpc, ..Self::new(endpoint, None) }
    }
}

/// A request that is encoded once and sent many times.
pub struct Request {
    method: Method,
    path: String,
    body: Bytes,
}

impl Request {
    pub fn get(path: &str) -> Self {
        Self { method: Method::GET, path: path.to_owned(), body: Bytes::new() }
    }

    pub fn post(path: &str, body: &Value) -> Self {
        Self { method: Method::POST, path: path.to_owned(), body: body.to_string().into() }
    }

    pub fn patch(path: &str, body: &Value) -> Self {
        Self { method: Method::PATCH, ..Self::post(path, body) }
    }

    /// A call of a gRPC method, with a [`grpc::message`].
    pub fn grpc(method: &str, message: Bytes) -> Self {
        Self { method: Method::POST, path: method.to_owned(), body: message }
    }

    pub fn delete(path: &str) -> Self {
        Self { method: Method::DELETE, ..Self::get(path) }
    }
}

pub(super) enum Connection {
    Http { sender: SendRequest<Full<Bytes>>, headers: HeaderMap },
    Grpc(grpc::Connection),
}

impl Connection {
    pub(super) async fn open(Server { address, protocol }: &Server) -> anyhow::Result<Self> {
        let stream =
            TcpStream::connect(address).await.with_context(|| format!("cannot connect to {address}"))?;
        stream.set_nodelay(true)?;
        let mut headers =
            HeaderMap::from_iter([(HOST, address.parse()?), (CONTENT_TYPE, "application/json".parse()?)]);
        let token = match protocol {
            Protocol::Grpc => return Ok(Self::Grpc(grpc::Connection::open(stream).await?)),
            Protocol::Http => return Ok(Self::Http { sender: speak(stream).await?, headers }),
            Protocol::Https { token } => token,
        };
        headers.insert(AUTHORIZATION, format!("Bearer {token}").parse()?);
        let config = ClientConfig::builder_with_provider(tls_provider())
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(AnyCertificate));
        let tls = TlsConnector::from(Arc::new(config.with_no_client_auth()));
        let stream = tls.connect(stream.peer_addr()?.ip().into(), stream).await?;
        Ok(Self::Http { sender: speak(stream).await?, headers })
    }

    /// Sends `request` and reads the whole response, which must be a success. Returns the size of its body.
    pub(super) async fn send(&mut self, Request { method, path, body }: &Request) -> anyhow::Result<usize> {
        let (sender, headers) = match self {
            Self::Grpc(connection) => {
                return connection.call(path, body.clone()).await.with_context(|| path.clone());
            }
            Self::Http { sender, headers } => (sender, headers),
        };
        let mut request = hyper::Request::builder().method(method).uri(path).body(Full::new(body.clone()))?;
        *request.headers_mut() = headers.clone();
        sender.ready().await?;
        let (head, mut body) = sender.send_request(request).await.with_context(|| path.clone())?.into_parts();
        if !head.status.is_success() {
            let text = body.collect().await.with_context(|| path.clone())?.to_bytes();
            bail!("{path}: {}: {}", head.status, String::from_utf8_lossy(&text));
        }
        let mut size = 0;
        while let Some(frame) = body.frame().await {
            size += frame.with_context(|| path.clone())?.data_ref().map_or(0, Bytes::len);
        }
        Ok(size)
    }
}

/// Verifies nothing: the benchmark has started the daemons itself, on loopback.
#[derive(Debug)]
struct AnyCertificate;

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        tls_provider().signature_verification_algorithms.supported_schemes()
    }
}
