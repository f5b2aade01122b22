//! Members: which of them vote, and nodes that join as a witness or in the place of another node.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, invalid, some_names, wrong_state};
use crate::command::{AddMember, AddNode, Admission, RecordVoters};
use crate::records::access::{AccessMode, Replacement};
use crate::records::node::Node;
use crate::records::policy::SchedulerPolicy;
use crate::values::codes;
use crate::values::id::{AggregateId, NodeId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn add_member(&mut self, c: &AddMember) -> Result<Outcome, Reason> {
        let id = match &c.admission {
            Admission::Open { add, replaces } => {
                self.check_is_open()?;
                self.enter(add, *replaces)?
            }
            Admission::Token(admit) => self.admit_by_token(admit)?,
        };
        if c.witness {
            self.state.nodes.get_mut(&id).expect("the node was just added").witness = true;
        }
        Ok(Outcome::Node(id))
    }

    pub(super) fn check_is_open(&self) -> Result<(), Reason> {
        if self.state.access.mode == AccessMode::Closed {
            return Err(wrong_state(codes::join_needs_token()));
        }
        Ok(())
    }

    /// Adds a node. The node that it replaces is removed in the same entry, so there is never half a member.
    pub(super) fn enter(&mut self, c: &AddNode, replaces: Option<Replacement>) -> Result<NodeId, Reason> {
        let old =
            replaces.and_then(|by| Some((self.state.nodes.get(&by.node)?.clone(), by.confirm_node_off)));
        let Some((old, confirm_node_off)) = old else {
            // A node that was removed meanwhile needs no replacement, and its name is free.
            self.check_new_node(c, None)?;
            return Ok(self.insert_node(c));
        };
        if old.name != c.name {
            let message = codes::replacement_name(&c.name, &old.name);
            return Err(invalid("name", message));
        }
        self.check_replacement(&old, confirm_node_off)?;
        self.check_new_node(c, Some(old.id))?;
        let aggregates: BTreeSet<AggregateId> = self
            .state
            .aggregates
            .values()
            .filter(|aggregate| aggregate.nodes.contains(&old.id))
            .map(|aggregate| aggregate.id)
            .collect();
        let bound: Vec<_> =
            self.state.vms.values().filter(|vm| vm.spec.node == Some(old.id)).map(|vm| vm.id).collect();
        self.take_out(&old);
        let id = self.insert_node(c);
        self.inherit(id, &old, &aggregates);
        if self.supports(Feature::Adoptions) {
            for vm in bound {
                let Some(mut vm) = self.state.vms.get(&vm).cloned() else { continue };
                vm.spec.node = Some(id);
                self.put_vm(vm);
            }
        }
        self.event(Kind::Node, id, &c.name, "replaced", codes::node_replaced(&old.id));
        Ok(id)
    }

    /// Refuses to replace a node that is up, or holds VMs and is not stated to be off.
    pub(super) fn check_replacement(&self, old: &Node, confirm_node_off: bool) -> Result<(), Reason> {
        if old.up {
            return Err(wrong_state(codes::replaced_node_is_up(&old.name)));
        }
        if !self.state.nodes.values().any(|other| other.id != old.id && other.up) {
            return Err(wrong_state(codes::no_other_node_up()));
        }
        let by = some_names(self.state.vms_on(old.id).map(|vm| vm.name.as_str()));
        if !by.is_empty() && !confirm_node_off {
            return Err(Reason::InUse { kind: Kind::Node, name: old.name.clone(), by });
        }
        self.check_no_volumes_on(old, confirm_node_off)?;
        self.check_no_protected_disks_on(old)?;
        self.check_no_trash_on(old, confirm_node_off)
    }

    /// Gives a node what operators had set for the one that it replaces.
    fn inherit(&mut self, id: NodeId, old: &Node, aggregates: &BTreeSet<AggregateId>) {
        let mut node = self.state.nodes.get_mut(&id).expect("the node was just added");
        node.labels.clone_from(&old.labels);
        node.taints.clone_from(&old.taints);
        node.traits.clone_from(&old.traits);
        node.inventory_overrides.clone_from(&old.inventory_overrides);
        node.witness = old.witness;
        drop(node);
        for aggregate in aggregates {
            let mut aggregate = self.state.aggregates[aggregate].clone();
            aggregate.nodes.insert(id);
            self.state.aggregates.insert(aggregate.id, aggregate);
        }
        let is_old = |item: &String| item.parse().is_ok_and(|item: NodeId| item == old.id);
        if self.state.scheduler.isolated_nodes.iter().any(is_old) {
            let mut policy = SchedulerPolicy::clone(&self.state.scheduler);
            policy
                .isolated_nodes
                .iter_mut()
                .filter(|item| is_old(item))
                .for_each(|item| *item = id.to_string());
            self.state.scheduler = policy.into();
        }
        self.refresh_inventory(id);
    }

    pub(super) fn record_voters(&mut self, c: &RecordVoters) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let before: BTreeSet<NodeId> = self.state.voters.iter().copied().collect();
        self.state.voters = c.voters.iter().copied().collect();
        if before.is_empty() {
            // The record begins here, and no voter changed.
            return Ok(Outcome::Nothing);
        }
        for id in before.difference(&c.voters) {
            // A removed node has an event of its own.
            let Some(node) = self.state.nodes.get(id) else { continue };
            let (name, is_up) = (node.name.clone(), node.up);
            let why = if is_up { codes::demoted_surplus() } else { codes::demoted_down() };
            self.event(Kind::Node, id, &name, "demoted", why);
        }
        for id in c.voters.difference(&before) {
            let Some(name) = self.state.nodes.get(id).map(|node| node.name.clone()) else { continue };
            self.event(Kind::Node, id, &name, "promoted", codes::promoted(&c.voters.len()));
        }
        Ok(Outcome::Nothing)
    }
}
