//! TLS for the tests' own requests to the daemons that they have started.

use std::sync::Arc;

use ureq::tls::TlsConfig;

#[allow(deprecated, reason = "the daemons use this provider")]
pub fn tls() -> TlsConfig {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    TlsConfig::builder().unversioned_rustls_crypto_provider(provider).disable_verification(true).build()
}
