//! Encrypted connections to the nodes of one cluster. A node proves its membership by a certificate that the cluster's
//! authority has signed; the client knows the fingerprint of the authority. The client proves its identity by a token. The
//! verifier ignores times and names in certificates: the clock of this machine may be wrong, and a node may have any address.
//! The web name of a sign-in has other rules, which are in `web_name.rs`.

use std::fmt;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, PeerMisbehaved, RootCertStore, SignatureScheme,
};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::transport::Failure;
use super::web_name::{self, WebName, WebTls};
use crate::login::{Fingerprint, Login, Secret};

/// The verifier judges all certificates as of this time, at which the certificates of every cluster are valid.
const ANY_TIME: UnixTime = UnixTime::since_unix_epoch(Duration::from_secs(1_000_000_000));

/// The fingerprint and the token for encrypted connections to one cluster.
pub struct Credentials {
    fingerprint: Fingerprint,
    /// Without a token, a closed cluster answers only requests for the health of its nodes.
    token: Option<Secret>,
    connector: TlsConnector,
    successor: Arc<OnceLock<Fingerprint>>,
    web: Option<WebTls>,
}

impl Credentials {
    /// Credentials for the cluster whose authority has this fingerprint.
    pub fn new(fingerprint: Fingerprint, token: Option<Secret>) -> Arc<Self> {
        Self::with_web_name(fingerprint, token, None)
    }

    fn with_web_name(fingerprint: Fingerprint, token: Option<Secret>, web: Option<WebName>) -> Arc<Self> {
        let successor = Arc::new(OnceLock::new());
        let verifier = AuthorityPin {
            fingerprint: fingerprint.clone(),
            successor: Arc::clone(&successor),
            algorithms: provider().signature_verification_algorithms,
        };
        let connector = connector(Arc::new(verifier));
        Arc::new(Self { fingerprint, token, connector, successor, web: web.map(WebTls::new) })
    }

    /// The credentials of a login.
    pub fn of(login: &Login) -> Arc<Self> {
        Self::with_web_name(login.fingerprint.clone(), Some(login.token.clone()), login.sso.clone())
    }

    /// Credentials that accept only `web`, because no authority has their fingerprint.
    pub fn for_sign_in(web: &WebName) -> Arc<Self> {
        Self::with_web_name(Fingerprint::of(&[]), None, Some(web.clone()))
    }

    /// The address at which the person has signed in. None for an access token.
    pub fn web_name(&self) -> Option<&WebName> {
        self.web.as_ref().map(|web| &web.name)
    }

    /// The fingerprint of the authority that has replaced the known one, if a node has shown that the known one vouches for it.
    pub fn successor(&self) -> Option<&Fingerprint> {
        self.successor.get()
    }

    /// The value of the `Authorization` header. An edited context can hold any text as its token. The node refuses
    /// such a token, but it must first fit into a header.
    pub fn authorization(&self) -> Option<String> {
        self.token.as_ref().map(|token| format!("Bearer {}", token.reveal().escape_default()))
    }

    /// Encrypts `stream`, a new connection to `host`.
    pub(super) async fn secure(
        &self,
        host: &str,
        port: u16,
        stream: TcpStream,
    ) -> Result<TlsStream<TcpStream>, Failure> {
        // TLS needs a name. Only a web name is compared with the certificate.
        let name = ServerName::try_from(host.to_owned());
        let name = name.unwrap_or_else(|_| {
            ServerName::try_from("holm.invalid").expect("`holm.invalid` is a valid DNS name")
        });
        let web = self.web.as_ref().filter(|web| web.name.is_at(host, port));
        let connector = web.map_or(Ok(&self.connector), WebTls::connector)?;
        connector.connect(name, stream).await.map_err(|error| failure(&error, web.is_some()))
    }
}

pub(super) fn provider() -> Arc<CryptoProvider> {
    // The provider with post-quantum key exchange needs a C++ toolchain for every build.
    #[allow(deprecated)]
    let provider = ring::default_provider();
    Arc::new(provider)
}

pub(super) fn connector(verifier: Arc<dyn ServerCertVerifier>) -> TlsConnector {
    let config = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("the provider has cipher suites of TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    TlsConnector::from(Arc::new(config))
}

impl PartialEq for Credentials {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint == other.fingerprint && self.token == other.token
    }
}

impl Eq for Credentials {}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credentials({})", self.fingerprint)
    }
}

/// Translates an error of the TLS handshake. The request itself was not sent yet.
fn failure(error: &io::Error, is_web_name: bool) -> Failure {
    match error.get_ref().and_then(|source| source.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidCertificate(error)) if is_web_name => {
            Failure::Foreign(web_name::refusal(error))
        }
        Some(rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented) => {
            Failure::Foreign("its certificate is signed by a different certificate authority".into())
        }
        Some(rustls::Error::InvalidMessage(_)) => Failure::NotHolm("the server does not use TLS".into()),
        Some(error) => Failure::NoConnection(format!("the TLS handshake failed: {error}")),
        None if error.kind() == io::ErrorKind::UnexpectedEof => {
            Failure::NoConnection("the connection was closed during the TLS handshake".into())
        }
        None => Failure::NoConnection(error.to_string()),
    }
}

/// Accepts only certificates that the authority with this fingerprint has signed, or the next one for which it vouches.
#[derive(Debug)]
struct AuthorityPin {
    fingerprint: Fingerprint,
    successor: Arc<OnceLock<Fingerprint>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for AuthorityPin {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        // A login has only the fingerprint. A node therefore sends the certificate of the authority after its own.
        let authority = chain.iter().find(|of_chain| Fingerprint::of(of_chain) == self.fingerprint);
        let authority = authority.ok_or(CertificateError::UnknownIssuer)?;
        let certificate = ParsedCertificate::try_from(certificate)?;
        let check = |authority: &CertificateDer<'_>, others: &[CertificateDer<'_>]| {
            let mut roots = RootCertStore::empty();
            roots.add(authority.clone().into_owned())?;
            let algorithms = self.algorithms.all;
            verify_server_cert_signed_by_trust_anchor(&certificate, &roots, others, ANY_TIME, algorithms)
        };
        if let Err(error) = check(authority, &[]) {
            // The authority was replaced. The chain begins with the present one.
            let present = chain.first().filter(|present| check(present, &[]).is_ok()).ok_or(error)?;
            check(authority, chain)?;
            let _ = self.successor.set(Fingerprint::of(present));
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        // The client offers TLS 1.3 only.
        Err(PeerMisbehaved::SelectedUnofferedCipherSuite.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
#[path = "credentials_tests.rs"]
mod tests;
