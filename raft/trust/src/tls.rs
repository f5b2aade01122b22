//! TLS 1.3 as nodes use it. Names and times of certificates count for nothing, keys and signatures do: a host whose clock is
//! wrong, or whose address has changed, is the same node.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use holm_model::secret::{Certificate, Digest};
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::ring::cipher_suite::{
    TLS13_AES_128_GCM_SHA256, TLS13_AES_256_GCM_SHA384, TLS13_CHACHA20_POLY1305_SHA256,
};
use rustls::crypto::{CryptoProvider, ring, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible,
    ServerConfig, SignatureScheme,
};
use webpki::{EndEntityCert, KeyUsage, anchor_from_trusted_cert};

use crate::certificate::NodeKey;

/// The time at which all certificates are judged: they have no end, and clocks may be wrong.
const TIME: UnixTime = UnixTime::since_unix_epoch(Duration::from_secs(1_700_000_000));

static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    // The provider with post-quantum key exchange needs a C++ toolchain for every build.
    #[allow(deprecated)]
    let provider = ring::default_provider();
    // The first is the fastest where the processor knows AES, as those of servers do.
    let cipher_suites =
        vec![TLS13_AES_128_GCM_SHA256, TLS13_AES_256_GCM_SHA384, TLS13_CHACHA20_POLY1305_SHA256];
    Arc::new(CryptoProvider { cipher_suites, ..provider })
});

pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    PROVIDER.secure_random.fill(&mut bytes).expect("the system has random numbers");
    bytes
}

/// The name by which a client asks for the certificate of the key that it knows: the node may have a new one.
pub(crate) fn name_of(key: Digest) -> String {
    // A label of a DNS name has room for 63 bytes.
    format!("key-{:.32}", key.to_string())
}

/// Whether `authority` has signed the certificate, as one of a node, or has vouched by one of `others` for its signer.
pub(crate) fn is_signed_by(
    certificate: &EndEntityCert<'_>,
    others: &[CertificateDer<'_>],
    authority: &Certificate,
) -> bool {
    let authority = CertificateDer::from(authority.der());
    let Ok(anchor) = anchor_from_trusted_cert(&authority) else { return false };
    let algorithms = PROVIDER.signature_verification_algorithms.all;
    certificate
        .verify_for_usage(algorithms, &[anchor], others, TIME, KeyUsage::server_auth(), None, None)
        .is_ok()
}

/// A key of a node with the certificates that go with it.
pub(crate) struct Identity<'a> {
    pub(crate) key: &'a NodeKey,
    pub(crate) chain: Vec<CertificateDer<'static>>,
}

/// Serves clients with any certificate or none. Their identity is checked after the handshake, by
/// [`Members::standing`](crate::Members). Shows the first of `identities`, if the client asks for no other.
pub(crate) fn server(identities: &[Identity<'_>]) -> Arc<ServerConfig> {
    // Browsers ask their user for a certificate only if they have one of this issuer.
    let authority = identities.first().and_then(|identity| identity.chain.get(1));
    let authority = authority.and_then(|authority| anchor_from_trusted_cert(authority).ok());
    let issuers = authority.map(|authority| DistinguishedName::in_sequence(&authority.subject));
    let verifier = AnyCertificate { issuers: issuers.into_iter().collect() };
    let mut config = ServerConfig::builder_with_provider(Arc::clone(&PROVIDER))
        .with_protocol_versions(&[&TLS13])
        .expect("the provider has TLS 1.3")
        .with_client_cert_verifier(Arc::new(verifier))
        .with_cert_resolver(Arc::new(KeyResolver(identities.iter().map(certified).collect())));
    // A resumed session would not show the certificate again, and connections of nodes last.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Arc::new(config)
}

fn certified(Identity { key, chain }: &Identity<'_>) -> (String, Arc<CertifiedKey>) {
    let certified = CertifiedKey::from_der(chain.clone(), key.for_tls(), &PROVIDER);
    (name_of(key.digest()), Arc::new(certified.expect("the certificate is that of the key")))
}

/// The certificates of this node's keys, by their names.
#[derive(Debug)]
struct KeyResolver(Vec<(String, Arc<CertifiedKey>)>);

impl ResolvesServerCert for KeyResolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let asked = hello.server_name().and_then(|asked| self.0.iter().find(|(name, _)| name == asked));
        asked.or(self.0.first()).map(|(_, certified)| Arc::clone(certified))
    }
}

/// Connects to whoever shows any certificate; who that is must be looked at before anything is sent.
pub(crate) fn client(identity: &Identity<'_>) -> Arc<ClientConfig> {
    let Identity { key, chain } = identity;
    client_trusting(Arc::new(AnyCertificate { issuers: Vec::new() }), key, chain.clone())
}

/// Connects to nodes whose certificate comes with that of the authority with this fingerprint, and is signed by it.
pub(crate) fn client_pinned(
    fingerprint: Digest,
    key: &NodeKey,
    chain: Vec<CertificateDer<'static>>,
) -> Arc<ClientConfig> {
    client_trusting(Arc::new(PinnedAuthority { fingerprint }), key, chain)
}

fn client_trusting(
    verifier: Arc<dyn ServerCertVerifier>,
    key: &NodeKey,
    chain: Vec<CertificateDer<'static>>,
) -> Arc<ClientConfig> {
    let mut config = ClientConfig::builder_with_provider(Arc::clone(&PROVIDER))
        .with_protocol_versions(&[&TLS13])
        .expect("the provider has TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_client_auth_cert(chain, key.for_tls())
        .expect("the certificate is that of the key");
    config.resumption = Resumption::disabled();
    Arc::new(config)
}

/// Checks that the other end holds the key of its certificate, and nothing else.
#[derive(Debug)]
struct AnyCertificate {
    issuers: Vec<DistinguishedName>,
}

/// Trusts an authority of which it knows the fingerprint.
#[derive(Debug)]
struct PinnedAuthority {
    fingerprint: Digest,
}

impl PinnedAuthority {
    fn check(&self, certificate: &CertificateDer<'_>, others: &[CertificateDer<'_>]) -> Result<(), Error> {
        let authority = others.iter().find(|other| Digest::of(other) == self.fingerprint);
        let authority = authority.ok_or(CertificateError::UnknownIssuer)?;
        let parsed = EndEntityCert::try_from(certificate).map_err(|_| CertificateError::BadEncoding)?;
        let authority = Certificate::new(authority.to_vec());
        is_signed_by(&parsed, &[], &authority).then_some(()).ok_or(CertificateError::BadSignature.into())
    }
}

fn held_key(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    verify_tls13_signature(message, certificate, signed, &PROVIDER.signature_verification_algorithms)
}

/// Methods that both kinds of verifiers share.
macro_rules! only_tls13 {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(PeerIncompatible::Tls12NotOfferedOrEnabled.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            held_key(message, certificate, signed)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            PROVIDER.signature_verification_algorithms.supported_schemes()
        }
    };
}

impl ClientCertVerifier for AnyCertificate {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.issuers
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    only_tls13!();
}

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    only_tls13!();
}

impl ServerCertVerifier for PinnedAuthority {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(certificate, others)?;
        Ok(ServerCertVerified::assertion())
    }

    only_tls13!();
}

#[cfg(test)]
mod tests {
    use holm_model::{ClusterId, NodeId};

    use super::*;
    use crate::certificate::{Subject, new_authority};

    /// A board without a battery wakes up in 1970.
    #[test]
    fn certificates_are_valid_whatever_the_clock_says() {
        const YEAR: u64 = 31_556_952;
        let cluster = ClusterId::default();
        let (authority, key) = (new_authority(cluster), NodeKey::generate());
        let subject = Subject { cluster, node: Some(NodeId(1)), hosts: &[] };
        let certificate = CertificateDer::from(subject.certificate(&key, Some(&authority)).der().to_vec());
        let issuer = CertificateDer::from(authority.certificate.der().to_vec());
        let pinned = PinnedAuthority { fingerprint: authority.certificate.fingerprint() };
        let parsed = EndEntityCert::try_from(&certificate).unwrap();
        let anchors = [anchor_from_trusted_cert(&issuer).unwrap()];
        let algorithms = PROVIDER.signature_verification_algorithms.all;
        for seconds in [0, 1, 67 * YEAR, 8_000 * YEAR] {
            let now = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
            let others = [issuer.clone()];
            let checked = pinned.verify_server_cert(&certificate, &others, &ServerName::from(NAME), &[], now);
            assert!(checked.is_ok(), "{seconds}: {checked:?}");
            // As curl and browsers look at it.
            for usage in [KeyUsage::server_auth(), KeyUsage::client_auth()] {
                let checked = parsed.verify_for_usage(algorithms, &anchors, &[], now, usage, None, None);
                assert!(checked.is_ok(), "{seconds}: {:?}", checked.err());
            }
        }
        assert!(parsed.verify_is_valid_for_subject_name(&ServerName::from(NAME)).is_ok());
    }

    const NAME: std::net::IpAddr = std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);
}
