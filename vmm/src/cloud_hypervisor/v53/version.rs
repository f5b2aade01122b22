//! The version of a VMM that 0.7.0 has started. Its `spec.json` names only a path, at which another program may be by now.

use std::path::Path;
use std::time::Duration;

use serde::Deserialize;

use crate::vmm_process::client::{Call, call_directly};

/// A VMM serves one request at a time.
const PATIENCE: Duration = Duration::from_secs(5);
const VERSION_BYTES_MAX: usize = 64;

#[derive(Deserialize)]
struct Ping {
    build_version: String,
}

/// A guest may have taken its VMM over, so only a plain text counts.
pub async fn ask_for_version(api_socket: &Path) -> Option<String> {
    let body = tokio::time::timeout(PATIENCE, call_directly(api_socket, &Call::Ping)).await.ok()?.ok()?;
    let version = serde_json::from_slice::<Ping>(&body).ok()?.build_version;
    let is_plain = version.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-+".contains(&byte));
    (is_plain && (1..=VERSION_BYTES_MAX).contains(&version.len())).then_some(version)
}
