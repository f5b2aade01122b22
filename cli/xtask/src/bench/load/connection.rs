//! One kept HTTP connection of the load, in plain text or TLS.

use std::sync::Arc;

use anyhow::{Context, ensure};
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

/// A server on this machine.
pub struct Server {
    address: String,
    token: Option<String>,
}

impl Server {
    /// The server at `http://host:port`. With an access token, the connection uses TLS.
    pub fn new(endpoint: &str, token: Option<&str>) -> Self {
        Self { address: endpoint.trim_start_matches("http://").to_owned(), token: token.map(str::to_owned) }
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

    pub fn delete(path: &str) -> Self {
        Self { method: Method::DELETE, ..Self::get(path) }
    }
}

pub(super) struct Connection {
    sender: SendRequest<Full<Bytes>>,
    headers: HeaderMap,
}

impl Connection {
    pub(super) async fn open(Server { address, token }: &Server) -> anyhow::Result<Self> {
        let stream =
            TcpStream::connect(address).await.with_context(|| format!("cannot connect to {address}"))?;
        stream.set_nodelay(true)?;
        let mut headers =
            HeaderMap::from_iter([(HOST, address.parse()?), (CONTENT_TYPE, "application/json".parse()?)]);
        let Some(token) = token else { return Ok(Self { sender: speak(stream).await?, headers }) };
        headers.insert(AUTHORIZATION, format!("Bearer {token}").parse()?);
        let config = ClientConfig::builder_with_provider(Arc::new(provider()))
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(AnyCertificate));
        let tls = TlsConnector::from(Arc::new(config.with_no_client_auth()));
        let stream = tls.connect(stream.peer_addr()?.ip().into(), stream).await?;
        Ok(Self { sender: speak(stream).await?, headers })
    }

    /// Sends `request` and reads the whole answer, whose status must be a success.
    pub(super) async fn ask(&mut self, Request { method, path, body }: &Request) -> anyhow::Result<()> {
        let mut request = hyper::Request::builder().method(method).uri(path).body(Full::new(body.clone()))?;
        *request.headers_mut() = self.headers.clone();
        self.sender.ready().await?;
        let (head, body) =
            self.sender.send_request(request).await.with_context(|| path.clone())?.into_parts();
        let body = body.collect().await.with_context(|| path.clone())?;
        ensure!(
            head.status.is_success(),
            "{path}: {}: {}",
            head.status,
            String::from_utf8_lossy(&body.to_bytes())
        );
        Ok(())
    }
}

#[allow(deprecated, reason = "the daemons use this provider")]
fn provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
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
        provider().signature_verification_algorithms.supported_schemes()
    }
}
