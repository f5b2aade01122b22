//! TLS to a cluster's web name. Its certificate is verified as a browser would, by authority, name and time.

use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use rustls_platform_verifier::Verifier;
use serde::{Deserialize, Serialize};
use tokio_rustls::TlsConnector;

use super::credentials::{connector, provider};
use super::endpoint::HTTPS;
use super::transport::Failure;

const HTTPS_PORT: u16 = 443;

/// The address at which a person signs in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebName {
    pub host: String,
    pub port: u16,
    /// Certificates in PEM format, which are trusted in addition to the authorities of this machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_certificate: Option<String>,
}

impl WebName {
    /// Reads a name, or any address of the web page.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim().to_ascii_lowercase();
        let address = text.strip_prefix(HTTPS).unwrap_or(&text).split(['/', '?', '#']).next()?;
        let (host, port) = match address.split_once(':') {
            Some((host, port)) => (host, port.parse().ok().filter(|port| *port != 0)?),
            None => (address, HTTPS_PORT),
        };
        // Secrets have an underscore, and must not be sent to a DNS server.
        let is_name = !host.contains('_') && ServerName::try_from(host).is_ok();
        is_name.then(|| Self { host: host.to_owned(), port, ca_certificate: None })
    }

    /// The address as people write it.
    pub fn origin(&self) -> String {
        if self.port == HTTPS_PORT { format!("{HTTPS}{}", self.host) } else { self.endpoint() }
    }

    /// The address with its port, because the default port of an endpoint is that of the API.
    pub fn endpoint(&self) -> String {
        format!("{HTTPS}{}:{}", self.host, self.port)
    }

    pub fn is_at(&self, host: &str, port: u16) -> bool {
        self.host.eq_ignore_ascii_case(host) && self.port == port
    }
}

/// Reads the authorities of this machine once, at the first connection.
pub(super) struct WebTls {
    pub name: WebName,
    connector: OnceLock<Result<TlsConnector, Error>>,
}

impl WebTls {
    pub fn new(name: WebName) -> Self {
        Self { name, connector: OnceLock::new() }
    }

    pub fn connector(&self) -> Result<&TlsConnector, Failure> {
        let loaded = self.connector.get_or_init(|| {
            let given = certificates(self.name.ca_certificate.as_deref().unwrap_or_default());
            let platform = Verifier::new_with_extra_roots(given.clone(), provider())?;
            Ok(connector(Arc::new(WebVerifier { platform, given })))
        });
        loaded
            .as_ref()
            .map_err(|error| Failure::Foreign(format!("cannot load the trusted authorities: {error}")))
    }
}

/// The readable certificates in `pem`.
pub fn certificates(pem: &str) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem.as_bytes()).map_while(Result::ok).collect()
}

pub(super) fn refusal(error: &CertificateError) -> String {
    match error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature | CertificateError::Other(_) => {
            "this machine does not trust its certificate".into()
        }
        error => error.to_string(),
    }
}

#[derive(Debug)]
struct WebVerifier {
    platform: Verifier,
    given: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for WebVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let is_given = self.given.iter().any(|given| given[..] == own[..]);
        match self.platform.verify_server_cert(own, chain, name, ocsp, now) {
            // `openssl req -x509` marks a certificate as an authority. webpki refuses that after it has checked the time.
            Err(Error::InvalidCertificate(CertificateError::Other(_))) if is_given => {
                verify_server_name(&ParsedCertificate::try_from(own)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.platform.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.platform.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.platform.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn any_address_of_the_page_names_the_cluster() {
        for (text, expected) in [
            ("https://holm.example.com", Some("https://holm.example.com:443")),
            (" HTTPS://Holm.example.com:8443/ui/vms?q=1 ", Some("https://holm.example.com:8443")),
            ("192.0.2.1", Some("https://192.0.2.1:443")),
            ("http://holm.example.com", None),
            ("https://ben:secret@holm.example.com", None),
            ("https://", None),
            ("holm_secret", None),
        ] {
            assert_eq!(WebName::parse(text).map(|web| web.endpoint()).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn self_signed_certificate_must_be_given_valid_and_for_the_name() {
        let until = |year| {
            let mut params = CertificateParams::new(["holm.test".to_owned()]).unwrap();
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            params.not_after = date_time_ymd(year, 1, 1);
            params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
        };
        let (valid, expired, other) = (until(4000), until(2000), until(4000));
        let given = vec![valid.clone(), expired.clone()];
        let platform = Verifier::new_with_extra_roots(given.clone(), provider()).unwrap();
        let verifier = WebVerifier { platform, given };
        let cases =
            [(&valid, "holm.test"), (&valid, "other.test"), (&expired, "holm.test"), (&other, "holm.test")];
        let accepted = cases.map(|(own, name)| {
            let name = ServerName::try_from(name).unwrap();
            verifier.verify_server_cert(own, &[], &name, &[], UnixTime::now()).is_ok()
        });
        assert_eq!(accepted, [true, false, false, false]);
    }
}
