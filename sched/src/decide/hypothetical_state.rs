//! Copies of the state in which VMs are elsewhere, for predictions. Only the parts that decisions read are right in
//! them: claims, where VMs are, which VMs wait. No command is applied to them, and they never leave this crate.

use std::collections::BTreeMap;

use holm_model::feasible::{devices_for, first_claim_of, needs_of};
use holm_model::host_devices::HeldDevices;
use holm_model::hypervisors::is_real;
use holm_model::mirror::record::{CopyState, Record};
use holm_model::mirror::{Mirror, NO_NODE};
use holm_model::node::Node;
use holm_model::replication::copy_gib;
use holm_model::vm::{Availability, Claim, Vm, VmStatus, WantPower};
use holm_model::{DiskId, Epoch, NodeId, ResourceClass, Resources, State, Timestamp, VmId};

/// Changes the nodes that exist.
pub fn change(state: &mut State, nodes: &[NodeId], how: impl Fn(&mut Node)) {
    for node in nodes {
        if let Some(mut node) = state.nodes.get_mut(node) {
            how(&mut node);
        }
    }
}

/// Takes the VM from its host.
pub fn displace(state: &mut State, vm: &Vm) {
    let Some(claim) = &vm.claim else { return };
    end_reservation(state, vm.id);
    if let Some(mut node) = state.nodes.get_mut(&claim.node) {
        node.end_claim(&claim.resources, &claim.parts);
    }
    if let Some(vms) = state.vms_by_node.get_mut(&claim.node) {
        vms.remove(&vm.id);
    }
    state.building.remove(&(claim.node, vm.id));
    let mut displaced = Vm { claim: None, destination: None, status: VmStatus::Build, ..vm.clone() };
    displaced.forget_failed_builds();
    displaced.recovery.was_real = is_real(state, vm);
    follow_claim(&mut displaced);
    state.vms.insert(vm.id, displaced);
}

/// Removes the VM and its claim.
pub fn forget(state: &mut State, id: VmId) {
    let Some(vm) = state.vms.get(&id).cloned() else { return };
    displace(state, &vm);
    state.vms.remove(&id);
}

/// Whether everything asked of a placed VM has come about. Open requests are to fail over, which its node has not
/// confirmed yet, to leave its node, to migrate, and to run again when a drain is over.
pub fn is_fulfilled(vm: &Vm) -> bool {
    let is_to_arm = vm.spec.availability == Availability::Failover && !vm.is_failover_in_force();
    !is_to_arm
        && vm.recovery.stopped_for.is_none()
        && vm.recovery.vacate.is_none()
        && vm.destination.is_none()
}

/// Lets everything come about that was asked of these placed VMs.
pub fn fulfil<'v>(state: &mut State, vms: impl IntoIterator<Item = &'v VmId>) {
    for id in vms {
        if let Some(to) = state.vms.get(id).and_then(|vm| Some(vm.destination.as_ref()?.node)) {
            migrate(state, *id, to);
        }
        let Some(mut vm) = state.vms.get(id).cloned() else { continue };
        let starts_after_migration =
            state.migration_of(&vm).is_some_and(|(operation, _)| operation.starts_vm);
        if vm.recovery.stopped_for.is_some() || starts_after_migration {
            vm.power.want = WantPower::On;
        }
        vm.claim.iter_mut().for_each(|claim| claim.availability = vm.spec.availability);
        let vacate = vm.recovery.vacate.take();
        state.vms.insert(vm.id, vm.clone());
        let Some(vacate) = vacate else { continue };
        displace(state, &vm);
        let Some(record) = state.vms.get_mut(&vm.id) else { continue };
        record.recovery.move_to = vacate.to;
        if vm.power.want == WantPower::On {
            state.waiting.insert(vm.id);
        } else {
            record.status = VmStatus::Shutoff;
        }
    }
}

/// Gives the VM a host.
pub fn place(state: &mut State, vm: VmId, node: NodeId) {
    let Some(mut vm) = state.vms.get(&vm).cloned() else { return };
    let resources = first_claim_of(&vm);
    let needs = needs_of(state, &vm);
    let mut parts = HeldDevices::default();
    if let Some(mut record) = state.nodes.get_mut(&node) {
        parts = devices_for(&record, &record.free.devices, &vm).unwrap_or_default();
        record.add_claim(&needs, &parts);
    }
    let unplaced: Vec<DiskId> = state.unplaced_volumes_of(&vm).map(|(_, disk)| disk.id).collect();
    for id in unplaced {
        state.disks.get_mut(&id).into_iter().for_each(|disk| disk.nodes.push(node));
    }
    let (epoch, availability) = (Epoch(state.revision), vm.spec.availability);
    vm.claim = Some(Claim { node, epoch, resources, parts, availability });
    if vm.spec.policies.is_replicated && vm.mirror.is_none() {
        vm.mirror = Some(Box::new(first_mirror(state, node)));
    }
    follow_claim(&mut vm);
    vm.reserved = None;
    vm.batch = None;
    state.waiting.remove(&vm.id);
    state.building.insert((node, vm.id));
    state.vms_by_node.entry(node).or_default().insert(vm.id);
    state.vms.insert(vm.id, vm);
}

/// Puts the dropped copy of a VM on `node`. The space of the copy that it replaces stays allocated.
pub fn place_copy(state: &mut State, id: VmId, node: NodeId) {
    let Some(mut vm) = state.vms.get(&id).cloned() else { return };
    if let Some(mut record) = state.nodes.get(&node).cloned() {
        record.allocated.add(&Resources::disk(copy_gib(state, &vm)));
        state.nodes.insert(node, record);
    }
    let members = vm.mirror.iter_mut().flat_map(|mirror| &mut mirror.record.members);
    members.filter(|member| member.state == CopyState::Dropped).for_each(|member| member.node = node);
    state.vms.insert(id, vm);
}

/// The mirror of a VM that has just been placed on `node`.
fn first_mirror(state: &State, node: NodeId) -> Mirror {
    Mirror {
        began: state.revision,
        slot: 0,
        record: Record::new(state.revision.0, node, NO_NODE),
        disks: Vec::new(),
        is_established: false,
        is_offline: false,
        needs_repair: false,
        unsaved_blocks: BTreeMap::new(),
        operation: None,
        verification: None,
        checked_at: Timestamp::default(),
        behind_since: BTreeMap::new(),
        obstacles: BTreeMap::new(),
        problems: BTreeMap::new(),
        refusal: None,
        snapshots: BTreeMap::new(),
        charged: BTreeMap::new(),
    }
}

fn follow_claim(vm: &mut Vm) {
    if let Some(mirror) = &mut vm.mirror {
        (mirror.record.owner, mirror.record.destination) = (vm.claim.as_ref().map(|claim| claim.node), None);
    }
}

/// Moves the claim of a VM to `to`, together with the space of its snapshots and local volumes. A replicated VM has that
/// space on both nodes already.
pub fn migrate(state: &mut State, id: VmId, to: NodeId) {
    end_reservation(state, id);
    let Some(mut vm) = state.vms.get(&id).cloned() else { return };
    let Some(claim) = vm.claim.take() else { return };
    let stored = Resources::disk(if vm.mirror.is_some() { 0 } else { state.stored_gib_of(&vm) });
    let has_stored = stored.get(&ResourceClass::DiskGb) > 0;
    if let Some(mut source) = state.nodes.get_mut(&claim.node) {
        source.end_claim(&claim.resources, &claim.parts);
        if has_stored {
            source.allocated.sub(&stored);
        }
    }
    let mut parts = HeldDevices::default();
    if let Some(mut destination) = state.nodes.get_mut(&to) {
        parts = devices_for(&destination, &destination.free.devices, &vm).unwrap_or_default();
        destination.add_claim(&claim.resources, &parts);
        if has_stored {
            destination.allocated.add(&stored);
        }
    }
    for volume in &vm.spec.volumes {
        state.disks.get_mut(&(*volume).into()).into_iter().for_each(|disk| disk.nodes = vec![to]);
    }
    state.vms_by_node.get_mut(&claim.node).into_iter().for_each(|vms| _ = vms.remove(&id));
    state.vms_by_node.entry(to).or_default().insert(id);
    vm.spec.node = vm.spec.node.map(|_| to);
    vm.claim = Some(Claim { node: to, parts, ..claim });
    follow_claim(&mut vm);
    state.vms.insert(id, vm);
}

/// `state` after the hand-over of every running migration whose destination is reserved or named.
pub fn complete_migrations(state: &State) -> State {
    let mut after = state.clone();
    for (operation, migration) in
        state.migrations().into_iter().filter(|(operation, _)| !operation.is_committing)
    {
        let to = migration.to.or(migration.request.node).filter(|to| state.nodes.contains_key(to));
        operation.vm().zip(to).into_iter().for_each(|(vm, to)| migrate(&mut after, vm, to));
    }
    after
}

/// Frees the destination of a VM that does not hand over to it.
fn end_reservation(state: &mut State, vm: VmId) {
    if state.vms.get(&vm).is_none_or(|vm| vm.destination.is_none()) {
        return;
    }
    if let Some(reserved) = state.vms.get_mut(&vm).and_then(|vm| vm.destination.take())
        && let Some(mut node) = state.nodes.get_mut(&reserved.node)
    {
        node.end_claim(&reserved.resources, &reserved.parts);
    }
}
