//! The refusal of a field for a client that has its own name for that field, such as `--ttl` for `ttl_s`.

use std::time::Duration;

use holm_model::message::{Coded, Value};

use crate::{TEMPLATES, styles};

/// The codes about a field whose text has its own subject. Those that begin with an argument need no entry.
pub(crate) const OWN_SENTENCES: &[&str] = &[
    "backup_retention",
    "copies_need_failover",
    "copies_need_nodes",
    "copies_need_raw_disk",
    "copies_need_root_disk",
    "copies_need_two_nodes",
    "image_exceeds_root_disk",
    "keep_needs_consent",
    "keep_without_copy",
    "network_without_ipv6",
    "no_free_mac",
    "own_node_cannot_replicate",
    "rebuild_needs_disk_image",
    "rebuild_needs_kernel_image",
    "volume_needs_disk_image",
    "volumes_share_serial",
];

/// The codes whose arguments are all amounts in the unit of the field.
const AMOUNTS: [&str; 3] = ["not_even", "out_of_range", "too_large"];

/// Whether the name of the field is the subject of this text, as in `must be at least 1`.
pub fn continues_name(coded: &Coded) -> bool {
    !OWN_SENTENCES.contains(&coded.code())
        && TEMPLATES.get(coded.code()).is_some_and(|template| !template.starts_with(['{', '`']))
}

/// The text with the unit of `field` after each amount, or none if the code has no such amounts.
pub fn with_units(field: &str, coded: &Coded) -> Option<String> {
    let template = TEMPLATES.get(coded.code()).filter(|_| AMOUNTS.contains(&coded.code()))?;
    coded.arguments().try_fold(template.to_owned(), |text, (name, value)| {
        let Value::Number(number) = value else { return None };
        Some(text.replace(&format!("{{{name}}}"), &amount(field, u64::try_from(*number).ok()?)))
    })
}

/// A value of `field` in the largest unit that divides it. The name of a field ends with its unit.
pub fn amount(field: &str, value: u64) -> String {
    match field.rsplit_once('_') {
        _ if field.ends_with("_bytes_per_s") => size(value, &["B/s", "KiB/s", "MiB/s", "GiB/s", "TiB/s"]),
        Some((_, "s")) => styles::duration(value.into()),
        Some((_, "ms")) if value.is_multiple_of(1000) => styles::duration((value / 1000).into()),
        Some((_, "ms")) if value < 1000 => styles::count(value.into(), "millisecond"),
        Some((_, "ms")) => format!("{} seconds", Duration::from_millis(value).as_secs_f64()),
        Some((_, "mib")) => size(value, &["MiB", "GiB", "TiB", "PiB"]),
        Some((_, "gib")) => size(value, &["GiB", "TiB", "PiB"]),
        _ => value.to_string(),
    }
}

fn size(value: u64, units: &[&str]) -> String {
    if units.len() > 1 && value > 0 && value.is_multiple_of(1024) {
        return size(value / 1024, &units[1..]);
    }
    format!("{value} {}", units[0])
}
