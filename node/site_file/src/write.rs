//! Turns records into the form of the file, for the export and for comparisons. Defaults are left out.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use serde_yaml_ng::{Mapping, Value as Yaml};

use crate::format::{self, Field, INTERFACE, Role, SECTIONS, Shape};
use crate::{Record, Site};

/// One compared setting of a record.
pub struct Setting {
    pub text: String,
    pub field: &'static Field,
}

/// The text of a site file.
pub fn to_yaml(site: &Site) -> String {
    let mut root = Mapping::new();
    root.insert("version".into(), 1.into());
    root.insert("name".into(), site.name.as_str().into());
    root.extend(site.project.as_deref().map(|project| ("project".into(), project.into())));
    for section in SECTIONS {
        let records =
            site.records.iter().map(|it| &it.record).filter(|record| record.section() == section.key);
        let mut items: Vec<Yaml> =
            records.map(|record| Yaml::Mapping(map(section.fields, &json(record)))).collect();
        let value = if section.is_list {
            Some(Yaml::Sequence(items)).filter(|it| !is_empty(it))
        } else {
            items.pop()
        };
        root.extend(value.map(|value| (section.key.into(), escaped(value))));
    }
    serde_yaml_ng::to_string(&root).expect("the values are plain YAML")
}

/// The settings by keys such as `memory`, `metadata.owner` and `networks.lan.ip`.
pub fn settings(record: &Record) -> BTreeMap<String, Setting> {
    let mut settings = BTreeMap::new();
    add_settings(
        &mut settings,
        "",
        format::section(record.section()).expect("each record has a section").fields,
        &json(record),
    );
    settings
}

fn add_settings(
    settings: &mut BTreeMap<String, Setting>,
    prefix: &str,
    fields: &'static [Field],
    json: &Json,
) {
    for field in fields.iter().filter(|field| field.role != Role::Initial) {
        let Some(value) = json.get(field.api) else { continue };
        let key = format!("{prefix}{}", field.key);
        match (value, &field.shape) {
            (Json::Object(pairs), Shape::Pairs) => settings.extend(pairs.iter().map(|(name, value)| {
                let text = value.as_str().filter(|text| !text.is_empty()).unwrap_or("\"\"").to_owned();
                (format!("{key}.{name}"), Setting { text, field })
            })),
            // The order of this list matters.
            (Json::Array(filters), _) if field.key == "filters" => {
                let text = Vec::from_iter(filters.iter().filter_map(Json::as_str)).join(", ");
                settings.insert(key, Setting { text, field });
            }
            (Json::Array(interfaces), _) if field.key == "networks" => {
                let name = |interface: &Json| interface["network"].as_str().unwrap_or_default().to_owned();
                interfaces
                    .iter()
                    .for_each(|it| add_settings(settings, &format!("{key}.{}.", name(it)), INTERFACE, it));
                settings.insert(key, Setting { text: joined(interfaces.iter().map(name)), field });
            }
            _ => {
                settings.extend(shown(field, value).map(|value| (key, Setting { text: text(&value), field })))
            }
        }
    }
}

fn json(record: &Record) -> Json {
    let json = match record {
        Record::Link(it) => serde_json::to_value(it),
        Record::Image(it) => serde_json::to_value(it),
        Record::Network(it) => serde_json::to_value(it),
        Record::SecurityGroup(it) => serde_json::to_value(it),
        Record::Volume(it) => serde_json::to_value(it),
        Record::BackupSchedule(it) => serde_json::to_value(it),
        Record::Config(it) => serde_json::to_value(&it.values),
        Record::Vm(vm) => serde_json::to_value(&vm.request).and_then(|mut json| {
            json["node_selector"] = vm.request.node_selector.iter().map(ToString::to_string).collect();
            json["snapshot_schedule"] = serde_json::to_value(vm.snapshot_schedule)?;
            if let Some(values) = json.as_object_mut().filter(|_| vm.request.ssh_keys.is_empty()) {
                // The reader would take an empty list for `ssh_keys: []`.
                values.remove("ssh_keys");
            }
            json["readiness"] = serde_json::to_value(&vm.readiness)?;
            Ok(json)
        }),
    };
    json.expect("requests are plain data")
}

fn map(fields: &[Field], json: &Json) -> Mapping {
    let written = fields.iter().filter(|field| !matches!(field.shape, Shape::File | Shape::SecretFile));
    written.filter_map(|field| Some((field.key.into(), shown(field, json.get(field.api)?)?))).collect()
}

fn shown(field: &Field, json: &Json) -> Option<Yaml> {
    let is_zero = json.as_u64() == Some(0);
    let value = value(&field.shape, json)?;
    let is_default = !field.default.is_empty() && text(&value) == field.default;
    (!is_default && (field.keeps_empty || field.is_required || !(is_zero || is_empty(&value))))
        .then_some(value)
}

fn value(shape: &Shape, json: &Json) -> Option<Yaml> {
    const SIZES: &[(u64, &str)] = &[(1 << 40, "T"), (1 << 30, "G"), (1 << 20, "M"), (1 << 10, "K"), (1, "B")];
    const TIMES: &[(u64, &str)] = &[(86_400, "d"), (3_600, "h"), (60, "m"), (1, "s")];
    const RATES: &[(u64, &str)] =
        &[(1_000_000_000, "Gbit"), (1_000_000, "Mbit"), (1_000, "kbit"), (1, "bit")];
    Some(match shape {
        _ if json.is_null() => return None,
        Shape::Size(unit) => in_units(json.as_u64()?.saturating_mul(*unit), SIZES),
        Shape::Duration => in_units(json.as_u64()?, TIMES),
        Shape::Milliseconds => match json.as_u64()? {
            ms if ms.is_multiple_of(1_000) => in_units(ms / 1_000, TIMES),
            ms => format!("{ms}ms").into(),
        },
        Shape::ByteRate => in_units(json.as_u64()?, SIZES),
        Shape::BitRate => in_units(json.as_u64()?, RATES),
        Shape::List(item) => json.as_array()?.iter().filter_map(|json| value(item, json)).collect(),
        Shape::Map(fields) => match map(fields, json) {
            short if short.len() == 1 && short.contains_key("network") => short["network"].clone(),
            full => full.into(),
        },
        _ => serde_yaml_ng::to_value(json).ok()?,
    })
}

fn in_units(amount: u64, units: &[(u64, &str)]) -> Yaml {
    match units.iter().find(|(size, _)| amount > 0 && amount.is_multiple_of(*size)) {
        Some((size, unit)) => format!("{}{unit}", amount / size).into(),
        None => 0.into(),
    }
}

fn is_empty(value: &Yaml) -> bool {
    match value {
        Yaml::Bool(is_set) => !is_set,
        Yaml::String(text) => text.is_empty(),
        Yaml::Sequence(items) => items.is_empty(),
        Yaml::Mapping(pairs) => pairs.is_empty(),
        _ => false,
    }
}

/// The order and the repetition of items do not matter.
fn joined(items: impl Iterator<Item = String>) -> String {
    Vec::from_iter(std::collections::BTreeSet::from_iter(items)).join(", ")
}

fn text(value: &Yaml) -> String {
    match value {
        Yaml::String(text) => text.clone(),
        Yaml::Bool(is_set) => is_set.to_string(),
        Yaml::Number(number) => number.to_string(),
        Yaml::Sequence(items) => joined(items.iter().map(text)),
        Yaml::Mapping(pairs) => {
            format!(
                "{{{}}}",
                Vec::from_iter(pairs.iter().map(|(key, value)| format!("{}: {}", text(key), text(value))))
                    .join(", ")
            )
        }
        Yaml::Null | Yaml::Tagged(_) => String::new(),
    }
}

/// Keeps the reader from taking a text for a variable.
fn escaped(value: Yaml) -> Yaml {
    match value {
        Yaml::String(text) => text.replace("${", "$${").into(),
        Yaml::Sequence(items) => items.into_iter().map(escaped).collect(),
        Yaml::Mapping(pairs) => {
            Yaml::Mapping(pairs.into_iter().map(|(key, value)| (key, escaped(value))).collect())
        }
        other => other,
    }
}
