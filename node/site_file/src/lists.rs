//! The lists that a file owns item by item, so that a local item and the file's changes can both take effect.
//!
//! The ownership has one key per item, in addition to the digest of the whole list. Release 0.4.0 stored only that digest.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::{CreateSecurityGroup, NewSecurityRule, PortRequest};

use crate::Record;
use crate::ownership::{CHANGING, digest, text};
use crate::write::settings;

/// The recorded value of an item that the file has set.
pub const SET: u64 = 1;
/// The search for the list behind a digest tries every combination of these many items.
const SEARCHED_ITEMS_MAX: usize = 12;

pub fn item_key(list: &str, item: &str) -> String {
    // With 48 bits each, the keys of all rules of a cluster fit into one entry of the log.
    format!("#{list}#{:x}", digest(item) >> 16)
}

pub fn is_item_key(key: &str) -> bool {
    key.starts_with('#')
}

/// The items of a setting. Empty if the setting is not such a list.
pub fn items(record: &Record, list: &str) -> Vec<String> {
    match (record, list) {
        (Record::SecurityGroup(it), "rules") => it.rules.iter().flatten().map(rule_text).collect(),
        (Record::Network(it), "resolvers") => it.resolvers.clone(),
        (Record::Vm(it), "tags") => it.request.tags.clone(),
        (Record::Vm(it), "volumes") => it.request.volumes.clone(),
        (Record::Vm(it), "publish") => it.request.publish.clone(),
        (Record::Vm(it), "networks") => it.request.networks.iter().flatten().map(network_of).collect(),
        (Record::Vm(it), _) if list.starts_with("networks.") => {
            let mut ports = it.request.networks.clone().unwrap_or_default();
            of_interface(&mut ports, list).cloned().unwrap_or_default()
        }
        _ => Vec::new(),
    }
}

/// Adds and removes the `edited` items of a list in `wanted`, as was done in `live`.
pub fn keep_edits(wanted: &mut Record, live: &Record, list: &str, edited: &BTreeSet<String>) {
    fn merge<T: Clone>(new: &mut Vec<T>, old: &[T], edited: &BTreeSet<String>, text: fn(&T) -> String) {
        new.retain(|item| !edited.contains(&text(item)));
        new.extend(old.iter().filter(|item| edited.contains(&text(item))).cloned());
    }
    let texts = match (wanted, live, list) {
        (Record::SecurityGroup(new), Record::SecurityGroup(old), "rules") => {
            let old = old.rules.as_deref().unwrap_or_default();
            return merge(new.rules.get_or_insert_default(), old, edited, rule_text);
        }
        (Record::Vm(new), Record::Vm(old), "networks") => {
            let old = old.request.networks.as_deref().unwrap_or_default();
            return merge(new.request.networks.get_or_insert_default(), old, edited, network_of);
        }
        (Record::Network(it), _, "resolvers") => Some(&mut it.resolvers),
        (Record::Vm(it), _, "tags") => Some(&mut it.request.tags),
        (Record::Vm(it), _, "volumes") => Some(&mut it.request.volumes),
        (Record::Vm(it), _, "publish") => Some(&mut it.request.publish),
        (Record::Vm(it), _, _) => of_interface(it.request.networks.get_or_insert_default(), list),
        _ => None,
    };
    if let Some(texts) = texts {
        merge(texts, &items(live, list), edited, String::clone);
    }
}

/// The items in which the cluster's `old` list differs from the file's `new` one because of a local edit. None if the ownership
/// `base` does not tell.
pub fn edited_items(
    base: &BTreeMap<String, u64>,
    list: &str,
    new: &[String],
    old: &[String],
) -> Option<BTreeSet<String>> {
    let (in_file, in_cluster) = (set(new), set(old));
    let differing = in_file.symmetric_difference(&in_cluster).copied();
    let prefix = format!("#{list}#");
    let has_items = base.keys().any(|key| key.starts_with(&prefix));
    match base.get(list).copied().filter(|_| !has_items) {
        Some(CHANGING) => Some(BTreeSet::new()),
        Some(whole) => {
            let left = list_with_digest(whole, new, old)?;
            Some(
                differing
                    .filter(|item| left.contains(item) == in_file.contains(item))
                    .map(str::to_owned)
                    .collect(),
            )
        }
        None => {
            let edited = differing.filter(|item| match base.get(&item_key(list, item)) {
                Some(mark) => *mark != CHANGING && in_file.contains(item),
                None => in_cluster.contains(item),
            });
            Some(edited.map(str::to_owned).collect())
        }
    }
}

/// Finds the list that a file has left, which usually differs from the cluster's in a few items.
fn list_with_digest<'a>(whole: u64, new: &'a [String], old: &'a [String]) -> Option<BTreeSet<&'a str>> {
    let (in_file, in_cluster) = (set(new), set(old));
    let suspects = in_file.symmetric_difference(&in_cluster).chain(in_file.intersection(&in_cluster));
    let suspects: Vec<&str> = suspects.copied().take(SEARCHED_ITEMS_MAX).collect();
    // Local rules come after those of the file.
    let beginnings = (0..=old.len()).rev().map(|end| set(&old[..end]));
    let combinations = (0..1_usize << suspects.len()).map(|mask| {
        let chosen = (0..suspects.len()).filter(|at| (mask >> *at) & 1 == 1);
        let toggled: BTreeSet<&str> = chosen.map(|at| suspects[at]).collect();
        &in_cluster ^ &toggled
    });
    let mut candidates = [set(new)].into_iter().chain(beginnings).chain(combinations);
    candidates.find(|list| digest(&joined(list)) == whole)
}

pub fn set(items: &[String]) -> BTreeSet<&str> {
    items.iter().map(String::as_str).collect()
}

/// The text of the setting with these items.
pub fn joined(items: &BTreeSet<&str>) -> String {
    Vec::from_iter(items.iter().copied()).join(", ")
}

fn of_interface<'a>(ports: &'a mut [PortRequest], list: &str) -> Option<&'a mut Vec<String>> {
    let (network, key) = list.strip_prefix("networks.")?.rsplit_once('.')?;
    let port = ports.iter_mut().find(|port| port.network == network)?;
    match key {
        "security_groups" => Some(port.security_groups.get_or_insert_default()),
        "extra_addresses" => Some(port.extra_addresses.get_or_insert_default()),
        _ => None,
    }
}

fn network_of(port: &PortRequest) -> String {
    port.network.clone()
}

fn rule_text(rule: &NewSecurityRule) -> String {
    let alone = CreateSecurityGroup { rules: Some(vec![rule.clone()]), ..CreateSecurityGroup::default() };
    text(settings(&Record::SecurityGroup(alone)).get("rules")).to_owned()
}
