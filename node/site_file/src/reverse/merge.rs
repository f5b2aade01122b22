//! The stored form of records, and the merging of their versions.

use std::collections::BTreeSet;

use holm_model::secret::Secret;
use serde_json::{Map, Value as Json};

use crate::Record;
use crate::write::settings;

/// The members of a stored record that hold the API's fields.
const WRAPPERS: [&str; 3] = ["record", "request", "values"];
/// Empty, these lists allow every connection or cover every VM. A merge alone must not cause that.
const LIMITING_LISTS: [&str; 2] = ["security_groups", "vms"];

pub fn stored(record: &Record) -> Secret {
    Secret::new(json(record).to_string().into_bytes())
}

pub fn loaded(stored: &Secret) -> Option<Record> {
    let mut record = serde_json::from_slice(stored.reveal()).ok()?;
    if let Record::Vm(vm) = &mut record {
        // Stored journals can omit the policy `never`.
        vm.request.restart_policy.get_or_insert_default();
    }
    Some(record)
}

/// The names of the settings that differ.
pub fn differences(one: &Record, other: &Record) -> BTreeSet<String> {
    let (one, other) = (settings(one), settings(other));
    let differs = |name: &&String| one.get(*name).map(|it| &it.text) != other.get(*name).map(|it| &it.text);
    one.keys().chain(other.keys()).filter(differs).cloned().collect()
}

/// The API's field that holds a setting such as `memory` or `networks.lan.ip`.
pub fn field_of(record: &Record, setting: &str) -> Option<String> {
    let key = setting.split('.').next()?;
    let field = crate::format::section(record.section())?.fields.iter().find(|field| field.key == key)?;
    Some(field.api.to_owned())
}

/// `base` with these fields of `other`.
pub fn with_fields(base: &Record, other: &Record, fields: &BTreeSet<String>) -> Option<Record> {
    fn copy(base: &mut Json, other: &Json, fields: &BTreeSet<String>) {
        let Json::Object(members) = base else { return };
        members.retain(|key, _| !fields.contains(key));
        members.extend(fields.iter().filter_map(|key| Some((key.clone(), other.get(key)?.clone()))));
        for key in WRAPPERS {
            if let Some(inner) = members.get_mut(key) {
                copy(inner, &other[key], fields);
            }
        }
    }
    let mut merged = json(base);
    copy(&mut merged, &json(other), fields);
    serde_json::from_value(merged).ok()
}

/// `now` without the changes from `before` to `after`. A value that was changed again stays. Lists are merged item by item.
pub fn reverted(before: &Record, after: &Record, now: &Record) -> Option<Record> {
    if matches!(now, Record::Config(config) if config.is_whole()) {
        return Some(if now == after { before.clone() } else { now.clone() });
    }
    serde_json::from_value(revert(&json(before), &json(after), &json(now))).ok()
}

fn revert(before: &Json, after: &Json, now: &Json) -> Json {
    match (before, after, now) {
        _ if before == after || now == before => now.clone(),
        _ if now == after => before.clone(),
        _ if [before, after, now].iter().all(|it| it.is_array() || it.is_null()) => {
            Json::Array(revert_list(items(before), items(after), items(now)))
        }
        (Json::Object(_), Json::Object(_), Json::Object(_)) => revert_members(before, after, now),
        // An empty map of texts is omitted, like an empty list.
        _ if [before, after, now].into_iter().all(is_pairs) => revert_members(before, after, now),
        _ => now.clone(),
    }
}

fn revert_members(before: &Json, after: &Json, now: &Json) -> Json {
    let keys = [before, now].into_iter().filter_map(Json::as_object).flat_map(Map::keys);
    let keys: BTreeSet<&String> = keys.collect();
    let members = keys.into_iter().map(|key| {
        let value = revert(&before[key], &after[key], &now[key]);
        let is_lifted = LIMITING_LISTS.contains(&key.as_str())
            && items(&value).is_empty()
            && !items(&now[key]).is_empty();
        (key.clone(), if is_lifted { before[key].clone() } else { value })
    });
    Json::Object(members.filter(|(_, value)| !value.is_null()).collect())
}

fn revert_list(before: &[Json], after: &[Json], now: &[Json]) -> Vec<Json> {
    let kept = now.iter().filter_map(|item| match (counterpart(before, item), counterpart(after, item)) {
        (None, Some(_)) => None,
        (Some(before), Some(after)) => Some(revert(before, after, item)),
        (_, None) => Some(item.clone()),
    });
    let is_removed = |item: &&Json| counterpart(after, item).is_none() && counterpart(now, item).is_none();
    kept.chain(before.iter().filter(is_removed).cloned()).collect()
}

/// An interface is identified by its network, and any other item by its value.
fn counterpart<'a>(list: &'a [Json], item: &Json) -> Option<&'a Json> {
    list.iter().find(|other| other.get("network").unwrap_or(*other) == item.get("network").unwrap_or(item))
}

fn items(list: &Json) -> &[Json] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn is_pairs(json: &Json) -> bool {
    json.is_null() || json.as_object().is_some_and(|members| members.values().all(Json::is_string))
}

fn json(record: &Record) -> Json {
    serde_json::to_value(record).expect("records are plain data")
}
