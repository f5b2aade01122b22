//! Sizes and durations as people write them, read alike by every program: `2G`, `512 MiB`, `1h30m`, `90 min`. All units
//! of size are binary, so `2G`, `2GB` and `2GiB` are one size. Every size and duration that Holm prints can be typed.

use std::time::Duration;

use crate::scheduling::{ShortFormError, unreadable};

/// Bytes of a MiB, in which memory is counted.
pub const MIB: u64 = 1 << 20;
/// Bytes of a GiB, in which disks are counted.
pub const GIB: u64 = 1 << 30;

const DURATIONS: &str =
    "is not a valid duration. Use a form such as `30s`, `90 min`, `1h30m`, `1.5h` or `1d`";
const SIZES: &str = "is not a valid size. Use a form such as `512M`, `2G` or `1.5 GiB`";
const COMMA: &str = "contains a comma. Use a decimal point, for example `1.5`";

/// Reads a duration to the millisecond, rounded up; a bare number counts seconds.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn duration(text: &str) -> Result<Duration, ShortFormError> {
    let wrong = || unreadable(text, if text.contains(',') { COMMA } else { DURATIONS });
    if let Some(ms) = times(text.trim(), 1_000) {
        return u64::try_from(ms).map(Duration::from_millis).map_err(|_| wrong());
    }
    let (mut rest, mut total_ms, mut last_ms) = (text.trim(), 0_u128, u64::MAX);
    while !rest.is_empty() || last_ms == u64::MAX {
        let (number, unit, after) = leading(rest);
        // Units must fall, each given once: any other order is more likely a slip than a sum.
        let unit_ms = unit_ms(unit).filter(|ms| *ms < last_ms).ok_or_else(wrong)?;
        total_ms = total_ms.saturating_add(times(number, unit_ms).ok_or_else(wrong)?);
        (rest, last_ms) = (after, unit_ms);
    }
    u64::try_from(total_ms).map(Duration::from_millis).map_err(|_| wrong())
}

/// Reads a size in whole `unit`s of bytes, rounded up; a bare number counts such units.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn size(text: &str, unit: u64) -> Result<u64, ShortFormError> {
    let wrong = || unreadable(text, if text.contains(',') { COMMA } else { SIZES });
    let (number, name, rest) = leading(text.trim());
    let bytes = if name.is_empty() { Some(unit) } else { unit_bytes(name) };
    let total = bytes.filter(|_| rest.is_empty()).and_then(|bytes| times(number, bytes)).ok_or_else(wrong)?;
    u64::try_from(total.div_ceil(u128::from(unit))).map_err(|_| wrong())
}

/// Reads an amount of a resource class: for `MEMORY_MB` a size or a number of MiB, for `DISK_GB` a size or a number of
/// GiB, for any other class a whole number.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn amount(class: &str, text: &str) -> Result<u64, ShortFormError> {
    match class {
        "MEMORY_MB" => size(text, MIB),
        "DISK_GB" => size(text, GIB),
        _ => text.trim().parse().map_err(|_| unreadable(text, "is not a whole number")),
    }
}

/// Reads a rate such as `100Mbit`, `1.5 Gbit/s` or `500kbps`. `none` becomes 0. The unit must name bits, because
/// `100M` means bytes in the other options of `holm`.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn bits_per_s(text: &str) -> Result<u64, String> {
    let text = text.trim();
    if text == "none" || text == "0" {
        return Ok(0);
    }
    let forms =
        || "use a rate in bits per second, such as `500kbit`, `100Mbit` or `1.5Gbit`, or `none`".to_owned();
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).ok_or_else(forms)?);
    let prefix = ["bit/s", "bit", "Bit/s", "Bit", "bps"].iter().find_map(|suffix| unit.strip_suffix(suffix));
    let factor = match prefix.ok_or_else(forms)? {
        "" => 1.0,
        "k" | "K" => 1e3,
        "m" | "M" => 1e6,
        "g" | "G" => 1e9,
        _ => return Err(forms()),
    };
    let rate = number.trim().parse::<f64>().map_err(|_| forms())? * factor;
    if rate >= 1.0 { Ok(rate.round() as u64) } else { Err(forms()) }
}

/// Reads a rate in bytes, such as `500K` or `2 MiB/s`, or in bits, such as `10Mbit`. A bare number counts bytes.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn bytes_per_s(text: &str) -> Result<u64, String> {
    match bits_per_s(text) {
        Ok(bits) if (1..u64::MAX).contains(&bits) => Ok(bits.div_ceil(8)),
        _ => size(text.trim().trim_end_matches("/s"), 1)
            .map_err(|error| format!("{error}. For bits per second, write `10Mbit`")),
    }
}

/// Why new input must not have a rate such as `10Mb/s`. In stored files, [`bytes_per_s`] reads it as bytes.
pub fn ambiguous_rate(text: &str) -> Option<String> {
    let text = text.trim();
    let (number, unit, _) = leading(text);
    let prefix = unit.strip_suffix('b')?.to_uppercase();
    matches!(prefix.as_str(), "K" | "M" | "G").then(|| {
        format!(
            "`{text}` can mean bits or bytes. For bits, write `{number}{prefix}bit`. \
             For bytes, write `{number}{prefix}`"
        )
    })
}

/// Why new input must not have a value such as `4.01E+12` or `#####`. Spreadsheets save a long number as they show it.
pub fn shortened_number(variable: &str, value: &str) -> Option<String> {
    let is_shortened = value.contains(['E', 'e'])
        && value.contains(['+', '.', ','])
        && value.trim().replace(',', ".").parse::<f64>().is_ok()
        || value.len() >= 3 && value.chars().all(|c| c == '#');
    is_shortened.then(|| {
        format!(
            "`{variable}` is `{value}`, which is how a spreadsheet shortens a long number. Format the column as text, and enter \
             all digits again"
        )
    })
}

/// Splits `text` into its leading number, the word behind it, and the rest.
fn leading(text: &str) -> (&str, &str, &str) {
    let split = |text: &'_ str, belongs: fn(char) -> bool| text.find(|c| !belongs(c)).unwrap_or(text.len());
    let (number, rest) = text.split_at(split(text, |c| c.is_ascii_digit() || c == '.'));
    let rest = rest.trim_start();
    let (unit, rest) = rest.split_at(split(rest, char::is_alphabetic));
    (number, unit, rest.trim_start())
}

/// `number` times `unit`, rounded up; none if `number` is not a number of at most 19 digits and 9 decimals.
fn times(number: &str, unit: u64) -> Option<u128> {
    let digits = |text: &str, most: usize| {
        let readable = text.len() <= most && text.bytes().all(|byte| byte.is_ascii_digit());
        readable.then(|| text.bytes().fold(0, |sum, digit| sum * 10 + u128::from(digit - b'0')))
    };
    let (whole, decimals) = match number.split_once('.') {
        Some((whole, decimals)) => (whole, Some(decimals).filter(|decimals| !decimals.is_empty())?),
        None => (Some(number).filter(|number| !number.is_empty())?, ""),
    };
    let scale = 10_u128.pow(u32::try_from(decimals.len()).ok().filter(|count| *count <= 9)?);
    let unit = u128::from(unit);
    Some(digits(whole, 19)? * unit + (digits(decimals, 9)? * unit).div_ceil(scale))
}

fn unit_ms(name: &str) -> Option<u64> {
    Some(match name.to_lowercase().as_str() {
        "ms" | "msec" | "msecs" | "millisecond" | "milliseconds" => 1,
        "s" | "sec" | "secs" | "second" | "seconds" => 1_000,
        "m" | "min" | "mins" | "minute" | "minutes" => 60_000,
        "h" | "hr" | "hrs" | "hour" | "hours" => 3_600_000,
        "d" | "day" | "days" => 86_400_000,
        "w" | "week" | "weeks" => 604_800_000,
        _ => return None,
    })
}

fn unit_bytes(name: &str) -> Option<u64> {
    Some(match name.to_lowercase().as_str() {
        "b" | "byte" | "bytes" => 1,
        "k" | "kb" | "ki" | "kib" => 1 << 10,
        "m" | "mb" | "mi" | "mib" => MIB,
        "g" | "gb" | "gi" | "gib" => GIB,
        "t" | "tb" | "ti" | "tib" => 1 << 40,
        "p" | "pb" | "pi" | "pib" => 1 << 50,
        "e" | "eb" | "ei" | "eib" => 1 << 60,
        _ => return None,
    })
}
