//! The wall clock, the time since boot, and the format of times. Pure crates never read a clock. They get times as data.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use holm_model::Timestamp;
use nix::time::{ClockId, clock_gettime};

/// The end of the year 9999, which is the latest time in RFC 3339.
const LATEST_MS: u64 = 253_402_300_799_999;

/// Wall clock, for times that people read.
pub fn now() -> Timestamp {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let ms = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
    Timestamp(ms)
}

/// Nanoseconds since the host booted, suspend included: rises across restarts of the daemon, which
/// makes it the sequence of a node's reports within one boot.
pub fn boot_ns() -> u64 {
    let time = clock_gettime(ClockId::CLOCK_BOOTTIME).expect("Linux has CLOCK_BOOTTIME since 2.6.39");
    u64::try_from(time.tv_sec()).unwrap_or(0) * 1_000_000_000 + u64::try_from(time.tv_nsec()).unwrap_or(0)
}

/// Formats a time as RFC 3339.
pub fn timestamp(at: Timestamp) -> holm_api::Timestamp {
    let at = UNIX_EPOCH + Duration::from_millis(at.0.min(LATEST_MS));
    holm_api::Timestamp(humantime::format_rfc3339_millis(at).to_string())
}

/// Whether any time service keeps the wall clock correct, by the same test as `timedatectl`.
pub fn is_synchronised() -> std::io::Result<bool> {
    const UNSYNCHRONISED_ERROR_US: nix::libc::c_long = 16_000_000;
    // SAFETY: the structure contains only integers.
    let mut status: nix::libc::timex = unsafe { std::mem::zeroed() };
    // SAFETY: the pointer is valid. Without any mode, the call changes no clock.
    nix::errno::Errno::result(unsafe { nix::libc::adjtimex(&raw mut status) })?;
    Ok(status.maxerror < UNSYNCHRONISED_ERROR_US)
}
