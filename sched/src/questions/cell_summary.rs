//! What a cluster reports of itself to the top that it has joined.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::State;
use holm_model::cell::{Amounts, CellSummary, ZoneRoom};
use holm_model::line::{RegisteredNode, Roster};
use holm_model::node::Node;
use holm_model::node_summary::Free;
use holm_model::version::Feature;
use holm_model::vm::VMM_OVERHEAD_MIB;

/// Sums up nodes and room of the cluster in `state`.
pub fn cell_summary(state: &State) -> CellSummary {
    let mut zones: BTreeMap<String, ZoneRoom> = BTreeMap::new();
    let mut traits = BTreeSet::new();
    for (_, summary, node) in state.nodes.summaries().filter(|(_, summary, _)| summary.has_status) {
        let free = amounts(summary.free().unwrap_or_else(|| Free::of(&node.inventory, &node.allocated)));
        let room = zones.entry(state.zone_of(node.id).to_owned()).or_default();
        room.free.vcpus += free.vcpus;
        room.free.memory_mib += free.memory_mib;
        room.free.disk_gib += free.disk_gib;
        if free.memory_mib > room.largest.memory_mib {
            room.largest = free;
        }
        traits.extend(of_node(node).cloned());
    }
    let images = state.images.values().filter(|image| !image.holders.is_empty());
    CellSummary {
        nodes: count(state.nodes.len()),
        nodes_up: count(state.nodes.values().filter(|node| node.up).count()),
        zones,
        traits,
        images: images.filter_map(|image| image.sha256.parse().ok()).collect(),
        backups: holm_model::backups::age(state),
        problems: None,
        hosts: None,
        version: Some(state.version()),
        interval_s: holm_model::link::wanted_interval_s(state),
        // A top takes a missing line as evidence, so every node must have a release that opens one.
        software: None,
        repository: None,
        newest_volumes: Vec::new(),
        roster: state.supports(Feature::Lines).then(|| roster(state)),
    }
}

fn roster(state: &State) -> Roster {
    let registered = |it: &Node| RegisteredNode { id: it.id, name: it.name.clone(), key: it.key, up: it.up };
    Roster { generation: state.generation(), nodes: state.nodes.values().map(registered).collect() }
}

fn of_node(node: &Node) -> impl Iterator<Item = &String> {
    node.traits.iter().chain(node.report.iter().flat_map(|report| &report.traits))
}

/// What VMs can have of free amounts; a claim includes the VMM's own memory.
fn amounts(free: Free) -> Amounts {
    let least = |amount: i64| u64::try_from(amount).unwrap_or(0);
    Amounts {
        vcpus: least(free.vcpus),
        memory_mib: least(free.memory_mib).saturating_sub(VMM_OVERHEAD_MIB),
        disk_gib: least(free.disk_gib),
    }
}

fn count(all: usize) -> u32 {
    u32::try_from(all).unwrap_or(u32::MAX)
}
