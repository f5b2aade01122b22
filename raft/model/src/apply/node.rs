//! Nodes: joining, reporting, up and down, cordon, leaving.

use std::collections::{BTreeMap, BTreeSet};

use crate::apply::aggregate::change;
use crate::apply::context::{Cx, check_expected, invalid, not_found, some_names, wrong_state};
use crate::command::{AddNode, RemoveNode, ReportNode, SetNodeEnabled, SetNodeUp, UpdateNode};
use crate::records::condition;
use crate::records::node::{Node, PAST_BOOTS};
use crate::records::scheduling::Taint;
use crate::records::vm::{Fault, Vm, VmStatus};
use crate::values::id::{NodeId, Revision};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::resources::Resources;
use crate::values::version::Feature;
use crate::values::{codes, limits};

/// Longest `host:port`, in bytes.
const ADDRESS_MAX: usize = 261;
/// Most conditions, and most resource classes, in a node's report.
const REPORT_PARTS_MAX: usize = 64;

impl Cx<'_> {
    pub(super) fn add_node(&mut self, c: &AddNode) -> Result<Outcome, Reason> {
        self.check_is_open()?;
        self.check_new_node(c, None)?;
        Ok(Outcome::Node(self.insert_node(c)))
    }

    /// Refuses names and addresses that cannot be, or that another node has; `leaving` is removed in the same entry.
    pub(super) fn check_new_node(&self, c: &AddNode, leaving: Option<NodeId>) -> Result<(), Reason> {
        limits::name("name", &c.name)?;
        check_address("peer_addr", &c.peer_addr)?;
        check_address("api_addr", &c.api_addr)?;
        if self.state.find_node(&c.name).is_some_and(|other| Some(other.id) != leaving) {
            return Err(Reason::NameTaken { kind: Kind::Node, name: c.name.clone() });
        }
        for other in self.state.nodes.values().filter(|other| Some(other.id) != leaving) {
            for (field, ours, theirs) in
                [("peer_addr", &c.peer_addr, &other.peer_addr), ("api_addr", &c.api_addr, &other.api_addr)]
            {
                if ours == theirs {
                    return Err(invalid(field, codes::address_of_other_node(&ours, &other.name)));
                }
            }
        }
        if self.state.nodes.len() >= limits::NODES_MAX && leaving.is_none() {
            return Err(Reason::Limit { message: codes::too_many_nodes(&limits::NODES_MAX) });
        }
        Ok(())
    }

    /// Adds a node that [`Self::check_new_node`] accepted.
    pub(super) fn insert_node(&mut self, c: &AddNode) -> NodeId {
        let id = NodeId(self.state.last_node_id.0 + 1);
        self.state.last_node_id = id;
        self.state.nodes.insert(
            id,
            Node {
                id,
                name: c.name.clone(),
                peer_addr: c.peer_addr.clone(),
                api_addr: c.api_addr.clone(),
                enabled: true,
                disabled_reason: None,
                up: false,
                up_changed_at: self.at,
                report: None,
                report_sequence: 0,
                past_boots: Vec::new(),
                boot_revision: Revision::default(),
                allocated: Resources::default(),
                free: Default::default(),
                inventory: BTreeMap::new(),
                inventory_overrides: BTreeMap::new(),
                labels: BTreeMap::new(),
                taints: BTreeSet::new(),
                traits: BTreeSet::new(),
                failed_builds: 0,
                fence: None,
                fenced_at: None,
                drain: None,
                maintenance: None,
                findings: BTreeMap::new(),
                cloned_at: None,
                key: None,
                witness: false,
                storage_accepted: None,
                storage_changed_at: None,
                network_changed_at: BTreeMap::new(),
                drained_vms: Default::default(),
                created_at: self.at,
                revision: self.revision,
            },
        );
        self.event(Kind::Node, id, &c.name, "added", "");
        id
    }

    pub(super) fn report_node(&mut self, c: &ReportNode) -> Result<Outcome, Reason> {
        check_address("peer_addr", &c.peer_addr)?;
        check_address("api_addr", &c.api_addr)?;
        if c.report.conditions.len() > REPORT_PARTS_MAX || c.report.inventory.len() > REPORT_PARTS_MAX {
            return Err(invalid("report", codes::report_too_large(&REPORT_PARTS_MAX)));
        }
        let mut node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        let other_boot = node.report.as_ref().is_some_and(|before| before.boot_id != c.report.boot_id);
        if other_boot && self.seen < node.boot_revision {
            // The report was made before the node's current boot, so it says nothing about the present.
            return Err(Reason::StaleReport);
        }
        if node.past_boots.contains(&c.report.boot_id) {
            return Ok(self.other_host(node));
        }
        match &node.report {
            Some(before) if before.boot_id == c.report.boot_id && c.sequence <= node.report_sequence => {
                return Err(Reason::StaleReport);
            }
            Some(before) if before.boot_id != c.report.boot_id => {
                node.past_boots.push(before.boot_id);
                if node.past_boots.len() > PAST_BOOTS {
                    node.past_boots.remove(0);
                }
                node.boot_revision = self.revision;
                self.event(Kind::Node, c.node, &node.name, "rebooted", "");
            }
            _ => {}
        }
        let mut report = c.report.clone();
        report.clip();
        node.peer_addr.clone_from(&c.peer_addr);
        node.api_addr.clone_from(&c.api_addr);
        node.report_sequence = c.sequence;
        node.report = Some(report);
        node.identity_clear(self.at);
        self.follow_fitness(&mut node);
        node.revision = self.revision;
        self.event(Kind::Node, c.node, &node.name, "reported", "");
        self.state.nodes.insert(c.node, node);
        self.account_for(c.node);
        self.refresh_inventory(c.node);
        Ok(Outcome::Node(c.node))
    }

    /// Records that two hosts have one identity: a host reports whose boot had ended by the report of another host.
    fn other_host(&mut self, mut node: Node) -> Outcome {
        if !node.findings.contains_key(condition::IDENTITY_CLONED) {
            self.event(Kind::Node, node.id, &node.name, "identity-cloned", codes::two_hosts_report());
        }
        node.identity_cloned(self.at, self.rules);
        node.revision = self.revision;
        let id = node.id;
        self.state.nodes.insert(id, node);
        Outcome::OtherHost(id)
    }

    pub(super) fn update_node(&mut self, c: &UpdateNode) -> Result<Outcome, Reason> {
        let mut node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        check_expected(c.expected, node.revision)?;
        change(&mut node.labels, &c.labels);
        limits::map("labels", &node.labels)?;
        self.check_labels_in_use(c.node, &node.labels)?;
        if let Some(taints) = &c.taints {
            limits::count("taints", taints.len())?;
            for taint in taints {
                limits::key("taints", &taint.key)?;
                limits::text("taints", &taint.value, limits::KEY_BYTES_MAX)?;
            }
            check_one_taint_each(taints)?;
            node.taints.clone_from(taints);
        }
        if let Some(traits) = &c.traits {
            limits::count("traits", traits.len())?;
            traits.iter().try_for_each(|name| limits::key("traits", name))?;
            traits.iter().try_for_each(|name| limits::trait_name("traits", name))?;
            node.traits.clone_from(traits);
        }
        Self::change_overrides(&mut node.inventory_overrides, &c.inventory)?;
        self.check_is_there(&node, &c.inventory)?;
        limits::count("inventory", node.inventory_overrides.len())?;
        node.revision = self.revision;
        self.event(Kind::Node, c.node, &node.name, "changed", "");
        self.state.nodes.insert(c.node, node);
        self.refresh_inventory(c.node);
        Ok(Outcome::Node(c.node))
    }

    /// Refuses to remove a label by which a VM on the node selected it.
    fn check_labels_in_use(&self, node: NodeId, after: &BTreeMap<String, String>) -> Result<(), Reason> {
        let before = &self.state.nodes[&node].labels;
        if before == after {
            return Ok(());
        }
        let lost = |vm: &Vm| {
            let mut selector = vm.spec.scheduling.node_selector.iter();
            let lost = selector.find(|wanted| wanted.holds(before) && !wanted.holds(after));
            lost.map(|wanted| wanted.key.clone())
        };
        let Some(key) = self.state.vms_on(node).find_map(lost) else { return Ok(()) };
        let users = self.state.vms_on(node).filter(|vm| lost(vm).as_ref() == Some(&key));
        let by = some_names(users.map(|vm| vm.name.as_str()));
        Err(Reason::InUse { kind: Kind::Label, name: key, by })
    }

    pub(super) fn set_node_up(&mut self, c: &SetNodeUp) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let mut node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        if c.up && node.report.is_none() {
            return Err(wrong_state(codes::node_never_reported(&node.name)));
        }
        if node.up != c.up {
            node.up = c.up;
            node.up_changed_at = self.at;
            node.revision = self.revision;
            self.event(Kind::Node, c.node, &node.name, if c.up { "up" } else { "down" }, "");
            self.state.nodes.insert(c.node, node);
            if c.up {
                // The statement that this machine is off for good was wrong.
                self.revoke_replacements_of(c.node);
            } else {
                self.end_last_steps_on(c.node);
            }
        }
        Ok(Outcome::Node(c.node))
    }

    pub(super) fn set_node_enabled(&mut self, c: &SetNodeEnabled) -> Result<Outcome, Reason> {
        let mut node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        check_expected(c.expected, node.revision)?;
        if let Some(reason) = &c.reason {
            limits::text("reason", reason, limits::MESSAGE_MAX)?;
            if c.enabled {
                return Err(invalid("reason", codes::reason_without_cordon()));
            }
        }
        if c.enabled && node.maintenance.is_some() {
            return Err(wrong_state(codes::uncordon_in_maintenance(&node.name)));
        }
        node.enabled = c.enabled;
        node.disabled_reason = c.reason.clone().map(Message::Text);
        node.revision = self.revision;
        let what = if c.enabled { "uncordoned" } else { "cordoned" };
        self.event(Kind::Node, c.node, &node.name, what, c.reason.clone().unwrap_or_default());
        self.state.nodes.insert(c.node, node);
        if c.enabled {
            self.open_again(c.node);
        }
        Ok(Outcome::Node(c.node))
    }

    pub(super) fn remove_node(&mut self, c: &RemoveNode) -> Result<Outcome, Reason> {
        let node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        if self.state.nodes.len() == 1 {
            return Err(wrong_state(codes::last_node()));
        }
        if !self.state.nodes.values().any(|other| other.id != c.node && other.up) {
            return Err(wrong_state(codes::no_other_node_up()));
        }
        if self.state.scheduler.isolates_node(c.node, &node.name) {
            let by = vec![codes::user_isolated_nodes()];
            return Err(Reason::InUse { kind: Kind::Node, name: node.name, by });
        }
        let by = some_names(self.state.vms_on(c.node).map(|vm| vm.name.as_str()));
        if !by.is_empty() && !c.confirm_node_off {
            return Err(Reason::InUse { kind: Kind::Node, name: node.name, by });
        }
        if !by.is_empty() && node.up {
            return Err(wrong_state(codes::node_up_with_vms(&node.name)));
        }
        self.check_no_volumes_on(&node, c.confirm_node_off)?;
        self.check_no_protected_disks_on(&node)?;
        self.check_no_needed_copy_on(&node, c.confirm_node_off)?;
        self.check_no_trash_on(&node, c.confirm_node_off)?;
        self.take_out(&node);
        Ok(Outcome::Node(c.node))
    }

    /// Refuses to give up a node that holds the disk of a protected VM.
    pub(super) fn check_no_protected_disks_on(&self, node: &Node) -> Result<(), Reason> {
        let protected =
            self.state.vms_on(node.id).find(|vm| self.state.is_protected(vm) && !vm.spec.is_movable());
        protected.map_or(Ok(()), |vm| {
            let vm = crate::rules::names::qualified_name(&vm.project, &vm.name);
            Err(wrong_state(codes::node_has_protected_vm(&node.name, &vm)))
        })
    }

    /// Removes a node with everything that refers to it.
    pub(super) fn take_out(&mut self, node: &Node) {
        self.fail_migrations_to(node);
        let mut held: Vec<_> = self.state.vms_on(node.id).map(|vm| vm.id).collect();
        let without_copy = self.give_up_last_copies_on(node.id);
        held.extend(without_copy.into_iter().filter(|id| self.state.vms[id].claim.is_none()));
        for id in held {
            self.lose_vm(id, node);
        }
        self.lose_volumes_on(node.id, &node.name);
        let images: Vec<_> =
            self.state.images.values().filter(|image| image.holders.contains(&node.id)).cloned().collect();
        for mut image in images {
            image.holders.remove(&node.id);
            image.revision = self.revision;
            self.state.images.insert(image.id, image);
        }
        let aggregates: Vec<_> = self
            .state
            .aggregates
            .values()
            .filter(|aggregate| aggregate.nodes.contains(&node.id))
            .cloned()
            .collect();
        for mut aggregate in aggregates {
            aggregate.nodes.remove(&node.id);
            aggregate.revision = self.revision;
            self.state.aggregates.insert(aggregate.id, aggregate);
        }
        self.state.nodes.remove(&node.id);
        self.settle_mirrors_on(node.id);
        self.forget_files_of(node.id);
        self.event(Kind::Node, node.id, &node.name, "removed", "");
        self.leave_rotation(node.id);
        self.account_for(node.id);
    }

    /// Ends the claim of a VM whose node an operator removes as off for good; the VM's disks are lost.
    fn lose_vm(&mut self, id: crate::values::id::VmId, node: &Node) {
        // An incomplete clone ends with the claim of its source, which the caller may have ended first.
        let Some(mut vm) = self.state.vms.get(&id).cloned() else { return };
        self.record_loss(&vm);
        self.end_claim(&mut vm);
        if vm.status == VmStatus::Deleting {
            self.forget_vm(&vm);
            return;
        }
        if vm.keeps_disks() {
            self.wait_for_another(&mut vm, &codes::node_removed());
            self.event(Kind::Vm, id, &vm.name, "failing-over", codes::node_removed());
            return self.put_vm(vm);
        }
        if vm.mirror.is_some() {
            // The VM was waiting for this node.
            self.end_snapshots(&mut vm);
            self.end_mirror(&mut vm);
            self.state.waiting.remove(&id);
            (vm.waiting_since, vm.reserved, vm.recovery.failing_over) = (None, None, false);
        }
        if self.supports(Feature::Unbinding) && vm.spec.node == Some(node.id) {
            // Started again, it would wait for that node for ever.
            vm.spec.node = None;
        }
        vm.status = VmStatus::Error;
        vm.task_state = None;
        vm.fault = Some(Fault {
            message: self.stored(codes::disks_lost_with_node(&node.name)),
            node: Some(node.id),
            at: self.at,
        });
        self.event(Kind::Vm, id, &vm.name.clone(), "error", codes::node_removed());
        self.put_vm(vm);
    }
}

/// Refuses two taints with the same key and effect.
fn check_one_taint_each(taints: &BTreeSet<Taint>) -> Result<(), Reason> {
    let mut seen = BTreeSet::new();
    match taints.iter().find(|taint| !seen.insert((&taint.key, taint.effect))) {
        Some(twice) => Err(invalid("taints", codes::taint_twice(&twice.key))),
        None => Ok(()),
    }
}

pub(super) fn check_address(field: &str, address: &str) -> Result<(), Reason> {
    limits::text(field, address, ADDRESS_MAX)?;
    match address.rsplit_once(':') {
        Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port != 0) => Ok(()),
        _ => Err(invalid(field, codes::invalid_address(&address))),
    }
}
