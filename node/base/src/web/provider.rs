//! The node's use of the identity provider for sign-ins, which need no credential.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Semaphore;

/// The most threads that wait for the provider.
const CALLS_MAX: usize = 8;

#[derive(Clone)]
pub struct ProviderCalls {
    pub cache: Arc<holm_oidc::Cache>,
    pub turns: Arc<Semaphore>,
    /// The stamp of the state, and the number of sign-ins that have failed in a row under it.
    pub failures: Arc<Mutex<(String, u32)>>,
}

impl Default for ProviderCalls {
    fn default() -> Self {
        Self { cache: Arc::default(), failures: Arc::default(), turns: Arc::new(Semaphore::new(CALLS_MAX)) }
    }
}
