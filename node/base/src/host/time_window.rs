//! The time of day in a time zone.

use holm_model::Timestamp;
use holm_model::backup::TimeWindow;
use jiff::ZonedDateTime;
use jiff::tz::{TimeZone, TimeZoneDatabase};

/// The name that stands for the time zone of this host.
pub const HOST_ZONE: &str = "";

/// Prefers the host's data, which is usually newer. A host can lack single names, as Debian 13 lacks `Europe/Kiev`.
pub fn named_zone(name: &str) -> Option<TimeZone> {
    look_up(jiff::tz::db(), name)
}

fn look_up(host: &TimeZoneDatabase, name: &str) -> Option<TimeZone> {
    let zone = host.get(name).or_else(|_| TimeZoneDatabase::bundled().get(name));
    // `Etc/Unknown` gives a zone without a name that behaves as UTC.
    zone.ok().filter(|zone| zone.iana_name().is_some())
}

/// The host's setting can also name a zone that its data no longer has. A host without a setting uses UTC.
fn host_zone() -> Option<TimeZone> {
    TimeZone::try_system().ok().or_else(|| {
        let link = || std::fs::read_link("/etc/localtime").ok().map(|path| path.display().to_string());
        match std::env::var("TZ").ok().or_else(link) {
            Some(setting) => named_zone(setting.trim_start_matches(':').rsplit("zoneinfo/").next()?),
            None => Some(TimeZone::UTC),
        }
    })
}

fn find_zone(name: &str) -> Option<TimeZone> {
    if name == HOST_ZONE { host_zone() } else { named_zone(name) }
}

pub fn is_known_zone(name: &str) -> bool {
    find_zone(name).is_some()
}

/// An unknown zone counts as UTC, because a backup at another hour is better than none. Code that uses a stored name must
/// report that case, with [`is_known_zone`].
pub fn local(at: Timestamp, zone: &str) -> ZonedDateTime {
    let at = jiff::Timestamp::from_millisecond(at.0.cast_signed()).unwrap_or_default();
    at.to_zoned_datetime(find_zone(zone).unwrap_or(TimeZone::UTC))
}

pub fn is_open(window: Option<&TimeWindow>, at: Timestamp) -> bool {
    window.is_none_or(|window| {
        let now = local(at, &window.time_zone);
        window.contains(now.hour() as u16 * 60 + now.minute() as u16)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_that_the_host_lacks_comes_from_the_bundle() {
        let zone = look_up(&TimeZoneDatabase::none(), "europe/kiev").unwrap();
        assert_eq!(zone.iana_name(), Some("Europe/Kiev"));
        let winter: jiff::Timestamp = "2020-01-01T00:00Z".parse().unwrap();
        assert_eq!(winter.to_zoned_datetime(zone).hour(), 2);
    }

    #[test]
    fn only_real_zones_are_known() {
        assert_eq!(
            ["UTC", "Europe/Kiev", "Mars/Olympus", "Etc/Unknown"].map(is_known_zone),
            [true, true, false, false]
        );
    }
}
