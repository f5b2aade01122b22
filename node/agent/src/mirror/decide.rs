//! Decides the next action for one VM's copy. This is pure.
//!
//! [`next_step`], which the simulation searches, decides everything about roles and connections. This module adds the
//! life of the files around it: seeding, other lists of disks, offline replacement, growth, verification and deletion.

use holm_model::command::MirrorChange;
use holm_model::mirror::plan::{Step, next_step};
use holm_model::mirror::record::{Change, CopyState, Member, Record, Ticket};
use holm_model::mirror::rule::Rules;
use holm_model::mirror::status::{DiskState, Link, Observation};
use holm_model::mirror::{Mirror, MirroredDisk, Stage};
use holm_model::vm::{Vm, VmStatus};
use holm_model::{DiskId, NodeId, OperationId, State, Timestamp, VmId};
use holm_vmm::drbd::{AttachedDisk, Observed};

/// One action of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    Step(Step),
    Change(MirrorChange),
    /// Attach this node's files as the content of the disks, and propose `Seeded`.
    Seed,
    /// Detach the disks that have not failed, so that a dropped copy receives no writes.
    Detach,
    Down,
    /// Move the files back into the VM's directory, and propose `Dissolve`.
    Dissolve,
    ForgetDisk(DiskId),
    GrowBacking(DiskId, u64),
    GrowDevice(DiskId),
    AllowTwoPrimaries(bool),
    SetRate(u64),
    /// Save the blocks that this verification has marked, and report that.
    SaveBlocks(OperationId),
}

/// The facts about this node that are neither in the state nor in DRBD.
#[derive(Clone, Copy, Debug)]
pub struct Local {
    pub me: NodeId,
    pub now: Timestamp,
    /// Whether this process may use the state (rule 27b).
    pub caught_up: bool,
    pub leased: bool,
    /// Whether a VMM may exist or begin, and has not been killed.
    pub guest: bool,
    pub ticket: Ticket,
    pub attach_refused: bool,
    pub peer_overdue: bool,
    pub peer_keeps_role: bool,
    /// Whether the connection uses other addresses than it should.
    pub is_link_outdated: bool,
    /// Whether DRBD has repeatedly refused to join this copy to the other one.
    pub is_rejected: bool,
}

/// The input of a decision.
#[derive(Clone, Copy)]
pub struct View<'a> {
    pub state: &'a State,
    pub id: VmId,
    pub vm: Option<&'a Vm>,
    pub observed: &'a Observed,
    pub local: Local,
}

/// A view on a node that has a copy.
struct MemberView<'a> {
    view: View<'a>,
    vm: &'a Vm,
    mirror: &'a Mirror,
    own: Member,
    peer: Member,
}

impl<'a> View<'a> {
    /// The next action, or None if the node has to wait.
    pub fn decide(self) -> Option<Action> {
        let status = self.observed.status;
        if status.primary && !self.local.leased {
            return self.step_down();
        }
        if !self.local.caught_up {
            return None;
        }
        match self.as_member() {
            Some(member) => member.decide(),
            None if status.primary => self.step_down(),
            None => self.disconnect().or_else(|| self.is_abandoned().then_some(Action::Step(Step::Delete))),
        }
    }

    /// Whether a guest may begin to use the devices (rule 38). The caller has the VM's turn.
    pub fn may_start(self) -> bool {
        self.as_member().filter(|_| self.local.caught_up).is_some_and(|member| {
            let step = member.step(&member.mirror.record, Local { guest: false, ..self.local });
            step == Some(Step::StartGuest) && member.has_devices() && !member.must_isolate()
        })
    }

    /// Whether the receiver of a live migration may open the devices.
    pub fn may_receive(self) -> bool {
        self.as_member().filter(|_| self.local.caught_up).is_some_and(|member| {
            let status = self.observed.status;
            member.mirror.record.destination == Some(self.local.me)
                && status.connected()
                && status.disk == DiskState::UpToDate
                && member.has_devices()
        })
    }

    /// Whether a running guest can be given every disk of its VM, at its full size.
    pub fn has_devices(self) -> bool {
        self.as_member().is_some_and(|member| member.has_devices())
    }

    fn as_member(self) -> Option<MemberView<'a>> {
        let vm = self.vm?;
        let mirror = vm.mirror.as_deref().filter(|mirror| !mirror.record.in_doubt)?;
        let (own, peer) = mirror.record.pair(self.local.me)?;
        Some(MemberView { view: self, vm, mirror, own, peer })
    }

    /// Whether the state proves that the files on this node are no longer needed (rule 39).
    fn is_abandoned(self) -> bool {
        let mirror = self.vm.and_then(|vm| vm.mirror.as_deref());
        // An operator may still choose this copy.
        if mirror.is_some_and(|mirror| mirror.record.in_doubt || mirror.is_seeding()) {
            return false;
        }
        match &self.observed.home {
            Some(home) if self.state.has_trash() => {
                self.state.disposal_of_copy(self.id, self.local.me, home.began).is_some()
            }
            Some(home) => {
                self.state.cluster.as_ref().is_some_and(|cluster| cluster.id == home.cluster)
                    && home.began <= self.state.revision
                    && (mirror.is_some() || !self.state.is_lost(holm_model::Epoch(home.began)))
            }
            None => self.observed.is_configured,
        }
    }

    fn observation(self, local: Local) -> Observation {
        Observation {
            node: local.me,
            drbd: self.observed.status,
            attachment: self.observed.attachment,
            ticket: local.ticket,
            leased: local.leased,
            guest: local.guest,
            has_files: self.observed.home.is_some(),
            storage_usable: self.observed.storage_usable,
            attach_refused: local.attach_refused,
            peer_overdue: local.peer_overdue,
            peer_keeps_role: local.peer_keeps_role,
        }
    }

    fn step_down(self) -> Option<Action> {
        next_step(None, &self.observation(Local { leased: false, ..self.local }), Rules::ALL)
            .map(Action::Step)
    }

    fn disconnect(self) -> Option<Action> {
        (self.observed.status.link != Link::StandAlone).then_some(Action::Step(Step::Disconnect))
    }

    fn attached(self, disk: &MirroredDisk) -> Option<&'a AttachedDisk> {
        let wanted = (disk.id, disk.number, disk.lineage);
        self.observed.disks.iter().find(|it| (it.id, it.number, it.lineage) == wanted)
    }
}

impl MemberView<'_> {
    fn decide(&self) -> Option<Action> {
        let View { observed, .. } = self.view;
        let status = observed.status;
        let is_of_other_mirror = observed.home.as_ref().is_some_and(|home| home.began != self.mirror.began);
        let is_replaced =
            |it: &AttachedDisk| self.mirror.disk(it.id).is_some_and(|disk| disk.lineage != it.lineage);
        if status.primary && (is_of_other_mirror || observed.disks.iter().any(is_replaced)) {
            return self.view.step_down();
        }
        if is_of_other_mirror && (View { vm: None, ..self.view }).is_abandoned() {
            return Some(Action::Step(Step::Delete));
        }
        if self.mirror.is_offline || self.mirror.is_seeding() {
            return self.replace_content();
        }
        self.fit_layout().or_else(|| self.replicate()).or_else(|| self.maintain())
    }

    /// The next action while only one node's files count (rules 36 and 37).
    fn replace_content(&self) -> Option<Action> {
        let View { state, observed, local, .. } = self.view;
        let status = observed.status;
        if self.own.state == CopyState::Dropped {
            return if status.primary { self.view.step_down() } else { self.view.disconnect() };
        }
        if status.primary && !self.is_owner() {
            return self.view.step_down();
        }
        if let Some(action) = self.view.disconnect() {
            return Some(action);
        }
        if status.held {
            return Some(Action::Step(Step::Resume));
        }
        // A guest can stay only if it uses the devices, and so never has a file that is being seeded.
        if local.guest && (self.mirror.is_offline || !status.primary) {
            return None;
        }
        let replacement = state.replacement_of_disks(self.vm);
        if self.mirror.is_offline {
            return match replacement.is_none() && !self.mirror.is_established {
                true => Some(Action::Dissolve),
                false => observed.is_configured.then_some(Action::Down),
            };
        }
        if self.mirror.is_established {
            return Some(Action::Seed);
        }
        if replacement.is_some_and(|it| it.is_committing) || !self.vm.spec.policies.is_replicated {
            return Some(Action::Change(MirrorChange::GoOffline));
        }
        let is_busy = self.vm.operation.is_some()
            || self.vm.recovery.vacate.is_some()
            || self.vm.status == VmStatus::Deleting;
        match state.unmirrored_disks_of(self.vm).is_empty() {
            _ if is_busy => None,
            true => Some(Action::Seed),
            false => Some(Action::Change(MirrorChange::SetDisks)),
        }
    }

    /// Gives the resource the disks of the record. A current copy does that only while it is alone.
    fn fit_layout(&self) -> Option<Action> {
        let View { observed, local, .. } = self.view;
        let status = observed.status;
        if local.is_rejected && !status.primary && observed.home.is_some() && self.is_dispensable() {
            return Some(Action::Step(Step::Delete));
        }
        let is_free = match status.primary {
            true => self.is_alone() && status.link == Link::StandAlone && !status.held,
            false => self.own.state != CopyState::Verified,
        };
        if observed.is_configured && observed.storage_usable && is_free && !self.has_layout() {
            return self.view.disconnect().or(Some(Action::Step(Step::Attach)));
        }
        if local.is_link_outdated {
            return self.view.disconnect();
        }
        let is_small =
            |disk: &&MirroredDisk| self.view.attached(disk).is_some_and(|it| it.backing_gib < disk.size_gib);
        let small =
            self.mirror.disks.iter().find(is_small).filter(|_| observed.attachment.is_some() && !status.held);
        small.map(|disk| Action::GrowBacking(disk.id, disk.size_gib))
    }

    fn replicate(&self) -> Option<Action> {
        let View { observed, local, .. } = self.view;
        let (status, isolates) = (observed.status, self.must_isolate());
        // The VM's worker stops the guest, which needs its disks until then. An isolation needs a primary.
        let record = Record {
            run: self.mirror.record.run || local.guest && status.primary || isolates,
            ..self.mirror.record
        };
        let step = match self.step(&record, local) {
            Some(Step::StartGuest) => self.step(&record, Local { guest: true, ..local }),
            step => step,
        };
        let proposed = if let Some(Step::Propose(command)) = step { Some(command.change) } else { None };
        let is_early = matches!(proposed, Some(Change::Admit(node, _)) if self.mirror.unsaved_blocks.contains_key(&node));
        let step = step.filter(|_| !is_early);
        if proposed == Some(Change::Drop(local.me)) && observed.has_attached_disk {
            return Some(Action::Detach);
        }
        if proposed == Some(Change::EndClaim) && self.vm.recovery.vacate.is_some() {
            return None;
        }
        let is_serving =
            self.is_owner() && status.primary && status.disk == DiskState::UpToDate && status.fencing;
        let can_wait = step.is_none()
            || matches!(step, Some(Step::Connect { .. }))
            || matches!(proposed, Some(Change::Admit(..) | Change::Confirm));
        if !is_serving || !can_wait {
            return step.map(Action::Step);
        }
        let is_isolated = self.is_alone() && status.link == Link::StandAlone;
        let is_small =
            |disk: &&MirroredDisk| self.view.attached(disk).is_some_and(|it| it.device_gib < disk.size_gib);
        let can_grow = is_isolated || step.is_none() && status.mirrored() && !observed.is_verifying;
        match self.mirror.disks.iter().find(is_small) {
            _ if isolates => self.isolate(),
            Some(disk) if can_grow => Some(Action::GrowDevice(disk.id)),
            _ => step.map(Action::Step),
        }
    }

    /// The next action of a primary with a complete copy that must be alone (rule 37).
    fn isolate(&self) -> Option<Action> {
        let View { state, local, .. } = self.view;
        if !self.is_alone() {
            let drop = Action::Change(MirrorChange::Planned(Change::Drop(self.peer.node)));
            return self.view.disconnect().or(Some(drop));
        }
        let is_replacing = state.replacement_of_disks(self.vm).is_some_and(|it| it.is_committing);
        if !state.unmirrored_disks_of(self.vm).is_empty() {
            Some(Action::Change(MirrorChange::SetDisks))
        } else if !local.guest && (is_replacing || !self.vm.spec.policies.is_replicated) {
            Some(Action::Change(MirrorChange::GoOffline))
        } else {
            None
        }
    }

    /// The actions that do not affect which copy is current.
    fn maintain(&self) -> Option<Action> {
        let View { state, observed, .. } = self.view;
        let status = observed.status;
        let needs_two =
            status.primary && (self.mirror.record.destination.is_some() || observed.peer_is_primary);
        if status.connected() && self.is_owner() && needs_two != observed.allows_two_primaries {
            return Some(Action::AllowTwoPrimaries(needs_two));
        }
        let rate = state.policy.replication.resync_rate_bytes_per_s;
        if observed.attachment.is_some() && !status.held && observed.resync_rate_bytes_per_s != rate {
            return Some(Action::SetRate(rate));
        }
        let ended =
            self.mirror.unsaved_blocks.get(&self.own.node).filter(|id| self.mirror.operation != Some(**id));
        let can_save = !status.primary && observed.attachment.is_some() && !observed.is_verifying;
        if let Some(verification) = ended.copied().filter(|_| can_save) {
            return Some(Action::SaveBlocks(verification));
        }
        let stored = observed.home.iter().flat_map(|home| &home.disks);
        let mut left = stored.filter(|(id, lineage)| {
            self.mirror.disk(*id).is_none()
                && observed.disks.iter().all(|it| it.id != *id)
                && !state.is_lost(holm_model::Epoch(*lineage))
        });
        left.next().map(|(id, _)| Action::ForgetDisk(*id))
    }

    fn step(&self, record: &Record, local: Local) -> Option<Step> {
        next_step(Some(record), &self.view.observation(local), Rules::ALL)
    }

    fn must_isolate(&self) -> bool {
        let View { state, observed, local, .. } = self.view;
        let is_migrating = self.vm.destination.is_some() || observed.peer_is_primary;
        let has_surplus = observed.disks.iter().any(|it| self.mirror.disk(it.id).is_none());
        // DRBD does not resize while it copies or compares. It also stays connected to a peer whose daemon is down, and
        // whose file therefore does not grow.
        let is_small =
            |disk: &MirroredDisk| self.view.attached(disk).is_some_and(|it| it.device_gib < disk.size_gib);
        let cannot_grow = !self.is_alone()
            && self.mirror.disks.iter().any(is_small)
            && (observed.is_verifying
                || self.peer.state == CopyState::Joining
                || !state.is_copy_available(self.mirror, self.peer));
        self.is_owner()
            && !is_migrating
            && (has_surplus || cannot_grow || state.must_isolate(self.vm, local.now))
    }

    /// Whether the other node has everything that this copy has, so that this one can begin again from nothing.
    fn is_dispensable(&self) -> bool {
        self.own.state == CopyState::Dropped
            && self.view.state.is_copy_available(self.mirror, self.peer)
            && self.mirror.snapshots.values().all(|holders| holders.contains(&self.peer.node))
    }

    fn has_layout(&self) -> bool {
        self.view.observed.disks.len() == self.mirror.disks.len()
            && self.mirror.disks.iter().all(|disk| self.view.attached(disk).is_some())
    }

    fn has_devices(&self) -> bool {
        let is_ready = |disk: &MirroredDisk| {
            !matches!(disk.stage, Stage::Seeding { .. })
                && self.view.attached(disk).is_some_and(|it| it.device_gib >= disk.size_gib)
        };
        self.view.observed.status.primary
            && !self.view.observed.is_partly_primary
            && self.mirror.disks.iter().all(is_ready)
            && self.view.state.unmirrored_disks_of(self.vm).is_empty()
    }

    fn is_owner(&self) -> bool {
        self.mirror.record.owner == Some(self.own.node) && self.view.local.leased
    }

    fn is_alone(&self) -> bool {
        self.peer.state == CopyState::Dropped
    }
}

#[cfg(test)]
#[path = "decide_tests.rs"]
mod tests;
