//! The next command of a cluster whose nodes and controllers all work. DRBD is assumed to finish every step at once.

use holm_model::command::*;
use holm_model::mirror::Mirror;
use holm_model::mirror::record::{AttachmentId, Change, CopyState, Ticket};
use holm_model::vm::{ObservedState, Vm, VmStatus, WantPower};
use holm_model::*;

/// The next command about `vm`, or None if it has settled. Jobs and migrations are left to the caller.
pub fn next_command(state: &State, vm: &Vm, now: Timestamp) -> Option<Command> {
    release(state, vm)
        .or_else(|| change_of_member(state, vm, vm.mirror.as_deref()?))
        .or_else(|| change_of_owner(state, vm, vm.mirror.as_deref()?, now))
        .or_else(|| placement(state, vm, now))
        .or_else(|| report(state, vm))
}

/// A member's change, decided on the latest record.
pub fn change(vm: &Vm, node: NodeId, change: MirrorChange) -> Command {
    let generation = vm.mirror.as_ref().expect("the VM has a mirror").record.generation;
    Command::ChangeMirror(ChangeMirror { vm: vm.id, node, generation, change })
}

pub fn leadership(state: &State) -> Revision {
    state.leadership.map(|leadership| leadership.revision).unwrap_or_default()
}

fn is_up(state: &State, node: NodeId) -> bool {
    state.nodes.get(&node).is_some_and(|node| node.up && node.fence.is_none())
}

fn release(state: &State, vm: &Vm) -> Option<Command> {
    let claim = vm.claim.as_ref().filter(|claim| is_up(state, claim.node))?;
    let cause = match vm.status {
        VmStatus::Deleting => ReleaseCause::Deleted,
        _ => vm.recovery.vacate.as_ref().map(|_| ReleaseCause::Vacated)?,
    };
    Some(Command::Released(Released { node: claim.node, vm: vm.id, epoch: claim.epoch, cause }))
}

fn change_of_member(state: &State, vm: &Vm, mirror: &Mirror) -> Option<Command> {
    let attachment = AttachmentId(state.revision.0 as u32);
    let mut working = mirror.members().filter(|member| {
        is_up(state, member.node) && !mirror.problems.contains_key(&member.node) && !mirror.record.in_doubt
    });
    let can_save = |(node, verification): &(&NodeId, &OperationId)| {
        mirror.operation != Some(**verification)
            && mirror.record.owner != Some(**node)
            && mirror.has_member(**node)
            && is_up(state, **node)
    };
    if let Some((&node, &verification)) = mirror.unsaved_blocks.iter().find(can_save) {
        let report = MirrorReport::SavedBlocks(verification);
        return Some(Command::ReportMirror(ReportMirror { vm: vm.id, node, report }));
    }
    if !mirror.is_seeding() {
        let node = working.find(|member| member.attachment.is_none())?.node;
        return Some(change(vm, node, MirrorChange::Planned(Change::Report(node, Some(attachment)))));
    }
    let node = working.find(|member| member.state != CopyState::Dropped)?.node;
    let has_guest = vm.status == VmStatus::Active && vm.task_state.is_none();
    match (mirror.is_offline, mirror.is_established) {
        (true, false) if !vm.spec.policies.is_replicated => Some(change(vm, node, MirrorChange::Dissolve)),
        (true, _) => None,
        (false, false) if has_guest => None,
        (false, _) => Some(change(vm, node, MirrorChange::Seeded { attachment, pristine: Vec::new() })),
    }
}

fn change_of_owner(state: &State, vm: &Vm, mirror: &Mirror, now: Timestamp) -> Option<Command> {
    let record = &mirror.record;
    let owner =
        record.owner.filter(|owner| is_up(state, *owner) && !record.in_doubt && !mirror.is_offline)?;
    let (_, peer) = record.pair(owner)?;
    let (isolates, has_peer) = (state.must_isolate(vm, now), state.is_copy_available(mirror, peer));
    let replaces = state.replacement_of_disks(vm).is_some_and(|operation| operation.is_committing);
    let is_dropped = peer.state == CopyState::Dropped;
    let planned = if is_dropped && !state.unmirrored_disks_of(vm).is_empty() {
        return Some(change(vm, owner, MirrorChange::SetDisks));
    } else if is_dropped && !record.run && (replaces || !vm.spec.policies.is_replicated) {
        return Some(change(vm, owner, MirrorChange::GoOffline));
    } else if mirror.is_seeding() {
        return None;
    } else if !record.eligible(owner) {
        Change::EndClaim
    } else if is_dropped {
        (has_peer && !isolates).then_some(Change::Admit(peer.node, Ticket(1)))?
    } else if isolates || !has_peer && (record.run || !record.clean) {
        mirror.stands_alone(owner).then_some(Change::Drop(peer.node))?
    } else if !record.both_verified() && has_peer {
        Change::Confirm
    } else if record.run {
        record.clean.then_some(Change::RecordStart)?
    } else {
        (!record.clean).then_some(Change::RecordStop)?
    };
    Some(change(vm, owner, MirrorChange::Planned(planned)))
}

fn placement(state: &State, vm: &Vm, now: Timestamp) -> Option<Command> {
    let (leadership, mut nodes) = (leadership(state), state.nodes.values());
    if state.waiting.contains(&vm.id) {
        let node = nodes.find(|node| feasible::feasible(state, node, vm).is_ok())?.id;
        let placements = vec![Placement { vm: vm.id, node, choice: None }];
        return Some(Command::PlaceVms(PlaceVms { leadership, placements, atomic: true }));
    }
    let replaces = replication::replaceable(state, vm, now)?.node;
    let node = nodes.find(|node| replication::check_new_member(state, vm, node).is_ok())?.id;
    Some(Command::PlaceCopy(PlaceCopy { leadership, vm: vm.id, replaces, choice: CopyChoice::Node(node) }))
}

/// The report of the VM's node about a volume's file, the guest's hardware or the guest's state.
fn report(state: &State, vm: &Vm) -> Option<Command> {
    let claim = vm.claim.as_ref().filter(|claim| is_up(state, claim.node))?;
    let (node, epoch, run) = (claim.node, claim.epoch, vm.power.run);
    let boot_id = state.nodes[&node].report.as_ref()?.boot_id;
    let mut volumes = state.local_volumes_of(vm).filter(|(_, disk)| disk.nodes.contains(&node));
    if let Some((volume, disk)) = volumes.find(|(volume, _)| volume.file.confirmed_gib == 0) {
        let report = VolumeReport::Present { size_gib: disk.size_gib };
        return Some(Command::ReportVolume(ReportVolume { node, boot_id, volume: volume.id, report }));
    }
    if vm.pending.is_some() {
        let revision = vm.hardware_revision();
        let report = ReportHardware { node, vm: vm.id, epoch, run, revision, obstacle: None, has: None };
        return Some(Command::ReportHardware(report));
    }
    let is_on = vm.power.want == WantPower::On;
    let is_blocked = vm.mirror.as_ref().is_some_and(|mirror| {
        let is_compared = mirror.stands_alone(node) || mirror.is_redundant();
        mirror.is_established && is_on && !is_compared
    });
    let is_due = vm.task_state.is_some() || claim.availability != vm.spec.availability;
    let report = VmReport {
        vm: vm.id,
        epoch,
        run,
        state: if is_on { ObservedState::Running } else { ObservedState::Stopped },
        armed_for: Some(vm.recovery.availability_revision),
        note: None,
    };
    let sequence = vm.observed.as_ref().map_or(1, |observed| observed.sequence + 1);
    let reports = ReportVms { node, boot_id, sequence, reports: vec![report] };
    (is_due && !is_blocked && vm.clone_of.is_none()).then_some(Command::ReportVms(reports))
}
