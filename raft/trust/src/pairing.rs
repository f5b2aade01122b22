//! The code on the label of a spare machine, and TLS between two ends that both know it.
//!
//! Both ends derive one certificate authority from the code, and accept only a peer whose certificate it has signed. The code itself
//! never crosses the connection. It has 100 bits, so a certificate does not help to guess it.

use std::fmt;
use std::io;
use std::str::FromStr;

use holm_model::secret::{Certificate, Digest};
use rcgen::{BasicConstraints, IsCa, Issuer, KeyPair, PKCS_ED25519};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};
use webpki::EndEntityCert;

use crate::certificate::{NodeKey, params};
use crate::tls::{self, Identity};

/// Crockford's Base32, which has no letters that look like digits.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const LENGTH: usize = 20;
const GROUP: usize = 5;
/// The encoding of an Ed25519 key in PKCS #8, up to its seed (RFC 8410, section 7).
const PKCS8_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// `Display` writes the code as it is on the label.
#[derive(Clone, PartialEq, Eq)]
pub struct PairingCode(String);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "must have 20 letters and digits, as in 7F3KD-9QW2M-XH4TB-0RZ6C. Read it from the label or the screen of the spare"
)]
pub struct InvalidCode;

impl PairingCode {
    pub fn generate() -> Self {
        Self(
            tls::random::<LENGTH>().iter().map(|byte| char::from(ALPHABET[usize::from(byte % 32)])).collect(),
        )
    }

    /// A public name of the spare, from which the code cannot be derived.
    pub fn id(&self) -> String {
        format!("{:.8}", self.derive("id").to_string())
    }

    /// The name under which the spare waits at a top. Unlike the id, it is never shown, so no other machine can claim it.
    pub fn ticket(&self) -> Digest {
        self.derive("ticket")
    }

    /// Serves TLS to a client that knows the code.
    ///
    /// # Errors
    /// `PermissionDenied` if the client has another code.
    pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(&self, stream: S) -> io::Result<TlsStream<S>> {
        let (key, authority) = (NodeKey::generate(), self.authority());
        let acceptor = TlsAcceptor::from(tls::server(&[authority.identity(&key)]));
        authority.check(acceptor.accept(stream).await?.into())
    }

    /// Connects to a server that knows the code.
    ///
    /// # Errors
    /// `PermissionDenied` if the server has another code.
    pub async fn connect<S: AsyncRead + AsyncWrite + Unpin>(&self, stream: S) -> io::Result<TlsStream<S>> {
        let (key, authority) = (NodeKey::generate(), self.authority());
        let connector = TlsConnector::from(tls::client(&authority.identity(&key)));
        let name = ServerName::try_from("spare").expect("the name is valid");
        authority.check(connector.connect(name, stream).await?.into())
    }

    fn derive(&self, purpose: &str) -> Digest {
        Digest::of(format!("holm spare {purpose} {}", self.0).as_bytes())
    }

    fn authority(&self) -> Authority {
        let pkcs8 = PrivatePkcs8KeyDer::from([PKCS8_PREFIX.as_slice(), &self.derive("authority").0].concat());
        let key = KeyPair::from_pkcs8_der_and_sign_algo(&pkcs8, &PKCS_ED25519).expect("every seed is a key");
        let mut params = params("Holm spare");
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        let certificate = params.self_signed(&key).expect("the parameters are complete");
        Authority {
            certificate: Certificate::new(certificate.der().to_vec()),
            issuer: Issuer::new(params, key),
        }
    }
}

struct Authority {
    certificate: Certificate,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    fn identity<'a>(&self, key: &'a NodeKey) -> Identity<'a> {
        let certificate =
            params("Holm pairing").signed_by(key.pair(), &self.issuer).expect("the parameters are complete");
        Identity { key, chain: vec![CertificateDer::from(certificate.der().to_vec())] }
    }

    fn check<S>(&self, stream: TlsStream<S>) -> io::Result<TlsStream<S>> {
        let shown = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let shown = shown.and_then(|certificate| EndEntityCert::try_from(certificate).ok());
        match shown.is_some_and(|certificate| tls::is_signed_by(&certificate, &[], &self.certificate)) {
            true => Ok(stream),
            false => Err(io::Error::new(io::ErrorKind::PermissionDenied, "the other end has another code")),
        }
    }
}

impl FromStr for PairingCode {
    type Err = InvalidCode;

    /// Accepts lower case, any separators, and the letters that people read in place of 0 and 1.
    fn from_str(text: &str) -> Result<Self, InvalidCode> {
        let read = |c: char| match c.to_ascii_uppercase() {
            'O' => '0',
            'I' | 'L' => '1',
            other => other,
        };
        let code: String = text.chars().filter(|c| c.is_alphanumeric()).map(read).collect();
        let is_valid = code.len() == LENGTH && code.bytes().all(|byte| ALPHABET.contains(&byte));
        is_valid.then_some(Self(code)).ok_or(InvalidCode)
    }
}

impl fmt::Display for PairingCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter((0..LENGTH).step_by(GROUP).map(|at| &self.0[at..at + GROUP])).join("-"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_is_read_as_people_type_it() {
        let code: PairingCode = " 7f3kd 9qw2m–xh4tb-ORZ6l\n".parse().unwrap();
        assert_eq!(code.to_string(), "7F3KD-9QW2M-XH4TB-0RZ61");
        assert!("7F3KD-9QW2M-XH4TB-0RZ6".parse::<PairingCode>().is_err());
        assert!("7F3KD-9QW2M-XH4TB-0RZ6U".parse::<PairingCode>().is_err());
    }

    #[tokio::test]
    async fn both_ends_refuse_another_code() {
        let code = PairingCode::generate();
        for (other, expected) in [(code.clone(), true), (PairingCode::generate(), false)] {
            let (near, far) = tokio::io::duplex(1 << 16);
            let (server, client) = tokio::join!(code.accept(near), other.connect(far));
            assert_eq!((server.is_ok(), client.is_ok()), (expected, expected));
        }
    }
}
