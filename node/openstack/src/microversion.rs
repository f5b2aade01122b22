//! Nova's microversions.

use axum::http::HeaderMap;

/// The minor numbers of the microversions of Nova that Holm speaks.
pub const LEAST: u32 = 1;
pub const GREATEST: u32 = 56;

/// The minor number of the microversion that a request asks for. The error is a sentence for the client.
pub fn requested(headers: &HeaderMap) -> Result<u32, String> {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let current = text("openstack-api-version").and_then(|value| value.strip_prefix("compute "));
    match current.or(text("x-openstack-nova-api-version")).map(str::trim) {
        None => Ok(LEAST),
        Some("latest") => Ok(GREATEST),
        Some(version) => {
            let minor = version.strip_prefix("2.").and_then(|minor| minor.parse().ok());
            minor.filter(|minor| (LEAST..=GREATEST).contains(minor)).ok_or_else(|| {
                format!(
                    "Holm supports the compute API versions 2.{LEAST} to 2.{GREATEST}, but not {version}."
                )
            })
        }
    }
}
