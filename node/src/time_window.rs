//! The time of day in a time zone.

use holm_model::Timestamp;
use holm_model::backup::TimeWindow;
use jiff::ZonedDateTime;
use jiff::tz::TimeZone;

/// The name that stands for the time zone of this host.
pub const HOST_ZONE: &str = "";

/// A node that lacks the zone uses UTC, because work at another hour is better than none.
pub fn local(at: Timestamp, zone: &str) -> ZonedDateTime {
    let at = jiff::Timestamp::from_millisecond(at.0.cast_signed()).unwrap_or_default();
    let zone = if zone == HOST_ZONE { TimeZone::try_system() } else { TimeZone::get(zone) };
    at.to_zoned_datetime(zone.unwrap_or(TimeZone::UTC))
}

pub fn is_open(window: Option<&TimeWindow>, at: Timestamp) -> bool {
    window.is_none_or(|window| {
        let now = local(at, &window.time_zone);
        window.contains(now.hour() as u16 * 60 + now.minute() as u16)
    })
}
