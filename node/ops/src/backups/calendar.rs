//! Times of day in time zones. A time that a change of the clocks skips moves later, and one that it repeats counts once.

use holm_model::Timestamp;
use holm_model::backup::{DAY_MS, Date, ScheduleSettings, TimeWindow};
pub use holm_node_base::host::time_window::is_open;
use holm_node_base::host::time_window::{local, named_zone};
use jiff::ToSpan;
use jiff::tz::TimeZone;

use crate::{Failure, Result};

/// Parses `HH:MM` into minutes after midnight.
pub fn parse_minute(field: &str, text: &str) -> Result<u16> {
    let number =
        |digits: &str| digits.parse::<u16>().ok().filter(|_| digits.len() <= 2 && !digits.starts_with('+'));
    match text
        .split_once(':')
        .map(|(hour, minute)| (number(hour), number(minute).filter(|_| minute.len() == 2)))
    {
        Some((Some(hour @ 0..24), Some(minute @ 0..60))) => Ok(hour * 60 + minute),
        _ => Err(Failure::invalid(field, "must be a time of day in the form HH:MM, from 00:00 to 23:59")),
    }
}

pub fn show_minute(minute: u16) -> String {
    format!("{:02}:{:02}", minute / 60, minute % 60)
}

/// The usual spelling of a time zone's name.
pub fn checked_zone(name: Option<&str>) -> Result<String> {
    let zone = named_zone(name.unwrap_or("UTC"));
    let name = zone.as_ref().and_then(TimeZone::iana_name).map(str::to_owned);
    name.ok_or_else(|| {
        Failure::invalid("time_zone", "is not the name of a time zone")
            .hint("use a name such as Europe/Berlin or UTC")
    })
}

pub fn date(at: Timestamp, zone: &str) -> Date {
    let now = local(at, zone);
    let local_ms = at.0.saturating_add_signed(i64::from(now.offset().seconds()) * 1_000);
    let month = (i32::from(now.year()) - 1970) * 12 + i32::from(now.month()) - 1;
    Date { day: (local_ms / DAY_MS) as u32, month: month.max(0).cast_unsigned() }
}

/// Parses `HH:MM-HH:MM`.
pub fn parse_window(text: &str, time_zone: String) -> Result<TimeWindow> {
    let invalid = || Failure::invalid("window", "must be two different times of day, such as 22:00-06:00");
    let (from, to) = text.split_once(['-', '–']).ok_or_else(invalid)?;
    let (from_minute, to_minute) = (parse_minute("window", from.trim())?, parse_minute("window", to.trim())?);
    if from_minute == to_minute {
        Err(invalid())
    } else {
        Ok(TimeWindow { from_minute, to_minute, time_zone })
    }
}

pub fn show_window(window: &TimeWindow) -> String {
    format!("{}-{}", show_minute(window.from_minute), show_minute(window.to_minute))
}

/// The planned times of the days around `at`.
fn slots(settings: &ScheduleSettings, at: Timestamp) -> Vec<Timestamp> {
    let now = local(at, &settings.time_zone);
    let days = (-2..=2).filter_map(|days| now.date().checked_add(days.days()).ok());
    let times = days.flat_map(|day| {
        settings.at_minutes.iter().map(move |minute| day.at((minute / 60) as i8, (minute % 60) as i8, 0, 0))
    });
    let instants = times.filter_map(|time| time.to_zoned_datetime(now.time_zone().clone()).ok());
    instants.filter_map(|at| u64::try_from(at.timestamp().as_millisecond()).ok().map(Timestamp)).collect()
}

/// The latest planned time up to `now`. After any downtime, one run therefore catches up.
pub fn latest_slot(settings: &ScheduleSettings, now: Timestamp) -> Option<Timestamp> {
    slots(settings, now).into_iter().filter(|slot| *slot <= now).max()
}

pub fn slot_after(settings: &ScheduleSettings, at: Timestamp) -> Option<Timestamp> {
    slots(settings, at).into_iter().filter(|slot| *slot > at).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Timestamp {
        Timestamp(text.parse::<jiff::Timestamp>().unwrap().as_millisecond().cast_unsigned())
    }

    fn half_past_two() -> ScheduleSettings {
        ScheduleSettings {
            at_minutes: [150].into(),
            time_zone: "Europe/Berlin".to_owned(),
            project: None,
            vms: Default::default(),
            keep: Default::default(),
            max_pause_s: 60,
            check_bytes: 0,
            drill_every_s: 0,
        }
    }

    #[test]
    fn each_day_has_one_run_when_the_clocks_change() {
        let after = |text| slot_after(&half_past_two(), at(text));
        assert_eq!(after("2027-03-27T12:00Z"), Some(at("2027-03-28T01:30Z")), "02:30 is skipped");
        assert_eq!(after("2027-03-28T01:30Z"), Some(at("2027-03-29T00:30Z")));
        assert_eq!(after("2027-10-30T12:00Z"), Some(at("2027-10-31T00:30Z")), "02:30 comes twice");
        assert_eq!(after("2027-10-31T00:30Z"), Some(at("2027-11-01T01:30Z")));
        assert_eq!(latest_slot(&half_past_two(), at("2027-10-31T01:45Z")), Some(at("2027-10-31T00:30Z")));
    }

    #[test]
    fn dates_and_windows_are_local() {
        assert_eq!(date(at("1970-01-31T23:30Z"), "Europe/Berlin"), Date { day: 31, month: 1 });
        let night =
            TimeWindow { from_minute: 22 * 60, to_minute: 6 * 60, time_zone: "Asia/Tokyo".to_owned() };
        let open = ["12:59", "13:00", "20:59", "21:00"]
            .map(|time| is_open(Some(&night), at(&format!("2027-01-01T{time}Z"))));
        assert_eq!(open, [false, true, true, false]);
    }

    #[test]
    fn only_real_times_and_zones_are_accepted() {
        assert_eq!(["2:05", "23:59"].map(|text| parse_minute("at", text).ok()), [Some(125), Some(1439)]);
        for text in ["24:00", "2:5", "02:60", "0200", "+2:00", "", "02:00:00"] {
            assert!(parse_minute("at", text).is_err(), "{text}");
        }
        assert_eq!(checked_zone(Some("europe/berlin")).unwrap(), "Europe/Berlin");
        assert!(checked_zone(Some("../../etc/passwd")).is_err());
    }
}
