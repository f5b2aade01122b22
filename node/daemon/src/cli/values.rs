//! Parsers for the values of options.

use std::ops::RangeInclusive;

/// A watchdog is fed every second, so a shorter time-out would reset a host that is well.
const WATCHDOG_SECONDS: RangeInclusive<u32> = 2..=600;

/// A duration in whole seconds, rounded up.
pub fn seconds(text: &str) -> Result<u32, String> {
    let duration = holm_api::quantity::duration(text).map_err(|error| error.to_string())?;
    u32::try_from(duration.as_millis().div_ceil(1000)).map_err(|_| format!("`{text}` is too long"))
}

/// The time-out of a watchdog. Devices count whole seconds: the host is reset rather sooner than later.
pub fn watchdog_seconds(text: &str) -> Result<u32, String> {
    let duration = holm_api::quantity::duration(text).map_err(|error| error.to_string())?;
    let seconds = u32::try_from(duration.as_secs()).ok().filter(|seconds| WATCHDOG_SECONDS.contains(seconds));
    seconds.ok_or_else(|| format!("`{text}` is out of range for a watchdog. Use a time from `2s` to `10m`"))
}

/// A member and its address.
pub fn member(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, address)) if !name.is_empty() && address.contains(':') => {
            Ok((name.into(), address.into()))
        }
        _ => Err(format!(
            "`{text}` is not a node name with an address. Use NAME=HOST:PORT, for example node2=10.0.0.2:7461"
        )),
    }
}

/// The tag of a release of Cloud Hypervisor, with or without its `v` and its minor number.
pub fn release_tag(text: &str) -> Result<String, String> {
    let numbers = text.strip_prefix('v').unwrap_or(text);
    let (major, minor) = numbers.split_once('.').unwrap_or((numbers, "0"));
    match (major.parse::<u32>(), minor.parse::<u32>()) {
        (Ok(major), Ok(minor)) => Ok(format!("v{major}.{minor}")),
        _ => Err(format!("`{text}` is not a release of Cloud Hypervisor. Use a tag such as v55.0")),
    }
}

/// A checksum as `sha256sum` or GitHub shows it.
pub fn sha256(text: &str) -> Result<String, String> {
    let digits = text.trim().trim_start_matches("sha256:");
    match digits.len() == 64 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        true => Ok(digits.to_ascii_lowercase()),
        false => Err("a SHA-256 has 64 hexadecimal digits".to_owned()),
    }
}

/// The size of a file system, in whole GiB.
pub fn storage_bytes(text: &str) -> Result<u64, String> {
    const GIB: u64 = 1 << 30;
    let gib = holm_api::quantity::size(text, GIB).map_err(|error| error.to_string())?;
    // Sizes are rounded up, so a mistaken `100M` would otherwise pass.
    let is_fraction = text.trim() != "1" && holm_api::quantity::size(text, 1).is_ok_and(|bytes| bytes < GIB);
    gib.checked_mul(GIB)
        .filter(|bytes| *bytes > 0 && !(gib == 1 && is_fraction))
        .ok_or_else(|| format!("`{text}` is out of range. Use a size such as 200G"))
}
