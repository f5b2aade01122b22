//! Values and options that several commands share: durations, whether to wait, keys with values, inventories.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::num::{IntErrorKind, NonZeroU32, ParseIntError};
use std::str::FromStr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::Args;
use holm_api::quantity::{self, GIB, MIB};

use crate::error::Error;

/// A duration: `30s`, `90 min`, `1h30m`; a bare number is seconds.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn duration(text: &str) -> Result<Duration, String> {
    quantity::duration(text).map_err(|error| error.to_string())
}

/// A time as the API writes it, from an age such as `12h`, or from a date or a time. The default offset is UTC.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn moment(text: &str) -> Result<String, String> {
    let ago = |age| SystemTime::now().checked_sub(age).unwrap_or(UNIX_EPOCH).max(UNIX_EPOCH);
    let completed = |rest: &str| humantime::parse_rfc3339_weak(&format!("{text}{rest}")).ok();
    let with_offset = text.parse::<jiff::Timestamp>().ok().and_then(|time| SystemTime::try_from(time).ok());
    let time = duration(text)
        .ok()
        .map(ago)
        .or(with_offset.map(|time| time.max(UNIX_EPOCH)))
        .or_else(|| ["", ":00", "T00:00:00"].into_iter().find_map(completed));
    time.map(|time| humantime::format_rfc3339_millis(time).to_string()).ok_or_else(|| {
        format!(
            "`{text}` is not a valid duration or time. Write it as 12h, 2026-11-30 or 2026-11-30T12:35:44Z"
        )
    })
}

/// The start of a list of events.
#[derive(Clone, Debug)]
pub enum Since {
    Revision(u64),
    Time(String),
}

/// A bare number is a revision.
///
/// # Errors
/// As [`whole`] and [`moment`].
pub fn since(text: &str) -> Result<Since, String> {
    if text.trim().parse::<f64>().is_ok() {
        Ok(Since::Revision(whole(text)?))
    } else {
        moment(text).map(Since::Time)
    }
}

/// A duration in whole seconds, rounded up.
///
/// # Errors
/// As [`duration`], and when it is too long for any setting.
pub fn seconds(text: &str) -> Result<u32, String> {
    let seconds = duration(text)?.as_millis().div_ceil(1000);
    u32::try_from(seconds).map_err(|_| format!("the duration `{text}` is too long"))
}

/// A duration in milliseconds.
///
/// # Errors
/// As [`seconds`].
pub fn milliseconds(text: &str) -> Result<u64, String> {
    u64::try_from(duration(text)?.as_millis()).map_err(|_| format!("the duration `{text}` is too long"))
}

/// The least memory of a VM.
const LEAST_MEMORY_MIB: u64 = 16;

/// An amount of memory in MiB: `512M`, `2G`; a bare number is MiB.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn memory_mib(text: &str) -> Result<u64, String> {
    let mib = quantity::size(text, MIB).map_err(|error| error.to_string())?;
    if mib < LEAST_MEMORY_MIB {
        let lacks_unit = text.parse::<f64>().is_ok_and(|number| number > 0.0);
        let hint = if lacks_unit { format!(". For GiB, write `{text}G`") } else { String::new() };
        return Err(format!("`{text}` is {mib} MiB, but a VM needs at least {LEAST_MEMORY_MIB} MiB{hint}"));
    }
    // A VM's memory is an even number of MiB; a user who types `1.7G` has not computed that.
    Ok(mib.next_multiple_of(2))
}

/// A disk's size in GiB, rounded up: `20G`, `1T`; a bare number is GiB.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn disk_gib(text: &str) -> Result<u64, String> {
    quantity::size(text, GIB).map_err(|error| error.to_string())
}

/// A number of bytes: `64K`, `1M`; a bare number is bytes.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn bytes(text: &str) -> Result<u64, String> {
    quantity::size(text, 1).map_err(|error| error.to_string())
}

/// A rate: `50M`, `1.5 GiB/s`, `10Mbit`; a bare number is bytes per second. Prints a warning for an ambiguous unit.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn bytes_per_s(text: &str) -> Result<u64, String> {
    quantity::ambiguous_rate(text).map_or_else(|| quantity::bytes_per_s(text), Err)
}

/// A whole number whose limits the cluster checks. clap's own messages use Rust's terms, such as `0..=65535`.
///
/// # Errors
/// When the text is not a whole number, or `T` cannot hold it.
pub fn whole<T: FromStr<Err = ParseIntError>>(text: &str) -> Result<T, &'static str> {
    text.parse().map_err(|error: ParseIntError| match error.kind() {
        IntErrorKind::PosOverflow => "the number is too large",
        IntErrorKind::NegOverflow => "the number is too small",
        _ if text.parse::<i128>().is_ok_and(i128::is_negative) => "must not be negative",
        _ => "must be a whole number",
    })
}

/// A parser for a whole number from `least` to `most`.
pub fn between<T>(least: T, most: T) -> impl Fn(&str) -> Result<T, String> + Clone
where
    T: Copy + Display + FromStr + PartialOrd,
{
    move |text| {
        let number = text.parse().ok().filter(|number| (least..=most).contains(number));
        number.ok_or_else(|| format!("must be a whole number between {least} and {most}"))
    }
}

/// A count of at least 1.
///
/// # Errors
/// When the text is not such a number.
pub fn count(text: &str) -> Result<u32, String> {
    match text.parse::<NonZeroU32>() {
        Ok(count) => Ok(count.get()),
        Err(error) if *error.kind() == IntErrorKind::PosOverflow => {
            Err(format!("must be at most {}", u32::MAX))
        }
        Err(_) => Err("must be a whole number of at least 1".to_owned()),
    }
}

/// `KEY=VALUE`.
///
/// # Errors
/// A sentence that names the accepted form.
pub fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err(format!("`{text}` is not in the form KEY=VALUE")),
    }
}

/// A key to set, or, with a `-` at its end, a key to remove.
///
/// # Errors
/// A sentence that names the accepted forms.
pub fn key_change(text: &str) -> Result<(String, Option<String>), String> {
    match (text.split_once('='), text.strip_suffix('-')) {
        (Some((key, value)), _) if !key.is_empty() => Ok((key.to_owned(), Some(value.to_owned()))),
        (None, Some(key)) if !key.is_empty() => Ok((key.to_owned(), None)),
        _ => Err(format!("`{text}` is not a valid change. Use KEY=VALUE to set a key, or KEY- to remove it")),
    }
}

/// Keys and their values, each key once.
///
/// # Errors
/// [`Error::Usage`] that names a key that is given twice.
pub fn once<V>(pairs: impl IntoIterator<Item = (String, V)>) -> Result<BTreeMap<String, V>, Error> {
    let mut map = BTreeMap::new();
    for (key, value) in pairs {
        if map.contains_key(&key) {
            return Err(Error::Usage {
                detail: format!("`{key}` is specified twice. Specify it only once"),
                hint: None,
            });
        }
        map.insert(key, value);
    }
    Ok(map)
}

/// A number with decimals, as multipliers and ratios are.
///
/// # Errors
/// When the text is no number, or not a finite one (`NaN`, `inf`).
pub fn decimal(text: &str) -> Result<f64, String> {
    let number = text.parse::<f64>().ok().filter(|number| number.is_finite());
    number.ok_or_else(|| format!("`{text}` is not a number such as `1.5` or `-1`"))
}

/// A number to set, or `reported` for what the node reports.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Override<T> {
    Value(T),
    Reported,
}

impl<T> Override<T> {
    /// The number to set; none for `reported`.
    pub fn number(self) -> Option<T> {
        match self {
            Self::Value(number) => Some(number),
            Self::Reported => None,
        }
    }
}

const REPORTED: &str = "reported";

/// The amount of `class` that was typed for `option`; none for `reported`. Read after the other arguments, since the
/// class is an argument of its own.
///
/// # Errors
/// [`Error::Usage`] that names the option and the accepted forms.
pub fn amount(option: &str, class: &str, text: &str) -> Result<Option<u64>, Error> {
    if text == REPORTED {
        return Ok(None);
    }
    quantity::amount(class, text).map(Some).map_err(|error| {
        Error::usage(
            format!("{option}: {error}"),
            format!("use `{REPORTED}` to restore the value that the node reports"),
        )
    })
}

fn ratio(text: &str) -> Result<Override<f64>, String> {
    if text == REPORTED {
        return Ok(Override::Reported);
    }
    decimal(text)
        .map(Override::Value)
        .map_err(|why| format!("{why}. Use `{REPORTED}` to restore the value that the node reports"))
}

/// Overrides of one resource class. Options that are not given keep their value; `reported` removes an override.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)))]
pub struct InventoryOptions {
    /// The resource class: VCPU, MEMORY_MB, DISK_GB, or your own class that begins with CUSTOM_. Amounts of MEMORY_MB
    /// and DISK_GB can have a unit, such as `64G`. Without one, they mean MiB and GiB.
    pub class: String,
    /// The total amount. In this option and the following ones, the value `reported` removes the override.
    #[arg(long, value_name = "N", group = "change")]
    pub total: Option<String>,
    /// The amount reserved for the host itself.
    #[arg(long, value_name = "N", group = "change")]
    pub reserved: Option<String>,
    /// The overcommit ratio. 1 means no overcommit, and 4 allows four times the real amount.
    #[arg(long, value_name = "RATIO", value_parser = ratio, group = "change")]
    pub ratio: Option<Override<f64>>,
    /// The minimum amount that one VM can request.
    #[arg(long, value_name = "N", group = "change")]
    pub min_unit: Option<String>,
    /// The maximum amount that one VM can request.
    #[arg(long, value_name = "N", group = "change")]
    pub max_unit: Option<String>,
    /// Allow only amounts that are multiples of this number.
    #[arg(long, value_name = "N", group = "change")]
    pub step_size: Option<String>,
    /// Remove all overrides of this class.
    #[arg(long, group = "change", conflicts_with_all = ["total", "reserved", "ratio", "min_unit", "max_unit", "step_size"])]
    pub reset: bool,
}

/// Whether to wait for the outcome. Waiting is the default, on a terminal and in a pipe alike.
#[derive(Clone, Copy, Debug, Args)]
pub struct Wait {
    /// Wait until the work is complete. This is the default.
    #[arg(long = "wait", overrides_with = "no_wait")]
    _wait: bool,
    /// Return as soon as the cluster has accepted the request.
    #[arg(long)]
    no_wait: bool,
}

impl Wait {
    /// `limit`, or none if the caller does not want to wait.
    pub fn up_to(self, limit: Duration) -> Option<Duration> {
        (!self.no_wait).then_some(limit)
    }
}

/// Whether to wait, and how long.
#[derive(Clone, Copy, Debug, Args)]
pub struct BoundedWait {
    #[command(flatten)]
    wait: Wait,
    /// How long to wait after the cluster has accepted the request. The work continues if this time runs out.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = duration)]
    timeout: Duration,
}

impl BoundedWait {
    /// How long to wait; none if the caller does not want to.
    pub fn limit(self) -> Option<Duration> {
        self.wait.up_to(self.timeout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::text;

    #[test]
    fn time_may_have_an_offset() {
        for text in ["2026-12-01T00:30:00+01:00", "2026-11-30T18:00-05:30", "2026-11-30T23:30"] {
            assert_eq!(moment(text).unwrap(), "2026-11-30T23:30:00.000Z");
        }
        assert!(moment("2026-11-30T12:00:00+99:00").is_err());
    }

    #[test]
    fn sizes_are_read_in_the_unit_of_their_option() {
        assert_eq!((memory_mib("2G"), memory_mib("512"), memory_mib("1.7G")), (Ok(2048), Ok(512), Ok(1742)));
        assert_eq!((disk_gib("20"), disk_gib("1.5G"), disk_gib("1T")), (Ok(20), Ok(2), Ok(1024)));
        assert_eq!((bytes("64K"), bytes("100")), (Ok(65_536), Ok(100)));
        assert_eq!((bytes_per_s("50M"), bytes_per_s("1 KiB/s")), (Ok(52_428_800), Ok(1024)));
        assert_eq!((milliseconds("2"), milliseconds("300ms")), (Ok(2000), Ok(300)));
        assert_eq!((seconds("90"), seconds("1.5s"), seconds("2m")), (Ok(90), Ok(2), Ok(120)));
        assert_eq!(seconds("99999w"), Err("the duration `99999w` is too long".into()));
    }

    #[test]
    fn printed_durations_and_sizes_can_be_typed() {
        for seconds in [0, 119, 600, 7200, 12_000, 172_800, 367_200, 1_000_000] {
            let span = Duration::from_secs(seconds);
            let [printed, waited] = [text::span(span), text::short(span)];
            assert!(duration(&printed).is_ok() && duration(&waited).is_ok(), "{printed} {waited}");
        }
        for size in [0, 512, 1536, 4_404_019, 1 << 30, 5 << 40] {
            let printed = text::bytes(size);
            assert!(bytes(&printed).is_ok_and(|read| read.abs_diff(size) <= size / 20), "{printed}");
        }
    }

    #[test]
    fn a_key_is_set_or_removed() {
        let set = |key: &str, value: &str| Ok((key.to_owned(), Some(value.to_owned())));
        assert_eq!(key_change("disk=nvme"), set("disk", "nvme"));
        assert_eq!(key_change("disk="), set("disk", ""));
        assert_eq!(key_change("a=b-"), set("a", "b-"));
        assert_eq!(key_change("disk-"), Ok(("disk".to_owned(), None)));
        for text in ["", "-", "=x", "disk"] {
            assert!(key_change(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_duplicate_key_is_refused() {
        let pairs = |keys: &[&str]| keys.iter().map(|key| ((*key).to_owned(), 1)).collect::<Vec<_>>();
        assert_eq!(once(pairs(&["a", "b"])).unwrap().len(), 2);
        let twice = once(pairs(&["a", "b", "a"])).unwrap_err();
        assert_eq!(twice.to_string(), "`a` is specified twice. Specify it only once");
    }

    #[test]
    fn an_inventory_amount_is_a_number_or_reported() {
        let read = |class: &str, text: &str| amount("--total", class, text);
        assert_eq!(read("VCPU", "4").unwrap(), Some(4));
        assert_eq!(read("MEMORY_MB", "64G").unwrap(), Some(65_536));
        assert_eq!(read("VCPU", "reported").unwrap(), None);
        assert_eq!(ratio("1.5"), Ok(Override::Value(1.5)));
        for text in ["", "-1", "1.5", "default"] {
            let error = read("VCPU", text).unwrap_err();
            assert_eq!(
                (error.exit_code(), error.to_string()),
                (2, format!("--total: `{text}` is not a whole number"))
            );
        }
    }

    #[test]
    fn a_multiplier_is_a_finite_number() {
        assert_eq!(decimal("-1.5"), Ok(-1.5));
        for text in ["NaN", "inf", "", "1,5", "1e999"] {
            assert!(decimal(text).is_err(), "{text}");
        }
    }

    #[test]
    fn too_little_memory_suggests_a_unit_only_where_one_is_missing() {
        assert_eq!(
            memory_mib("2").unwrap_err(),
            "`2` is 2 MiB, but a VM needs at least 16 MiB. For GiB, write `2G`"
        );
        assert_eq!(memory_mib("2M").unwrap_err(), "`2M` is 2 MiB, but a VM needs at least 16 MiB");
        assert_eq!(memory_mib("0").unwrap_err(), "`0` is 0 MiB, but a VM needs at least 16 MiB");
    }
}
