//! The records of a cluster that a restore must keep: id, name and what people have set, as `holm` prints them.

use std::collections::BTreeMap;

use anyhow::{Context, bail};
use serde_json::Value;

use super::machine::Machine;

/// The lists to compare, each with the fields that change without anybody's doing.
const LISTS: [(&str, &[&str]); 9] = [
    (
        "vm list --all-projects",
        &["status", "task_state", "node_up", "updated_at", "revision", "recovery", "allowed_actions"],
    ),
    ("flavor list", &[]),
    ("image list", &["holders", "revision"]),
    ("network list", &[]),
    ("keypair list", &[]),
    ("volume list", &[]),
    ("group list", &[]),
    ("project list", &[]),
    ("access token list", &["last_use"]),
];

/// The records by list and id.
pub type Records = BTreeMap<&'static str, BTreeMap<String, Value>>;

/// Reads the records through `machine`.
///
/// # Errors
/// When a list cannot be read.
pub fn read(machine: &Machine) -> anyhow::Result<Records> {
    let list = |(list, passing): &(&'static str, &[&str])| {
        let text = machine.quietly(&format!("holm {list} -o json"))?;
        let items: Value =
            serde_json::from_str(&text).with_context(|| format!("`holm {list}` did not print valid JSON"))?;
        let items =
            items.as_array().or_else(|| items["items"].as_array()).context("the output has no list")?;
        let record = |item: &Value| {
            let mut item = item.clone();
            let fields = item.as_object_mut()?;
            passing.iter().for_each(|field| drop(fields.remove(*field)));
            let id = fields.get("id").or_else(|| fields.get("name"))?.to_string();
            Some((id, item))
        };
        let records: Option<BTreeMap<_, _>> = items.iter().map(record).collect();
        Ok((*list, records.with_context(|| format!("`holm {list}` has a record without an id"))?))
    };
    LISTS.iter().map(list).collect()
}

/// Compares the records after a restore with those before, and says how many are equal.
///
/// # Errors
/// When a record is missing, new, or changed.
pub fn compare(before: &Records, after: &Records) -> anyhow::Result<()> {
    for (list, records) in before {
        let restored = &after[list];
        for id in records.keys().chain(restored.keys()) {
            let [was, is] = [records, restored].map(|records| records.get(id).unwrap_or(&Value::Null));
            if was != is {
                bail!("the output of `holm {list}` has changed:\n  {was}\n  {is}");
            }
        }
        println!("{:>4} unchanged in `holm {list}`", records.len());
    }
    Ok(())
}
