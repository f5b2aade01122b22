//! Reads single facts from the records, in the terms of the desired state.

use holm_model::migration_facts::MigrationFacts;
use holm_model::node::Node;
use holm_model::port::Protocol;
use holm_model::{NodeId, State, VmId};
use holm_net::desired;

/// A node whose networks are disabled reports all of them as missing.
pub fn has_networks(state: &State, node: &Node) -> bool {
    let has_one =
        |facts: &MigrationFacts| state.networks.keys().any(|id| !facts.missing_networks.contains(id));
    node.migration_facts().is_none_or(has_one)
}

pub fn holder(state: &State, vm: &VmId) -> Option<NodeId> {
    Some(state.vms.get(vm)?.claim.as_ref()?.node)
}

pub fn protocol(protocol: Protocol) -> desired::Protocol {
    match protocol {
        Protocol::Tcp => desired::Protocol::Tcp,
        Protocol::Udp => desired::Protocol::Udp,
    }
}
