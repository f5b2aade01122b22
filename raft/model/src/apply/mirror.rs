//! The commands of members, of the leader and of operators about the copies of a VM (FENCING.md, rules 26 to 39).

mod request;
mod settle;
mod space;

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{
    ChangeMirror, CopyChoice, KeepCopy, MirrorChange, MirrorReport, PlaceCopy, ReportMirror, VerifyCopies,
};
use crate::records::mirror::record::{Change, Command, CopyState};
use crate::records::mirror::rule::Rules;
use crate::records::mirror::{Mirror, MirrorWork, NO_NODE, Stage, Verification};
use crate::records::operation::{Job, OperationResult, Work};
use crate::records::vm::{StopMode, TaskState, Vacate, Vm, VmStatus, WantPower};
use crate::rules::names::qualified_name;
use crate::rules::replication::{check_new_member, check_verification, replacement_due, waiting_reason};
use crate::values::id::{DiskId, NodeId, VmId};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn change_mirror(&mut self, c: &ChangeMirror) -> Result<Outcome, Reason> {
        let (mut vm, mut mirror) = self.mirror_of_member(c.vm, c.node)?;
        let (own, peer) = mirror.record.pair(c.node).ok_or(Reason::StaleReport)?;
        let (is_owner, is_alone) = (mirror.record.owner == Some(c.node), peer.state == CopyState::Dropped);
        require(mirror.record.generation == c.generation && !mirror.record.in_doubt)?;
        match &c.change {
            MirrorChange::Planned(report @ Change::Report(node, _)) => {
                require(*node == own.node)?;
                advance(&mut mirror, *report)?;
            }
            MirrorChange::Planned(Change::EndClaim) => {
                require(is_owner && mirror.is_established && !mirror.record.eligible(own.node))?;
                self.leave_for_other_copy(&mut vm);
            }
            MirrorChange::Planned(change) => {
                require(is_owner && !mirror.is_offline)?;
                self.change_as_owner(&mut vm, &mut mirror, *change)?;
            }
            MirrorChange::Seeded { attachment, pristine } => {
                require(is_alone && mirror.is_seeding() && !mirror.is_offline)?;
                advance(&mut mirror, Change::Report(own.node, Some(*attachment)))?;
                for disk in &mut mirror.disks {
                    if let Stage::Seeding { is_forced } = disk.stage {
                        let is_pristine = !is_forced && pristine.contains(&disk.id);
                        disk.stage = if is_pristine { Stage::Pristine } else { Stage::InUse };
                    }
                }
                mirror.is_established = true;
                // The peer's attachment belongs to older files, with which it must not be admitted (36c).
                advance(&mut mirror, Change::Report(peer.node, None))?;
            }
            MirrorChange::SetDisks => {
                require(is_owner && is_alone && !mirror.is_offline)?;
                self.add_disks(&vm, &mut mirror);
                mirror.record.touch();
            }
            MirrorChange::GoOffline => {
                require(is_owner && is_alone && !mirror.is_offline && self.may_be_offline(&vm))?;
                let job = self.state.replacement_of_disks(&vm).and_then(|operation| operation.job());
                let only = matches!(job, Some(Job::Rebuild(_))).then_some(DiskId::from(vm.id));
                let is_leaving = !vm.spec.policies.is_replicated;
                // The release of the claim would delete the plain files.
                require(!is_leaving || vm.recovery.vacate.is_none())?;
                for disk in
                    mirror.disks.iter_mut().filter(|it| is_leaving || only.is_none_or(|id| id == it.id))
                {
                    (disk.lineage, disk.stage) = (self.revision, Stage::Seeding { is_forced: false });
                }
                mirror.is_offline = true;
                // A VM in BUILD that fails to start is moved to another node, without its disks.
                if is_leaving && mirror.is_established && vm.status == VmStatus::Build {
                    vm.status = VmStatus::Shutoff;
                    vm.task_state = (vm.power.want == WantPower::On).then_some(TaskState::PoweringOn);
                }
                // The files may be in the VM's directory from now on.
                mirror.is_established &= !is_leaving;
                mirror.record.touch();
            }
            MirrorChange::Dissolve => {
                require(is_owner && mirror.is_offline && !mirror.is_established)?;
                require(!vm.spec.policies.is_replicated)?;
                self.end_mirror(&mut vm);
                self.event(Kind::Vm, vm.id, &vm.name, "copy-removed", "");
                self.put_vm(vm);
                return Ok(Outcome::Vm(c.vm));
            }
        }
        Ok(self.put_mirror(vm, mirror))
    }

    fn change_as_owner(&mut self, vm: &mut Vm, mirror: &mut Mirror, change: Change) -> Result<(), Reason> {
        let before = mirror.record;
        match change {
            Change::Drop(node) => {
                advance(mirror, change)?;
                mirror.needs_repair = false;
                if before.pair(node).is_some_and(|(member, _)| member.state != CopyState::Joining) {
                    let message = codes::copy_dropped(&self.name_of_node(node));
                    self.event(Kind::Vm, vm.id, &vm.name, "copy-dropped", message);
                }
                if before.destination.is_some() {
                    let reason = codes::migration_lost_copy(&self.name_of_node(node));
                    self.end_operation(vm, OperationResult::MigrationFailed { reason });
                }
            }
            Change::Admit(node, _) => {
                require(
                    node != NO_NODE && !mirror.is_seeding() && !mirror.unsaved_blocks.contains_key(&node),
                )?;
                advance(mirror, change)?;
                // The resynchronisation clears the marks of both.
                mirror.unsaved_blocks.clear();
                mirror.disks.iter_mut().for_each(|disk| disk.stage = Stage::InUse);
            }
            Change::Confirm => {
                require(mirror.dropped().is_none())?;
                advance(mirror, change)?;
                self.event(Kind::Vm, vm.id, &vm.name, "copies-current", "");
            }
            Change::RecordStop | Change::RecordStart => advance(mirror, change)?,
            _ => return Err(Reason::StaleReport),
        }
        Ok(())
    }

    /// Has the VM's node release its claim, because its copy cannot run the VM.
    fn leave_for_other_copy(&mut self, vm: &mut Vm) {
        if vm.recovery.vacate.is_some() || vm.status == VmStatus::Deleting {
            return;
        }
        let reason = codes::own_copy_not_current();
        self.event(Kind::Vm, vm.id, &vm.name, "leaving", reason.clone());
        vm.recovery.vacate = Some(Vacate { since: self.at, reason, stop: StopMode::Force, to: None });
        (vm.recovery.next_restart_at, vm.task_state) = (None, Some(TaskState::Moving));
    }

    pub(super) fn report_mirror(&mut self, c: &ReportMirror) -> Result<Outcome, Reason> {
        let (vm, mut mirror) = self.mirror_of_member(c.vm, c.node)?;
        match &c.report {
            MirrorReport::Problem(None) => drop(mirror.problems.remove(&c.node)),
            MirrorReport::Problem(Some(problem)) => {
                let problem = limits::clip(problem);
                if mirror.problems.insert(c.node, problem.clone()).as_ref() != Some(&problem) {
                    let message = codes::copy_unusable(&self.name_of_node(c.node), &problem);
                    self.event(Kind::Vm, vm.id, &vm.name, "copy-failed", message);
                }
            }
            MirrorReport::Obstacle(None) => drop(mirror.obstacles.remove(&c.node)),
            MirrorReport::Obstacle(Some(obstacle)) => {
                drop(mirror.obstacles.insert(c.node, limits::clip(obstacle)))
            }
            MirrorReport::HasSnapshot(id) => {
                mirror.snapshots.get_mut(id).ok_or(Reason::StaleReport)?.insert(c.node);
            }
            MirrorReport::LacksSnapshot(id) => {
                mirror.snapshots.get_mut(id).ok_or(Reason::StaleReport)?.remove(&c.node);
            }
            &MirrorReport::SavedBlocks(verification) => {
                require(
                    mirror.unsaved_blocks.remove(&c.node) == Some(verification)
                        && mirror.operation != Some(verification),
                )?;
            }
            &MirrorReport::Verified { operation, differing_bytes } => {
                require(mirror.operation == Some(operation) && mirror.record.owner == Some(c.node))?;
                require(self.state.operations[&operation].work == Work::Mirror(MirrorWork::Verify))?;
                mirror.verification = Some(Verification { at: self.at, differing_bytes });
                mirror.needs_repair = differing_bytes > 0;
                mirror.unsaved_blocks.retain(|_, _| differing_bytes > 0);
                if mirror.needs_repair {
                    self.event(
                        Kind::Vm,
                        vm.id,
                        &vm.name,
                        "copies-differ",
                        codes::copies_differ(&differing_bytes),
                    );
                }
                self.end_mirror_operation(&mut mirror, OperationResult::Succeeded);
            }
        }
        Ok(self.put_mirror(vm, mirror))
    }

    pub(super) fn place_copy(&mut self, c: &PlaceCopy) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let vm = self.vm(c.vm)?;
        require(replacement_due(self.state, &vm).is_some_and(|(member, _)| member.node == c.replaces))?;
        let mut mirror = vm.mirror.as_deref().cloned().ok_or(Reason::StaleReport)?;
        match &c.choice {
            CopyChoice::Refused(reason) => mirror.refusal = Some(reason.clip()),
            CopyChoice::Node(id) => {
                let node = self.state.nodes.get(id).ok_or_else(|| not_found(Kind::Node, id))?;
                check_new_member(self.state, &vm, node)
                    .map_err(|message| Reason::Infeasible { by: "Replication".to_owned(), message })?;
                advance(&mut mirror, Change::Replace { old: c.replaces, new: *id })?;
                mirror.refusal = None;
                self.event(
                    Kind::Vm,
                    vm.id,
                    &vm.name,
                    "copy-placed",
                    codes::copy_placed(&self.name_of_node(*id)),
                );
                self.outdate_admissions();
            }
        }
        Ok(self.put_mirror(vm, mirror))
    }

    pub(super) fn verify_copies(&mut self, c: &VerifyCopies) -> Result<Outcome, Reason> {
        let vm = self.vm(c.vm)?;
        check_verification(self.state, &vm).map_err(wrong_state)?;
        let mut mirror = vm.mirror.as_deref().cloned().ok_or(Reason::StaleReport)?;
        let operation = self.begin_mirror_operation(&vm, &mut mirror, MirrorWork::Verify);
        // An interrupted verification also leaves marks, so this cannot wait for the result.
        if self.supports(Feature::SavedBlocks) {
            mirror.unsaved_blocks = mirror.members().map(|it| (it.node, operation)).collect();
        }
        self.put_mirror(vm, mirror);
        Ok(Outcome::Operation(operation))
    }

    pub(super) fn keep_copy(&mut self, c: &KeepCopy) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        let mut mirror = self.check_keep(&vm, c)?;
        let other = mirror.other_than(c.node).map_or(NO_NODE, |other| other.node);
        advance(&mut mirror, Change::Force { keep: c.node, other })?;
        for disk in &mut mirror.disks {
            // The first node of a new VM has no files to lose.
            let is_forced =
                mirror.is_established || vm.claim.as_ref().is_none_or(|claim| claim.node != c.node);
            (disk.lineage, disk.stage) = (self.revision, Stage::Seeding { is_forced });
        }
        (mirror.is_offline, mirror.needs_repair) = (false, false);
        mirror.problems.remove(&c.node);
        let leaves = vm.claim.as_ref().is_some_and(|claim| claim.node != c.node);
        mirror.is_established |= leaves;
        vm.mirror = Some(Box::new(mirror));
        let message = codes::copy_kept(&self.name_of_node(c.node));
        self.event(Kind::Vm, vm.id, &vm.name, "copy-kept", message.clone());
        if leaves && self.is_lost(&vm) {
            self.take_from_fenced(&mut vm);
            self.wait_for_another(&mut vm, &message);
        } else if leaves {
            self.leave_for_other_copy(&mut vm);
        }
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    fn check_keep(&self, vm: &Vm, c: &KeepCopy) -> Result<Mirror, Reason> {
        let name = qualified_name(&vm.project, &vm.name);
        let mirror = vm.mirror.as_deref().ok_or_else(|| wrong_state(codes::vm_not_replicated(&name)))?;
        let node = self.state.nodes.get(&c.node).ok_or_else(|| not_found(Kind::Node, c.node))?;
        if vm.status == VmStatus::Deleting {
            return Err(wrong_state(codes::vm_being_deleted(&name)));
        }
        // Lost entries may have given a copy to any node. A choice can be corrected until its node has attached the copy.
        let is_open = mirror.record.in_doubt
            || mirror.disks.iter().any(|disk| disk.stage == Stage::Seeding { is_forced: true });
        if !is_open && waiting_reason(self.state, vm).is_none() {
            return Err(wrong_state(codes::keep_not_needed(&name)));
        }
        // A node that was never admitted has only the image.
        let is_pristine = mirror.disks.iter().all(|disk| disk.stage == Stage::Pristine);
        let holders = || mirror.members().filter(|it| !is_pristine || it.state != CopyState::Dropped);
        if node.witness || !is_open && holders().all(|member| member.node != c.node) {
            let nodes: Vec<Message> = holders().map(|it| self.name_of_node(it.node).into()).collect();
            return Err(invalid("node", codes::keep_without_copy(&node.name, &name, &nodes)));
        }
        if !c.accept_data_loss {
            return Err(invalid("accept_data_loss", codes::keep_needs_consent(&node.name, &name)));
        }
        Ok(mirror.clone())
    }

    /// Marks every mirror as in doubt, after a recovery that lost entries (rule 35).
    pub(super) fn doubt_mirrors(&mut self) {
        for mut vm in self.state.mirrors().map(|(vm, _)| vm.clone()).collect::<Vec<_>>() {
            if let Some(mirror) = &mut vm.mirror {
                mirror.record.touch();
                mirror.record = mirror.record.recovered(mirror.record.generation, Rules::ALL);
            }
            self.put_vm(vm);
        }
    }

    fn mirror_of_member(&self, vm: VmId, node: NodeId) -> Result<(Vm, Mirror), Reason> {
        let vm = self.vm(vm)?;
        let mirror =
            vm.mirror.as_deref().filter(|it| it.has_member(node) && self.state.nodes.contains_key(&node));
        let mirror = mirror.cloned().ok_or(Reason::StaleReport)?;
        Ok((vm, mirror))
    }

    fn put_mirror(&mut self, mut vm: Vm, mirror: Mirror) -> Outcome {
        let id = vm.id;
        vm.mirror = Some(Box::new(mirror));
        self.put_vm(vm);
        Outcome::Vm(id)
    }
}

fn advance(mirror: &mut Mirror, change: Change) -> Result<(), Reason> {
    let command = Command { generation: mirror.record.generation, change };
    mirror.record = mirror.record.apply(command, Rules::ALL).map_err(|_| Reason::StaleReport)?;
    Ok(())
}

fn require(condition: bool) -> Result<(), Reason> {
    condition.then_some(()).ok_or(Reason::StaleReport)
}
