//! Converts the numbers in a message about a field such as `ttl_s`, because the user typed `30d` and not seconds.

use crate::output::text;

/// The names of units. A duration has its length in milliseconds.
const DURATIONS: [(&str, u64); 6] = [
    ("year", 365 * 86_400_000),
    ("day", 86_400_000),
    ("hour", 3_600_000),
    ("minute", 60_000),
    ("second", 1000),
    ("millisecond", 1),
];
const SIZES: [&str; 3] = ["MiB", "GiB", "TiB"];
const PUNCTUATION: [char; 5] = [',', '.', ';', ':', ')'];

/// Writes the amounts of `field` in `message` in the largest unit that fits. The field's name ends with its unit.
pub fn with_units(field: &str, message: &str) -> String {
    let (unit, show): (&str, fn(u64) -> String) = match field.rsplit_once('_') {
        _ if field.ends_with("_bytes_per_s") => ("bytes", text::rate),
        Some((_, "s")) => ("second", |seconds| duration(seconds.saturating_mul(1000))),
        Some((_, "ms")) => ("millisecond", duration),
        Some((_, "mib")) => ("MiB", |mib| text::amount("MEMORY_MB", mib)),
        Some((_, "gib")) => ("GiB", |gib| text::amount("DISK_GB", gib)),
        _ => return message.to_owned(),
    };
    let unit_in = |word: &str| {
        let word = word.trim_end_matches(PUNCTUATION).trim_end_matches('s');
        DURATIONS.iter().map(|(name, _)| *name).chain(SIZES).find(|name| *name == word)
    };
    // In "between 1 and 60 minutes", the first number does not have the unit of the field.
    if message.split(' ').filter_map(unit_in).any(|other| other != unit) {
        return message.to_owned();
    }
    let (mut words, mut result) = (message.split(' ').peekable(), Vec::new());
    while let Some(word) = words.next() {
        let Ok(number) = word.trim_end_matches(PUNCTUATION).parse() else {
            result.push(word.to_owned());
            continue;
        };
        let with_unit = words.next_if(|next| unit_in(next).is_some());
        let last = with_unit.unwrap_or(word);
        let end = &last[last.trim_end_matches(PUNCTUATION).len()..];
        let counts_something_else = with_unit.is_none()
            && end.is_empty()
            && words
                .peek()
                .is_some_and(|next| !matches!(*next, "to" | "and" | "or") && !next.starts_with('('));
        result.push(if counts_something_else { word.to_owned() } else { show(number) + end });
    }
    result.join(" ")
}

fn duration(ms: u64) -> String {
    match DURATIONS.iter().find(|(_, length)| ms.is_multiple_of(*length)) {
        Some((name, length)) if ms > 0 && (*length > 1 || ms < 1000) => {
            text::count(usize::try_from(ms / length).unwrap_or(usize::MAX), name)
        }
        _ => format!("{} seconds", std::time::Duration::from_millis(ms).as_secs_f64()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_get_the_largest_unit() {
        for (field, sent, shown) in [
            ("ttl_s", "must be between 1 and 315360000.", "must be between 1 second and 10 years."),
            ("ttl_s", "must be between 1 and 2592000 seconds", "must be between 1 second and 30 days"),
            (
                "lease_ttl_ms",
                "is 0, must be 8400 to 600000",
                "is 0 seconds, must be 8.4 seconds to 10 minutes",
            ),
            (
                "bandwidth_bytes_per_s",
                "is 50, must be 65536 or more",
                "is 50 B/s, must be 64.0 KiB/s or more",
            ),
            ("memory_mib", "must be 16 to 16777216", "must be 16 MiB to 16 TiB"),
            (
                "disk_gib",
                "needs 3 (3221225472 bytes) on 2 nodes",
                "needs 3 GiB (3221225472 bytes) on 2 nodes",
            ),
        ] {
            assert_eq!(with_units(field, sent), shown);
        }
    }

    #[test]
    fn other_numbers_stay() {
        for (field, message) in
            [("timeout_s", "must be between 1 and 60 minutes"), ("count", "must be 1 to 60")]
        {
            assert_eq!(with_units(field, message), message);
        }
    }
}
