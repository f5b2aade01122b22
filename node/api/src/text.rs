//! Values as people read them in tables and messages: ages, sizes, times and names.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::Timestamp;

/// The project whose name is left out of names.
pub const DEFAULT_PROJECT: &str = "default";

/// The present time, in milliseconds since 1970; a value, so that output can be tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Now(pub i64);

impl Now {
    /// Reads this machine's clock.
    pub fn read() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
    }

    /// How long ago `at` was: `0s` if it is in the future (clocks differ), `?` if it is no time.
    pub fn age(self, at: &Timestamp) -> String {
        // A time more than a day ahead comes from a wrong clock.
        match unix_ms(at).filter(|at| at - self.0 <= 86_400_000) {
            Some(at) => span(Duration::from_millis(u64::try_from(self.0 - at).unwrap_or(0))),
            None => "?".into(),
        }
    }

    /// How long it is until `at`: `in 3h20m`; `over` when it has passed, `?` when it is no moment.
    pub fn until(self, at: &Timestamp) -> String {
        match unix_ms(at).map(|at| u64::try_from(at - self.0)) {
            Some(Ok(left)) => format!("in {}", span(Duration::from_millis(left))),
            Some(Err(_)) => "over".into(),
            None => "?".into(),
        }
    }
}

/// A duration in its two leading units at most: `12s`, `5m`, `3h20m`, `4d6h`.
pub fn span(span: Duration) -> String {
    let seconds = span.as_secs();
    let (minutes, hours, days) = (seconds / 60, seconds / 3600, seconds / 86_400);
    let with_rest = |big: u64, unit: &str, rest: u64, rest_unit: &str| match rest {
        0 => format!("{big}{unit}"),
        rest => format!("{big}{unit}{rest}{rest_unit}"),
    };
    match seconds {
        0..120 => format!("{seconds}s"),
        120..7200 => format!("{minutes}m"),
        7200..172_800 => with_rest(hours, "h", minutes % 60, "m"),
        _ if days < 10 => with_rest(days, "d", hours % 24, "h"),
        _ => format!("{days}d"),
    }
}

/// A duration that the user has waited: `85 ms`, `1.6 s`, then as [`span`].
pub fn short(waited: Duration) -> String {
    match waited.as_millis() {
        ms @ 0..1000 => format!("{ms} ms"),
        1000..10_000 => format!("{:.1} s", waited.as_secs_f64()),
        _ => span(waited),
    }
}

/// Bytes in binary units: `512 B`, `4.2 MiB`.
pub fn bytes(bytes: u64) -> String {
    match unit_of(bytes) {
        (_, "B") => format!("{bytes} B"),
        (size, unit) => format!("{:.1} {unit}", in_units(bytes, size)),
    }
}

/// A rate in binary units: `4.2 MiB/s`.
pub fn rate(bytes_per_s: u64) -> String {
    format!("{}/s", bytes(bytes_per_s))
}

/// A part of a whole, both in the unit of the whole: `0.5/15.0 GiB`.
pub fn share(part: u64, whole: u64) -> String {
    match unit_of(whole) {
        (_, "B") => format!("{part}/{whole} B"),
        (size, unit) => format!("{:.1}/{:.1} {unit}", in_units(part, size), in_units(whole, size)),
    }
}

/// The binary unit that `bytes` are printed in, with its size.
fn unit_of(bytes: u64) -> (u64, &'static str) {
    const UNITS: [&str; 7] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    let (mut size, mut unit) = (1, 0);
    // An amount that would be rounded to 1024.0 is 1.0 of the next unit.
    let least = |unit| if unit == 0 { 1024.0 } else { 1023.95 };
    while unit + 1 < UNITS.len() && in_units(bytes, size) >= least(unit) {
        size <<= 10;
        unit += 1;
    }
    (size, UNITS[unit])
}

#[allow(clippy::cast_precision_loss)]
fn in_units(bytes: u64, size: u64) -> f64 {
    bytes as f64 / size as f64
}

/// Bytes as people type them, without loss: `512 MiB`, `20 GiB`, `1742 MiB`.
pub fn exact_bytes(bytes: u64) -> String {
    const UNITS: [&str; 7] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    let (mut value, mut unit) = (bytes, 0);
    while value >= 1024 && value.is_multiple_of(1024) {
        value /= 1024;
        unit += 1;
    }
    format!("{value} {}", UNITS[unit])
}

/// The sizes of a VM as they were understood: `2 vCPUs, 512 MiB of memory, a disk of 20 GiB`.
pub fn sizes(vcpus: u32, memory_mib: u64, disk_gib: u64) -> String {
    let disk = match disk_gib {
        0 => "no disk".to_owned(),
        gib => format!("a disk of {}", exact_bytes(gib << 30)),
    };
    format!("{}, {} of memory, {disk}", count(vcpus as usize, "vCPU"), exact_bytes(memory_mib << 20))
}

/// An amount of a resource class with its unit: `64 GiB` of `MEMORY_MB`, `16` of `VCPU`.
pub fn amount(class: &str, amount: u64) -> String {
    match class {
        "MEMORY_MB" => exact_bytes(amount.saturating_mul(1 << 20)),
        "DISK_GB" => exact_bytes(amount.saturating_mul(1 << 30)),
        _ => amount.to_string(),
    }
}

/// The name of a record in a list of several projects, as the cluster writes it too: `shop/web`, and `web` in
/// `default`.
pub fn name_among_all(project: &str, name: &str) -> String {
    if project == DEFAULT_PROJECT { name.to_owned() } else { format!("{project}/{name}") }
}

/// `1 node`, `3 nodes`.
pub fn count(n: usize, noun: &str) -> String {
    format!("{n} {noun}{}", if n == 1 { "" } else { "s" })
}

/// Milliseconds since 1970 of an RFC 3339 time in UTC.
pub fn unix_ms(at: &Timestamp) -> Option<i64> {
    let text = at.0.strip_suffix('Z')?;
    let (date, time) = text.split_once('T')?;
    let mut date = date.splitn(3, '-').map(|part| part.parse::<i64>().ok());
    let (year, month, day) = (date.next()??, date.next()??, date.next()??);
    let (clock, fraction) = time.split_once('.').unwrap_or((time, ""));
    let mut clock = clock.splitn(3, ':').map(|part| part.parse::<i64>().ok());
    let (hour, minute, second) = (clock.next()??, clock.next()??, clock.next()??);
    let fraction_ms: i64 = format!("{fraction:0<3}").get(..3)?.parse().ok()?;
    if !(1..=12).contains(&month) {
        return None;
    }
    let seconds = (days_since_1970(year, month, day) * 24 + hour) * 3600 + minute * 60 + second;
    Some(seconds * 1000 + fraction_ms)
}

/// Days from 1970-01-01 to a civil date (Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms",
/// `days_from_civil`).
fn days_since_1970(year: i64, month: i64, day: i64) -> i64 {
    let year = if month <= 2 { year - 1 } else { year };
    let era = year.div_euclid(400);
    let year_of_era = year.rem_euclid(400);
    let day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    let day_of_era = year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year;
    era * 146_097 + day_of_era - 719_468
}
