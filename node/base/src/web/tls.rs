//! Chooses the certificate for each connection of a browser: the cluster's for the web name, and otherwise the node's own.

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Error, Result};
use holm_model::web_name::WebName;
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio_rustls::TlsAcceptor;

use super::certificate::Certificate;
use super::self_signed::provider;

/// The certificate of the web name. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct ClusterCertificate(Arc<Mutex<Option<Named>>>);

#[derive(Debug)]
struct Named {
    /// None for an address, for which clients send no name.
    server_name: Option<String>,
    key: Arc<CertifiedKey>,
}

impl ClusterCertificate {
    /// # Errors
    /// When this release cannot use the key.
    pub fn load(&self, web: &WebName) -> Result<()> {
        let chain = web.chain.iter().map(|it| CertificateDer::from(it.der().to_vec())).collect();
        let key = PrivateKeyDer::try_from(web.key.reveal().to_vec()).map_err(Error::msg)?;
        let key = Arc::new(CertifiedKey::from_der(chain, key, &provider())?);
        let server_name = web.name.parse::<Ipv4Addr>().is_err().then(|| web.name.clone());
        *self.0.lock() = Some(Named { server_name, key });
        Ok(())
    }

    pub fn clear(&self) {
        *self.0.lock() = None;
    }

    /// `own` serves all other names.
    pub fn acceptor(&self, own: Option<Arc<Certificate>>) -> TlsAcceptor {
        let config = ServerConfig::builder_with_provider(Arc::new(provider()))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("the provider has TLS 1.3")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(Resolver { cluster: self.clone(), own }));
        TlsAcceptor::from(Arc::new(config))
    }
}

#[derive(Debug)]
struct Resolver {
    cluster: ClusterCertificate,
    own: Option<Arc<Certificate>>,
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        match &*self.cluster.0.lock() {
            Some(named) if self.own.is_none() || named.server_name.as_deref() == hello.server_name() => {
                Some(named.key.clone())
            }
            _ => self.own.as_ref().map(|own| own.current()),
        }
    }
}
