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
