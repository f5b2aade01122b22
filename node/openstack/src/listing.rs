//! Filters, sorts and pages lists. Any field of a record can be a filter, as in Neutron and Glance.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use holm_node_ops::{Failure, Result};
use serde_json::{Value, json};

use super::call::{Call, Reply, ok};

/// The most records in one response.
const PAGE_MAX: usize = 1_000;
const SORT_KEYS_MAX: usize = 8;

/// The response to a list request, with the records under `name`.
pub fn answer(call: &Call, name: &str, records: Vec<Value>) -> Reply {
    let (records, next) = select(call, records)?;
    let mut body = json!({ name: records });
    if let Some(next) = next {
        body[format!("{name}_links")] = next_links(call, &next);
    }
    ok(body)
}

/// The requested page of the records that pass the filters, and the path of the next page.
pub fn select(call: &Call, mut records: Vec<Value>) -> Result<(Vec<Value>, Option<String>)> {
    filter(&call.query, &mut records);
    sort(call, &mut records)?;
    page(call, records, &|record| text(&record["id"]))
}

/// Cuts out the page that `marker` and `limit` request. Also returns the path of the next page, if there is one.
pub fn page<T>(
    call: &Call,
    mut records: Vec<T>,
    id: &dyn Fn(&T) -> String,
) -> Result<(Vec<T>, Option<String>)> {
    if let Some(marker) = call.asked("marker") {
        let at = records.iter().position(|record| id(record) == marker);
        records.drain(..=at.ok_or_else(|| unknown_marker(marker))?);
    }
    let limit = limit(call)?;
    let next = (records.len() > limit).then(|| next_path(call, &id(&records[limit - 1])));
    records.truncate(limit);
    Ok((records, next))
}

pub fn limit(call: &Call) -> Result<usize> {
    match call.asked("limit").map(str::parse::<usize>) {
        None | Some(Ok(0)) => Ok(PAGE_MAX),
        Some(Ok(limit)) => Ok(limit.min(PAGE_MAX)),
        Some(Err(_)) => Err(Failure::invalid_query("limit", "must be a whole number, 0 or more")),
    }
}

pub fn unknown_marker(marker: &str) -> Failure {
    Failure::invalid_query("marker", format!("`{marker}` could not be found"))
        .hint("list again from the beginning")
}

pub fn next_path(call: &Call, marker: &str) -> String {
    let kept = call.query.iter().filter(|(key, _)| key != "marker").map(|(key, value)| (&**key, &**value));
    let query: Vec<_> = kept.chain([("marker", marker)]).collect();
    format!(
        "{}?{}",
        call.parts.uri.path(),
        serde_urlencoded::to_string(query).expect("pairs of texts can be encoded")
    )
}

pub fn next_links(call: &Call, path: &str) -> Value {
    json!([{"rel": "next", "href": format!("{}{path}", call.base)}])
}

/// Applies the parameters that name a field. One of the values of a repeated parameter must match. Clients also send
/// parameters that are not filters, and `None` for a filter that is not set.
pub fn filter(query: &[(String, String)], records: &mut Vec<Value>) {
    let mut filters: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (key, value) in query.iter().filter(|(key, value)| !is_unset(key, value)) {
        filters.entry(key).or_default().push(value);
    }
    // A name with a colon is a field of an extension, such as `provider:network_type`, even if no record has it.
    filters.retain(|key, _| {
        key.contains(':') || key.contains("tags") || records.iter().any(|record| record.get(key).is_some())
    });
    records.retain(|record| {
        filters.iter().all(|(key, values)| values.iter().any(|wanted| passes(record, key, wanted)))
    });
}

fn passes(record: &Value, key: &str, wanted: &str) -> bool {
    let has_any_tag = || wanted.split(',').any(|tag| matches(&record["tags"], tag));
    match key {
        "tags-any" => has_any_tag(),
        "not-tags-any" => !has_any_tag(),
        "not-tags" => !matches(&record["tags"], wanted),
        _ => matches(&record[key], wanted),
    }
}

fn is_unset(key: &str, value: &str) -> bool {
    value == "None" || (key, value) == ("visibility", "all")
}

fn matches(field: &Value, wanted: &str) -> bool {
    match (field, wanted.strip_prefix("in:")) {
        (_, Some(list)) => list.split(',').any(|one| matches(field, one.trim_matches('"'))),
        (Value::Null, _) => false,
        (Value::Bool(has), _) => wanted.eq_ignore_ascii_case(&has.to_string()),
        (Value::Array(items), _) => wanted.split(',').all(|one| items.iter().any(|item| matches(item, one))),
        (Value::Object(_), _) => {
            wanted.split_once('=').is_some_and(|(key, value)| matches(&field[key], value))
        }
        _ => text(field) == wanted,
    }
}

/// Sorts by Glance's `sort=KEY:DIRECTION,…`, or by `sort_key` and `sort_dir`.
fn sort(call: &Call, records: &mut [Value]) -> Result<()> {
    let all =
        |name: &'static str| call.query.iter().filter(move |(key, _)| key == name).map(|(_, value)| &**value);
    let direction = call.asked("sort_dir").unwrap_or("asc");
    let mut keys: Vec<_> = all("sort_key").zip(all("sort_dir").chain(std::iter::repeat(direction))).collect();
    keys.extend(
        all("sort").flat_map(|list| list.split(',')).map(|one| one.split_once(':').unwrap_or((one, "desc"))),
    );
    if keys.len() > SORT_KEYS_MAX {
        return Err(Failure::invalid_query(
            "sort_key",
            format!("can be given at most {SORT_KEYS_MAX} times"),
        ));
    }
    for (key, direction) in keys.into_iter().rev() {
        if !records.is_empty() && records.iter().all(|record| record.get(key).is_none()) {
            return Err(Failure::invalid_query(
                "sort_key",
                format!("`{key}` is not a field of these records"),
            ));
        }
        let order = |a: &Value, b: &Value| compare(&a[key], &b[key]);
        records.sort_by(|a, b| if direction == "desc" { order(b, a) } else { order(a, b) });
    }
    Ok(())
}

fn compare(a: &Value, b: &Value) -> Ordering {
    (a.as_i64(), a.as_str()).cmp(&(b.as_i64(), b.as_str()))
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passing(query: &str) -> String {
        let mut records = vec![
            json!({"id": "a", "shared": true, "tags": ["x", "y"], "ips": [{"ip": "10.0.0.2"}], "port": 22}),
            json!({"id": "b", "shared": false, "tags": ["x"], "ips": [], "port": null}),
        ];
        filter(&serde_urlencoded::from_str::<Vec<_>>(query).unwrap(), &mut records);
        records.iter().map(|record| text(&record["id"])).collect()
    }

    #[test]
    fn each_field_is_a_filter_and_other_parameters_are_not() {
        for (query, ids) in [
            ("limit=1&deleted=False&shared=None", "ab"),
            ("shared=False", "b"),
            ("id=a&id=b", "ab"),
            ("id=in:b,c", "b"),
            ("id=a&shared=false", ""),
            ("tags=x,y", "a"),
            ("ips=ip%3D10.0.0.2", "a"),
            ("port=22", "a"),
            ("tags-any=y,z", "a"),
            ("not-tags=x,y", "b"),
            ("not-tags-any=x,z", ""),
            ("provider:network_type=vlan", ""),
        ] {
            assert_eq!(passing(query), ids, "{query}");
        }
    }
}
