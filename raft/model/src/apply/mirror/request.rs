//! The checks of users' requests that affect the copies of a VM, and the removal of a member's node.

use crate::apply::context::{Cx, first_ten, invalid, some_names, wrong_state};
use crate::records::image::ImageKind;
use crate::records::mirror::record::CopyState;
use crate::records::mirror::{
    REPLACE_AFTER_MS, RESYNC_RATE_BYTES_PER_S, ReplicationPolicy, SLOTS, VERIFY_EVERY_MS,
};
use crate::records::node::Node;
use crate::records::vm::{Claim, Vm};
use crate::rules::feasible::{claim_of, shortage_of_space};
use crate::rules::names::qualified_name;
use crate::rules::replication::{check_can_replicate, copy_gib};
use crate::values::codes;
use crate::values::id::{NodeId, VmId};
use crate::values::message::Message;
use crate::values::reply::Reason;
use crate::values::resources::ResourceClass;

impl Cx<'_> {
    /// Checks that the cluster can give two copies to `vm`, which has none or one.
    pub(in crate::apply) fn check_two_copies(&self, vm: &Vm) -> Result<(), Reason> {
        if vm.spec.size.disk_gib == 0 {
            return Err(invalid("copies", codes::copies_need_root_disk()));
        }
        let image = self.state.images.get(&vm.spec.image);
        if image.is_some_and(|image| image.kind == ImageKind::Qcow2Disk && image.disk.is_none()) {
            return Err(invalid("copies", codes::copies_need_raw_disk()));
        }
        let is_counted =
            |other: &&Vm| other.id != vm.id && (other.spec.policies.is_replicated || other.mirror.is_some());
        if self.state.vms.values().filter(is_counted).count() >= SLOTS.into() {
            return Err(Reason::Limit { message: codes::too_many_replicated_vms(&u32::from(SLOTS)) });
        }
        if let Some(node) = vm.claim.as_ref().and_then(|claim| self.state.nodes.get(&claim.node)) {
            let refuse =
                |cause: Message| invalid("copies", codes::own_node_cannot_replicate(&node.name, &cause));
            check_can_replicate(self.state, node).map_err(refuse)?;
        }
        let obstacle = |node: &Node| Some(codes::labelled(&node.name, &self.obstacle_to_copy(vm, node)?));
        let obstacles: Vec<Message> = self.state.nodes.values().filter_map(obstacle).collect();
        match self.state.nodes.len() - obstacles.len() {
            2.. => Ok(()),
            _ => Err(invalid("copies", codes::copies_need_two_nodes(&first_ten(&mut obstacles.into_iter())))),
        }
    }

    /// A node that is only down or cordoned counts, because the VM can wait for it.
    fn obstacle_to_copy(&self, vm: &Vm, node: &Node) -> Option<Message> {
        let has_data = vm.claim.as_ref().is_some_and(|claim| claim.node == node.id)
            || vm.mirror.as_ref().is_some_and(|mirror| mirror.has_member(node.id));
        let stored = self.state.local_volumes_of(vm).filter(|(_, disk)| disk.nodes.contains(&node.id));
        let gib = copy_gib(self.state, vm) - stored.map(|(_, disk)| disk.size_gib).sum::<u64>();
        let shortage = shortage_of_space(node, gib).filter(|_| !has_data);
        check_can_replicate(self.state, node)
            .err()
            .or(shortage.map(|free| codes::no_space_for_copy(&gib, &free)))
    }

    /// Checks a change of the number of copies. `vm` has the new specification.
    pub(in crate::apply) fn check_change_of_copies(&self, vm: &Vm) -> Result<(), Reason> {
        let name = qualified_name(&vm.project, &vm.name);
        if let Some(operation) = vm.operation {
            return Err(wrong_state(codes::copies_change_during_operation(&name, &operation)));
        }
        if vm.recovery.vacate.is_some() {
            return Err(wrong_state(codes::start_while_leaving(&name)));
        }
        if vm.spec.policies.is_replicated {
            return self.check_two_copies(vm);
        }
        let Some(mirror) = vm.mirror.as_deref() else { return Ok(()) };
        let own = mirror.members().find(|member| Some(member.node) == mirror.record.owner);
        let is_usable = |own| !mirror.is_established || self.state.is_copy_available(mirror, own);
        match own.is_some_and(|own| mirror.stands_alone(own.node) && is_usable(own)) {
            true => Ok(()),
            false => Err(wrong_state(codes::one_copy_needs_current(&name))),
        }
    }

    /// Moves the space of the root disk between the claim and the mirror. The caller stores the VM.
    pub(in crate::apply) fn fit_claim_to_copies(&mut self, vm: &mut Vm) {
        let Some(claim) = vm.claim.clone() else { return };
        let mut resources = claim.resources.clone();
        resources.0.remove(&ResourceClass::DiskGb);
        resources.0.extend(claim_of(&vm.spec).0.remove_entry(&ResourceClass::DiskGb));
        self.replace_claim(vm, Claim { resources, ..claim });
    }

    /// Refuses to detach a volume while it is unknown which of its copies is current.
    pub(in crate::apply) fn check_has_current_copy(&self, vm: &Vm) -> Result<(), Reason> {
        let exists = |node: NodeId| self.state.nodes.contains_key(&node);
        match vm.mirror.as_deref() {
            Some(mirror) if !mirror.members().any(|it| exists(it.node) && mirror.stands_alone(it.node)) => {
                Err(wrong_state(codes::detach_needs_current(&qualified_name(&vm.project, &vm.name))))
            }
            _ => Ok(()),
        }
    }

    /// Refuses to remove a node without which a VM cannot run, unless the node is down and confirmed to be off.
    pub(in crate::apply) fn check_no_needed_copy_on(
        &self,
        node: &Node,
        confirm_node_off: bool,
    ) -> Result<(), Reason> {
        let needed = self.state.mirrors_on(node.id).filter(|(_, mirror)| {
            let (own, other) = mirror.record.pair(node.id).expect("the node is a member");
            own.state != CopyState::Dropped
                && !(self.state.nodes.contains_key(&other.node)
                    && mirror.stands_alone(other.node)
                    && !mirror.problems.contains_key(&other.node))
        });
        let needed: Vec<&Vm> = needed.map(|(vm, _)| vm).collect();
        if let Some(vm) = needed.iter().find(|vm| self.state.is_protected(vm)) {
            return Err(wrong_state(codes::node_has_protected_vm(
                &node.name,
                &qualified_name(&vm.project, &vm.name),
            )));
        }
        if needed.is_empty() || confirm_node_off && !node.up {
            return Ok(());
        }
        Err(wrong_state(codes::node_has_needed_copies(
            &node.name,
            &some_names(needed.iter().map(|vm| vm.name.as_str())),
        )))
    }

    /// Prepares the removal of a node. Returns the VMs that lose their last copy with it, which lose their disks as others do.
    pub(in crate::apply) fn give_up_last_copies_on(&mut self, node: NodeId) -> Vec<VmId> {
        let has_other = |other: NodeId| self.state.nodes.contains_key(&other);
        let last = self
            .state
            .mirrors_on(node)
            .filter(|(_, it)| !it.other_than(node).is_some_and(|it| has_other(it.node)));
        let ids: Vec<VmId> = last.map(|(vm, _)| vm.id).collect();
        for id in &ids {
            if let Some(mirror) = self.state.vms.get_mut(id).and_then(|vm| vm.mirror.as_mut()) {
                mirror.is_established = false;
            }
        }
        ids
    }

    /// Updates the mirrors of a node that has just been removed.
    pub(in crate::apply) fn settle_mirrors_on(&mut self, node: NodeId) {
        for vm in self.state.mirrors_on(node).map(|(vm, _)| vm.clone()).collect::<Vec<_>>() {
            self.put_vm(vm);
        }
    }
}

impl ReplicationPolicy {
    pub(in crate::apply) fn check(&self) -> Result<(), Reason> {
        for (field, given, allowed) in [
            ("replace_copy_after_ms", self.replace_after_ms, REPLACE_AFTER_MS),
            ("verify_copies_every_ms", self.verify_every_ms, VERIFY_EVERY_MS),
            ("resync_bandwidth_bytes_per_s", Some(self.resync_rate_bytes_per_s), RESYNC_RATE_BYTES_PER_S),
        ] {
            if let Some(given) = given.filter(|given| !allowed.contains(given)) {
                return Err(invalid(field, codes::out_of_range(&given, allowed.start(), allowed.end())));
            }
        }
        Ok(())
    }
}
