//! Nodes, their inventories and their drains as REST shows them.

use std::collections::BTreeMap;

use holm_api as api;
use holm_model::node::{Fence, Node};
use holm_model::switch_off::may_run;
use holm_model::vm::{Availability, Vm};
use holm_model::{self as model, NodeId, ResourceClass, State};
use holm_node_agent::load;
use holm_node_ops::placement::convert::taint;
use holm_node_ops::{timestamp, vm_name};
use holm_raft::{Load, RaftStatus};
use holm_sched::migrating_drain;
use holm_wording::Worded;

use super::maintenance;

pub fn hypervisor(facts: &model::node::HypervisorFacts) -> api::Hypervisor {
    api::Hypervisor { kind: facts.kind, version: facts.version.clone(), reason: facts.reason.clone() }
}

/// The Raft role of node `id`, as this node sees it.
pub fn role(status: &RaftStatus, id: NodeId) -> api::Role {
    if status.leader == Some(id) {
        api::Role::Leader
    } else if status.voters.contains(&id) {
        api::Role::Voter
    } else if status.learners.contains(&id) {
        api::Role::Learner
    } else {
        api::Role::Joining
    }
}

pub fn node(
    state: &State,
    status: &RaftStatus,
    loads: &BTreeMap<NodeId, Load>,
    node: &model::node::Node,
) -> api::Node {
    let report = node.report.as_ref();
    let aggregates = state.aggregates.values().filter(|aggregate| aggregate.nodes.contains(&node.id));
    api::Node {
        id: node.id.0,
        name: node.name.clone(),
        peer_addr: node.peer_addr.clone(),
        api_addr: node.api_addr.clone(),
        role: role(status, node.id),
        witness: node.witness,
        up: node.up,
        up_changed_at: timestamp(node.up_changed_at),
        enabled: node.enabled,
        disabled_reason: node.disabled_reason.as_ref().map(Worded::worded),
        version: report.map(|report| report.version.clone()),
        hypervisor: report.map(|report| hypervisor(&report.hypervisor)),
        inventory: node
            .inventory
            .iter()
            .map(|(class, inventory)| {
                let used = node.allocated.get(class);
                (class.name().to_owned(), shown_inventory(inventory, used))
            })
            .collect(),
        inventory_overrides: overrides(&node.inventory_overrides),
        availability_zone: state.zone_of(node.id).to_owned(),
        aggregates: aggregates.map(|aggregate| aggregate.name.clone()).collect(),
        labels: node.labels.clone(),
        taints: node.taints.iter().map(taint).collect(),
        traits: node.traits.iter().cloned().collect(),
        reported_traits: report.into_iter().flat_map(|report| report.traits.iter().cloned()).collect(),
        capabilities: report
            .iter()
            .flat_map(|report| report.capabilities.clone())
            .filter(|(name, _)| !name.starts_with(model::hypervisor_versions::OF_GUEST))
            .collect(),
        dedicated_cpus: report.map(|report| report.offer.cpus.clone()).unwrap_or_default(),
        pci_devices: pci_devices(state, node),
        load: match loads.get(&node.id) {
            Some(load) => Some(f64::from(load.thousandths) / 1e3),
            None if load::is_replicated(state) => report.map(|report| report.load_thousandths as f64 / 1e3),
            None => None,
        },
        load_age_s: loads.get(&node.id).map(|load| load.age_ms / 1000),
        failed_builds: node.failed_builds,
        conditions: node
            .conditions()
            .map(|(name, condition)| {
                let shown =
                    api::Condition { since: timestamp(condition.since), message: condition.message.worded() };
                (name.to_owned(), shown)
            })
            .collect(),
        fence: node.fence.as_ref().map(|of| fence(state, of)),
        drain: node_drain(state, node),
        maintenance: node
            .maintenance
            .as_ref()
            .map(|of| api::Maintenance { since: timestamp(of.since), reason: of.reason.clone() }),
        replication: holm_node_ops::replication::status::of_node(state, node),
        switch_off: maintenance::advice(state, node, status.leader.is_some()),
        displaced_vms: maintenance::displaced_vms(state, node),
        orphans: orphans(report),
        disk_differences: disk_differences(state, node.id),
        incoming: state.incoming(node.id).map(|vm| vm_name(state, vm.id)).collect(),
        vms: vms_on(state, node.id),
        created_at: timestamp(node.created_at),
        revision: node.revision.0,
    }
}

fn disk_differences(state: &model::State, node: model::NodeId) -> Vec<api::DiskDifference> {
    let differences = model::disk_faults::differences(state, node).into_iter();
    differences
        .map(|it| api::DiskDifference { is_missing: it.is_missing, message: it.message.worded() })
        .collect()
}

fn orphans(report: Option<&model::node::NodeReport>) -> Vec<api::Orphan> {
    let orphans = report.into_iter().flat_map(|report| &report.orphans);
    orphans.map(|(id, message)| api::Orphan { id: id.0, message: message.worded() }).collect()
}

fn pci_devices(state: &State, node: &model::node::Node) -> BTreeMap<String, api::PciDevice> {
    let holder = |address: &String| {
        let holds = |vm: &&model::vm::Vm| {
            vm.claim.as_ref().is_some_and(|claim| claim.parts.devices.contains(address))
        };
        state.vms_on(node.id).find(holds).map(|vm| vm_name(state, vm.id))
    };
    let one = |(address, device): (&String, &model::host_devices::PciDevice)| {
        let shown = api::PciDevice {
            alias: device.alias.clone(),
            vendor: device.vendor.clone(),
            product: device.product.clone(),
            numa_node: device.numa_node,
            vm: holder(address),
        };
        (address.clone(), shown)
    };
    node.report.iter().flat_map(|report| &report.offer.devices).map(one).collect()
}

fn shown_inventory(inventory: &model::Inventory, used: u64) -> api::Inventory {
    api::Inventory {
        total: inventory.total,
        reserved: inventory.reserved,
        allocation_ratio: inventory.allocation_ratio_thousandths as f64 / 1000.0,
        capacity: inventory.capacity(),
        used,
        min_unit: inventory.min_unit,
        max_unit: Some(inventory.max_unit).filter(|max| *max != u64::MAX),
        step_size: inventory.step_size,
    }
}

pub fn inventory_override(over: &model::resources::InventoryOverride) -> api::InventoryOverride {
    api::InventoryOverride {
        total: over.total,
        reserved: over.reserved,
        allocation_ratio: over.allocation_ratio_thousandths.map(|ratio| ratio as f64 / 1e3),
        min_unit: over.min_unit,
        max_unit: over.max_unit,
        step_size: over.step_size,
    }
}

pub fn overrides(
    overrides: &BTreeMap<ResourceClass, model::resources::InventoryOverride>,
) -> BTreeMap<String, api::InventoryOverride> {
    overrides.iter().map(|(class, over)| (class.name().to_owned(), inventory_override(over))).collect()
}

pub fn vms_on(state: &State, node: NodeId) -> u64 {
    state.vms_by_node.get(&node).map_or(0, |vms| vms.len() as u64)
}

pub fn fence(state: &State, fence: &Fence) -> api::Fence {
    let lost = fence.lost.iter().map(|(id, epoch)| api::LostVm {
        id: id.0,
        name: state.vms.contains_key(id).then(|| vm_name(state, *id)),
        epoch: epoch.0.0,
    });
    api::Fence { since: timestamp(fence.at), lost: lost.collect() }
}

/// The drain of a node, without the nodes to which its VMs would go.
pub fn node_drain(state: &State, node: &Node) -> Option<api::NodeDrain> {
    let request = node.drain?;
    let left: Vec<&Vm> =
        state.vms_on(node.id).filter(|vm| request.migration.is_some() || may_run(vm)).collect();
    let names = |which: Availability| {
        let of = left.iter().filter(|vm| vm.spec.availability == which);
        of.map(|vm| vm_name(state, vm.id)).collect::<Vec<_>>()
    };
    Some(api::NodeDrain {
        since: timestamp(request.since),
        stop_timeout_s: request.stop_timeout_s,
        pinned: request.pinned,
        done: migrating_drain::is_done(state, node, request),
        left_failover: names(Availability::Failover),
        left_pinned: names(Availability::Pinned),
        migrate: request.migration.is_some(),
    })
}
