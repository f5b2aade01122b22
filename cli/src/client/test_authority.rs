//! A cluster's certificate authority for tests, with the certificates of its nodes.

use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use sha2::{Digest, Sha256};
use tokio_rustls::TlsAcceptor;

pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("random numbers are there");
        Self(CertifiedIssuer::self_signed(params, key).expect("the parameters are valid"))
    }

    /// The next authority after this one, with the certificate by which this one vouches for it.
    pub fn next(&self) -> (Self, CertificateDer<'static>) {
        let next = Self::new();
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let voucher = params.signed_by(next.0.key(), &self.0).expect("the parameters are valid");
        (next, voucher.into())
    }

    /// The SHA-256 of its certificate, in lower-case hex.
    pub fn fingerprint(&self) -> String {
        hex::encode(Sha256::digest(self.0.der()))
    }

    /// TLS with a certificate of this authority, as the nodes of its cluster use it.
    pub fn node(&self) -> TlsAcceptor {
        self.node_that_shows(self)
    }

    /// TLS with a certificate of this authority, followed in the chain by the certificate of `shown`.
    pub fn node_that_shows(&self, shown: &Self) -> TlsAcceptor {
        self.node_with(vec![shown.0.der().clone()])
    }

    /// TLS with a certificate of this authority, which has taken the place of `former`.
    pub fn node_after(&self, former: &Self, voucher: CertificateDer<'static>) -> TlsAcceptor {
        self.node_with(vec![self.0.der().clone(), voucher, former.0.der().clone()])
    }

    fn node_with(&self, others: Vec<CertificateDer<'static>>) -> TlsAcceptor {
        let key = KeyPair::generate().expect("random numbers are there");
        let params = CertificateParams::new(["another.example".to_owned()]).expect("the name is valid");
        let certificate = params.signed_by(&key, &self.0).expect("the parameters are valid");
        let chain: Vec<CertificateDer<'static>> = [certificate.into()].into_iter().chain(others).collect();
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        #[allow(deprecated, reason = "the client has the same")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("the provider has cipher suites of TLS 1.3")
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .expect("the key belongs to the certificate");
        Arc::new(config).into()
    }
}
