//! The API's records as people read them: a row of a list, and all fields of one record.

/// [`Record::name`] of a record that has a field for it.
macro_rules! name_from_field {
    () => {
        fn name(&self) -> String {
            self.name.clone()
        }
    };
}

pub mod access;
mod aggregate;
mod alert;
pub mod audit;
pub mod backup;
pub mod backups;
mod candidates;
mod catalog;
mod cell;
mod cell_node;
pub mod cluster;
mod deleted;
mod disk;
pub mod drain;
pub mod event;
pub mod explain;
mod flavor;
mod group;
mod guest;
mod image;
mod log_server;
pub mod migrating_drain;
pub mod migration;
pub mod network;
mod node;
mod openstack;
pub mod operation;
pub mod orphan;
pub mod pending;
mod person;
pub mod policy;
mod project;
mod quota;
mod rebalance;
mod reboot;
mod release;
pub mod replication;
mod risk;
pub mod rollout;
mod scheduler;
pub mod security_group;
mod sessions;
mod shutdown;
pub mod site;
pub mod snapshot;
pub mod spare;
mod sso;
pub mod trash;
mod updates;
pub mod usage;
pub mod usb;
pub mod vm;
pub mod vm_backup;
pub mod vm_export;
mod volume;
mod web_name;
mod what_if;
mod zone;

pub use self::cell::labels as cell_labels;
pub use self::image::queued_status;
use std::collections::{BTreeMap, BTreeSet};

use holm_api::{Hypervisor, HypervisorKind, InventoryOverride};
use serde::Serialize;

use super::text::Now;
use crate::in_cell::verbatim;

pub use holm_api::text::{DEFAULT_PROJECT, name_among_all};

pub use self::event::line as event_line;

/// A kind of record that can be printed.
pub trait Record: Serialize + Sized {
    /// Headers of a list.
    const COLUMNS: &'static [&'static str];

    /// Columns that a list leaves out if it does not fit the terminal, in this order.
    const SPARE: &'static [&'static str] = &[];

    /// The name that `-o name` prints, and that commands accept.
    fn name(&self) -> String;

    /// Cells of a list, as many as there are columns.
    fn row(&self, now: Now) -> Vec<String>;

    /// All fields of this record.
    fn detail(&self, now: Now) -> String;

    /// Lines below a list, for facts that the reader must not overlook.
    fn footer(_records: &[Self]) -> Vec<String> {
        Vec::new()
    }
}

/// The project of a record's details, unless it is the usual one.
fn project(name: &str) -> (String, String) {
    optional("Project", Some(name).filter(|name| *name != DEFAULT_PROJECT))
}

/// A labelled value of a record's details.
fn field(label: &str, value: impl ToString) -> (String, String) {
    (label.to_owned(), value.to_string())
}

/// A labelled value that may be absent.
fn optional(label: &str, value: Option<impl ToString>) -> (String, String) {
    (label.to_owned(), value.map(|value| value.to_string()).unwrap_or_default())
}

/// Amounts by class: `DISK_GB 4, VCPU 2`.
fn amounts(amounts: &BTreeMap<String, u64>) -> String {
    amounts.iter().map(|(class, n)| format!("{class} {n}")).collect::<Vec<_>>().join(", ")
}

/// Indents lines under a heading.
fn indented(lines: &str) -> String {
    lines.lines().map(|line| format!("  {line}\n")).collect()
}

/// One `key=value` a line.
fn pairs(pairs: &BTreeMap<String, String>) -> String {
    pairs.iter().map(|(key, value)| verbatim(&format!("{key}={value}"))).collect::<Vec<_>>().join("\n")
}

/// Inventory overrides, a class a line: `VCPU: total 64, ratio 1.5`.
fn overrides(overrides: &BTreeMap<String, InventoryOverride>) -> String {
    let line = |(class, over): (&String, &InventoryOverride)| {
        let numbers = [
            ("total", over.total),
            ("reserved", over.reserved),
            ("least", over.min_unit),
            ("most", over.max_unit),
            ("step", over.step_size),
        ];
        let numbers = numbers.into_iter().filter_map(|(name, n)| Some(format!("{name} {}", n?)));
        let ratio = over.allocation_ratio.map(|ratio| format!("ratio {ratio}"));
        format!("{class}: {}", numbers.chain(ratio).collect::<Vec<_>>().join(", "))
    };
    overrides.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// A hypervisor in one word.
fn hypervisor(hypervisor: Option<&Hypervisor>) -> String {
    match hypervisor.map(|hypervisor| hypervisor.kind) {
        Some(HypervisorKind::CloudHypervisor) => "cloud-hypervisor".into(),
        Some(HypervisorKind::Simulated) => "simulated".into(),
        None => String::new(),
    }
}

/// A hypervisor with its version, or with the reason for simulating.
fn hypervisor_in_full(found: &Hypervisor) -> String {
    let mut text = hypervisor(Some(found));
    if !found.version.is_empty() {
        text += &format!(" {}", found.version);
    }
    if found.kind == HypervisorKind::Simulated {
        text += ": no guest runs";
    }
    if !found.reason.is_empty() {
        text += &format!(" ({})", found.reason);
    }
    text
}

/// A warning for each reason why nodes simulate: nobody must take a simulated guest for a real one.
fn simulated<'a>(found: impl IntoIterator<Item = (Option<&'a str>, Option<&'a Hypervisor>)>) -> Vec<String> {
    let mut reasons: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (node, hypervisor) in found {
        if let Some(hypervisor) = hypervisor.filter(|found| found.kind == HypervisorKind::Simulated) {
            reasons.entry(&hypervisor.reason).or_default().extend(node);
        }
    }
    let nodes = |nodes: BTreeSet<&str>| nodes.into_iter().collect::<Vec<_>>().join(", ");
    let sentence = |(reason, on): (&str, BTreeSet<&str>)| match reason {
        "" => format!("simulated: no guest runs on {}", nodes(on)),
        reason => format!("simulated: no guest runs on {}: {reason}", nodes(on)),
    };
    reasons.into_iter().map(sentence).collect()
}

#[cfg(test)]
#[path = "../../../node/api/tests/shapes/fixtures.rs"]
#[allow(dead_code)] // The tests of `holm-api` use the others.
pub mod fixtures;
#[cfg(test)]
mod tests;
