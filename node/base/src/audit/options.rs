//! The options of a request in words. Only switches, numbers, plain labels and the names in a few fields are shown, so free text
//! and secrets cannot reach the log.

use holm_api::Requirement;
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
/// Fields whose keys and values are shown.
const MAPS: [&str; 3] = ["amounts", "labels", "limits"];
/// Longest key or value, and longest list of them, in bytes.
const WORD_MAX: usize = 128;
const LIST_MAX: usize = 640;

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
    option.ends_with(']')
        || option.rsplit_once(' ').is_some_and(|(words, _)| NAMED.contains(&words.replace(' ', "_").as_str()))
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
        ("cells", _) => Some(match serde_json::from_value::<Vec<Requirement>>(value.clone()) {
            Ok(terms) => list("limited to cells", terms.iter().map(requirement)),
            Err(_) => "limited to some cells".to_owned(),
        }),
        (_, Value::Object(items)) if MAPS.contains(&field) => {
            Some(list(field, items.iter().map(|(key, value)| entry(key, value))))
        }
        _ => is_edit.then_some(words),
    }
}

fn entry(key: &str, value: &Value) -> String {
    let key = plain(key);
    match value {
        Value::Null => format!("{key} removed"),
        Value::Number(number) => format!("{key}={number}"),
        Value::String(text) => format!("{key}={}", plain(text)),
        _ => key,
    }
}

fn requirement(term: &Requirement) -> String {
    let values = term.values.iter().map(String::as_str).map(plain).collect();
    Requirement { key: plain(&term.key), operator: term.operator, values }.to_string()
}

/// Omits free text, which could also read as further entries.
fn plain(text: &str) -> String {
    let is_plain = text.len() <= WORD_MAX && text.chars().all(|c| c.is_alphanumeric() || "-_./".contains(c));
    if is_plain { without_secrets(text) } else { "…".to_owned() }
}

/// [`has_name`] recognises a list by its closing bracket.
fn list(title: &str, items: impl ExactSizeIterator<Item = String>) -> String {
    let (count, mut bytes) = (items.len(), 0);
    let mut shown: Vec<_> = items
        .take_while(|item| {
            bytes += item.len() + ", ".len();
            bytes <= LIST_MAX
        })
        .collect();
    if shown.len() < count {
        shown.push(format!("{} not shown", count - shown.len()));
    }
    format!("{title} [{}]", shown.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_and_limits_show_plain_keys_and_values() {
        for (request, is_edit, expected) in [
            (r#"{"limits":{"DISK_GB":null,"VCPU":8}}"#, true, "limits [DISK_GB removed, VCPU=8]"),
            (r#"{"amounts":{"VCPU":2}}"#, true, "amounts [VCPU=2]"),
            (r#"{"labels":{"a":"süd","b":"x, y=z","c":"holm_S"}}"#, true, "labels [a=süd, b=…, c=holm_…]"),
            (r#"{"cells":["region=north"]}"#, false, "limited to cells [region in (north)]"),
            (r#"{"cells":[{"key":"a b","operator":"Exists"}]}"#, true, "limited to cells […]"),
        ] {
            assert_eq!(of_request(request.as_bytes(), is_edit), [expected]);
            assert!(has_name(expected));
        }
        let long = ["a".to_owned(), "b".repeat(LIST_MAX)];
        assert_eq!(list("labels", long.into_iter()), "labels [a, 1 not shown]");
    }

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
