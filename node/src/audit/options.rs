//! The options of a request in words. Only switches, numbers and the names in a few fields are shown, so free text and secrets
//! cannot reach the log.

use holm_model::limits;
use serde_json::{Map, Value};

use super::bounds::without_secrets;

/// Query parameters that change the effect of a request if they are true.
const QUERY_SWITCHES: [(&str, &str); 9] = [
    ("purge", "purge without the trash"),
    ("delete_data", "with its data"),
    ("when_back", "when its cell returns"),
    ("force", "force"),
    ("abandon", "abandon"),
    ("all_projects", "all projects"),
    ("without_top", "without the top"),
    ("confirm_node_off", "node confirmed off"),
    ("confirm_cell_gone", "cell confirmed gone"),
];
/// Fields whose value is a keyword or the name of an object.
const NAMED: [&str; 11] = [
    "availability",
    "cell",
    "disk_loss",
    "flavor",
    "image",
    "mode",
    "name",
    "node",
    "project",
    "restart_policy",
    "role",
];
/// Settings for which `false` is a change. For other switches, it is the default.
const SETTINGS: [&str; 8] =
    ["enabled", "encrypted", "fixed_addresses", "ipv6", "off_site", "preemption", "protected", "screen"];
/// The only numbers that are shown for a request that is not a change of settings.
const SIZES: [&str; 6] = ["count", "disk_gib", "memory_mib", "size_gib", "ttl_s", "vcpus"];

pub fn of_query(query: &str) -> Vec<String> {
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(query).unwrap_or_default();
    let is_set = |switch: &str| pairs.iter().any(|(name, value)| name == switch && value == "true");
    QUERY_SWITCHES.iter().filter(|(switch, _)| is_set(switch)).map(|(_, words)| (*words).to_owned()).collect()
}

/// `request` is serialised from a request type, so the client has not chosen its keys. If it changes settings (`is_edit`), every
/// given field is mentioned.
pub(super) fn of_request(request: &[u8], is_edit: bool) -> Vec<String> {
    let fields: Map<String, Value> = serde_json::from_slice(request).unwrap_or_default();
    let mut options: Vec<_> =
        fields.iter().filter_map(|(field, value)| option(field, value, is_edit)).collect();
    options.sort();
    options
}

/// Whether an option repeats a string from the request.
pub fn has_name(option: &str) -> bool {
    option.rsplit_once(' ').is_some_and(|(words, _)| NAMED.contains(&words.replace(' ', "_").as_str()))
}

fn option(field: &str, value: &Value, is_edit: bool) -> Option<String> {
    let words = if field == "protected" { "protection".to_owned() } else { field.replace('_', " ") };
    match (field, value) {
        ("dry_run", _) | (_, Value::Null) => None,
        // The phrase has the name of a new object.
        ("name", _) if !is_edit => None,
        ("enabled", Value::Bool(is_on)) => Some(if *is_on { "enable" } else { "disable" }.to_owned()),
        (_, Value::Bool(true)) if SETTINGS.contains(&field) => Some(format!("{words} on")),
        (_, Value::Bool(true)) => Some(words),
        (_, Value::Bool(false)) => (is_edit && SETTINGS.contains(&field)).then(|| format!("{words} off")),
        (_, Value::Number(number)) => {
            (is_edit || SIZES.contains(&field)).then(|| format!("{field} {number}"))
        }
        (_, Value::String(name)) if NAMED.contains(&field) && limits::name("name", name).is_ok() => {
            Some(format!("{words} {}", without_secrets(name)))
        }
        (_, Value::Array(items)) if items.is_empty() => None,
        (_, Value::Object(items)) if items.is_empty() => None,
        ("cells", _) => Some("limited to some cells".to_owned()),
        _ => is_edit.then_some(words),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_text_is_never_shown() {
        let request = br#"{"description":"hunter2","metadata":{"hunter2":1},"node":"hunter 2","protected":false,"role":"reader"}"#;
        assert_eq!(
            of_request(request, true),
            ["description", "metadata", "node", "protection off", "role reader"]
        );
        assert_eq!(of_request(request, false), ["role reader"]);
    }

    #[test]
    fn options_with_names_can_be_removed() {
        let mut options = of_request(br#"{"disk_loss":"hunter2","node":"hunter2","protected":false}"#, true);
        options.retain(|option| !has_name(option));
        assert_eq!(options, ["protection off"]);
    }

    #[test]
    fn purge_is_shown_however_it_is_encoded() {
        assert_eq!(of_query("when_back=false&%70urge=%74rue&secret=true"), ["purge without the trash"]);
    }
}
