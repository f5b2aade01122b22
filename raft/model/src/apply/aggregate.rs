//! Host aggregates, and how they change zone and inventory of their nodes.

use std::collections::BTreeMap;

use imbl::OrdSet;

use crate::apply::context::{Cx, check_expected, invalid, not_found, some_names};
use crate::command::{CreateAggregate, DeleteAggregate, UpdateAggregate};
use crate::records::aggregate::{Aggregate, DEFAULT_ZONE};
use crate::records::policy;
use crate::records::vm::Vm;
use crate::values::id::NodeId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn create_aggregate(&mut self, c: &CreateAggregate) -> Result<Outcome, Reason> {
        if self.state.aggregates.contains_key(&c.id) {
            return Err(invalid("id", codes::id_taken()));
        }
        if self.state.aggregates.len() >= limits::CATALOG_MAX {
            return Err(Reason::Limit { message: codes::too_many_aggregates(&limits::CATALOG_MAX) });
        }
        let aggregate = Aggregate {
            id: c.id,
            name: c.name.clone(),
            nodes: c.nodes.iter().copied().collect(),
            metadata: c.metadata.clone(),
            inventory: BTreeMap::new(),
            created_at: self.at,
            revision: self.revision,
        };
        self.check_aggregate(&aggregate)?;
        check_numbers(c.metadata.iter())?;
        self.check_zones_in_use(None, &aggregate)?;
        self.event(Kind::Aggregate, c.id, &c.name, "created", "");
        self.put_aggregate(None, aggregate);
        Ok(Outcome::Aggregate(c.id))
    }

    pub(super) fn update_aggregate(&mut self, c: &UpdateAggregate) -> Result<Outcome, Reason> {
        let before =
            self.state.aggregates.get(&c.id).cloned().ok_or_else(|| not_found(Kind::Aggregate, c.id))?;
        check_expected(c.expected, before.revision)?;
        let mut aggregate = before.clone();
        if let Some(name) = &c.name {
            aggregate.name.clone_from(name);
        }
        if let Some(node) = c.add_nodes.intersection(&c.remove_nodes).next() {
            let name = self.state.nodes.get(node).map_or("", |node| node.name.as_str());
            return Err(invalid("remove_nodes", codes::node_added_and_removed(&name)));
        }
        aggregate.nodes.extend(c.add_nodes.iter().copied());
        for node in &c.remove_nodes {
            if aggregate.nodes.remove(node).is_none() {
                let name = self.state.nodes.get(node).map_or("", |node| node.name.as_str());
                return Err(invalid("remove_nodes", codes::node_not_in_aggregate(&name)));
            }
        }
        check_numbers(c.metadata.iter().filter_map(|(key, value)| Some((key, value.as_ref()?))))?;
        if aggregate.name != before.name {
            let stay = before.nodes.clone().intersection(aggregate.nodes.clone());
            self.check_aggregate_unused(&before.name, &stay)?;
        }
        change(&mut aggregate.metadata, &c.metadata);
        Self::change_overrides(&mut aggregate.inventory, &c.inventory)?;
        aggregate.revision = self.revision;
        self.check_aggregate(&aggregate)?;
        self.check_zones_in_use(Some(&before), &aggregate)?;
        self.check_zone_goes(&before, aggregate.zone())?;
        self.event(Kind::Aggregate, c.id, &aggregate.name, "changed", "");
        self.put_aggregate(Some(before), aggregate);
        Ok(Outcome::Aggregate(c.id))
    }

    pub(super) fn delete_aggregate(&mut self, c: &DeleteAggregate) -> Result<Outcome, Reason> {
        let aggregate =
            self.state.aggregates.get(&c.id).cloned().ok_or_else(|| not_found(Kind::Aggregate, c.id))?;
        check_expected(c.expected, aggregate.revision)?;
        self.check_aggregate_unused(&aggregate.name, &aggregate.nodes)?;
        self.check_zone_goes(&aggregate, None)?;
        self.state.aggregates.remove(&c.id);
        self.event(Kind::Aggregate, c.id, &aggregate.name, "deleted", "");
        Ok(Outcome::Aggregate(c.id))
    }

    /// An aggregate cannot be renamed or deleted while it has nodes.
    fn check_aggregate_unused(&self, name: &str, nodes: &OrdSet<NodeId>) -> Result<(), Reason> {
        let nodes = nodes.iter().filter_map(|id| self.state.nodes.get(id));
        let by = some_names(nodes.map(|node| node.name.as_str()));
        if by.is_empty() {
            return Ok(());
        }
        Err(Reason::InUse { kind: Kind::Aggregate, name: name.to_owned(), by })
    }

    /// Refuses to remove the last aggregate of a zone while VMs ask for that zone: waiting VMs and VMs that are off
    /// would find no host any more. `zone` is the zone that the aggregate names from now on.
    fn check_zone_goes(&self, before: &Aggregate, zone: Option<&str>) -> Result<(), Reason> {
        let Some(gone) = before.zone().filter(|gone| Some(*gone) != zone && *gone != DEFAULT_ZONE) else {
            return Ok(());
        };
        let mut others = self.state.aggregates.values().filter(|other| other.id != before.id);
        if others.any(|other| other.zone() == Some(gone)) {
            return Ok(());
        }
        let asks = |vm: &&Vm| vm.spec.scheduling.availability_zone.as_deref() == Some(gone);
        let by = some_names(self.state.vms.values().filter(asks).map(|vm| vm.name.as_str()));
        if by.is_empty() {
            return Ok(());
        }
        Err(zone_in_use(gone, by))
    }

    fn check_aggregate(&self, aggregate: &Aggregate) -> Result<(), Reason> {
        limits::name("name", &aggregate.name)?;
        limits::map("metadata", &aggregate.metadata)?;
        limits::count("inventory", aggregate.inventory.len())?;
        if let Some(zone) = aggregate.zone() {
            limits::name("metadata.availability_zone", zone)?;
        }
        let others = || self.state.aggregates.values().filter(|other| other.id != aggregate.id);
        if others().any(|other| other.name == aggregate.name) {
            return Err(Reason::NameTaken { kind: Kind::Aggregate, name: aggregate.name.clone() });
        }
        for id in &aggregate.nodes {
            let node = self.state.nodes.get(id).ok_or_else(|| not_found(Kind::Node, id))?;
            let Some(zone) = aggregate.zone() else { continue };
            let elsewhere = others().find(|other| {
                other.nodes.contains(id) && other.zone().is_some_and(|other_zone| other_zone != zone)
            });
            if let Some(other) = elsewhere {
                let message = codes::node_in_other_zone(&node.name, &other.name);
                return Err(invalid("nodes", message));
            }
        }
        Ok(())
    }

    /// A node does not change its zone under VMs that were created for that zone, and does not leave a named zone while
    /// VMs are on it: a VM that asked for no zone may depend on the zone all the same (Nova refuses it, too). A VM that is
    /// older than the aggregate does not, so that adding a busy node to a new zone can be undone.
    fn check_zones_in_use(&self, before: Option<&Aggregate>, after: &Aggregate) -> Result<(), Reason> {
        let empty = OrdSet::new();
        let nodes_before = before.map_or(&empty, |before| &before.nodes);
        for id in nodes_before.clone().union(after.nodes.clone()) {
            let zone_before = self.state.zone_of(id);
            let zone_after = if after.nodes.contains(&id) && after.zone().is_some() {
                after.zone()
            } else {
                self.state.zone_without(id, after.id)
            };
            let zone_after = zone_after.unwrap_or(DEFAULT_ZONE);
            if zone_after == zone_before {
                continue;
            }
            let leaves = zone_before != DEFAULT_ZONE;
            let is_older =
                |vm: &Vm| self.supports(Feature::ZonesOfOlderVms) && vm.created_at < after.created_at;
            let asked = |vm: &&Vm| leaves && !is_older(vm) || vm.spec.scheduling.availability_zone.is_some();
            let by = some_names(self.state.vms_on(id).filter(asked).map(|vm| vm.name.as_str()));
            if !by.is_empty() {
                return Err(zone_in_use(zone_before, by));
            }
        }
        Ok(())
    }

    fn put_aggregate(&mut self, before: Option<Aggregate>, aggregate: Aggregate) {
        let mut touched = before.map(|before| before.nodes).unwrap_or_default();
        touched.extend(aggregate.nodes.iter().copied());
        self.state.aggregates.insert(aggregate.id, aggregate);
        for node in touched {
            self.refresh_inventory(node);
        }
    }

    /// Computes anew what a node offers; called whenever the node's report, its overrides or its aggregates change.
    pub(super) fn refresh_inventory(&mut self, id: NodeId) {
        let Some(mut node) = self.state.nodes.get(&id).cloned() else { return };
        node.inventory = self.state.inventory_of(id);
        node.recount_free_devices();
        node.compare_inventory(self.at, self.rules);
        self.state.nodes.insert(id, node);
    }
}

fn zone_in_use(zone: &str, by: Vec<Message>) -> Reason {
    Reason::InUse { kind: Kind::Zone, name: zone.to_owned(), by }
}

/// Checks metadata keys that override numbers of the scheduler's policy.
fn check_numbers<'m>(mut metadata: impl Iterator<Item = (&'m String, &'m String)>) -> Result<(), Reason> {
    metadata.try_for_each(|(key, value)| {
        policy::check_override(key, value)?;
        policy::check_effect(key)
    })
}

/// Sets the keys that have a value and removes the keys that have none.
pub(super) fn change<K: Ord + Clone, V: Clone>(map: &mut BTreeMap<K, V>, changes: &BTreeMap<K, Option<V>>) {
    for (key, value) in changes {
        match value {
            Some(value) => {
                map.insert(key.clone(), value.clone());
            }
            None => {
                map.remove(key);
            }
        }
    }
}
