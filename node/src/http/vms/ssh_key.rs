//! Reads the public SSH keys of a request.

use crate::ops::{Failure, Result};

pub use holm_api::ssh_key::fingerprint;

/// The key on one line, as `authorized_keys` takes it.
///
/// # Errors
/// Names `field`, and what to give instead.
pub fn read(field: &str, text: &str) -> Result<String> {
    holm_api::ssh_key::read(text).map_err(|refusal| Failure::invalid(field, refusal))
}
