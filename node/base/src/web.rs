//! The node's state for browsers. The routes that use it are in `http`.

pub mod certificate;
mod page;
pub mod pem;
mod provider;
mod self_signed;
pub mod sessions;
mod tls;

use std::collections::BTreeMap;
use std::sync::Arc;

use holm_model::limits;
use tokio::sync::watch;

pub use self::certificate::{Certificate, PemFiles};
pub use self::page::{EmbeddedFiles, Page};
pub use self::provider::ProviderCalls;
pub(crate) use self::self_signed::provider;
pub use self::sessions::Sessions;
pub use self::tls::ClusterCertificate;

/// The web page of this node.
pub struct Web {
    pub page: Page,
    /// Whether the page and the API serve only the user who started the daemon, and root.
    pub is_owner_only: bool,
    pub sessions: Arc<Sessions>,
    pub provider: ProviderCalls,
    /// None unless the node serves `web.listen`.
    pub certificate: Option<Arc<Certificate>>,
    /// The state of the listeners, of sign-ins and of the export of the audit log, under the names in [`holm_model::web_service`].
    pub facts: watch::Sender<BTreeMap<&'static str, String>>,
}

impl Web {
    /// Sets or removes one of the facts.
    pub fn report(&self, name: &'static str, value: Option<String>) {
        self.facts.send_if_modified(|facts| match value {
            Some(value) => facts.insert(name, value.clone()) != Some(value),
            None => facts.remove(name).is_some(),
        });
    }

    /// The part of the node's report about its listeners and its certificate file.
    pub fn capabilities(&self) -> Vec<(String, String)> {
        let listeners = self.facts.borrow().clone();
        let facts = listeners.into_iter().chain(self.certificate.iter().flat_map(|it| it.facts()));
        facts.map(|(name, value)| (name.to_owned(), limits::clip(&value))).collect()
    }
}
