//! Taking and deleting snapshots. A snapshot is charged from its first command until its files are gone or its VM's claim ends.

use crate::apply::context::{Cx, check_expected, invalid, not_found, some_names, wrong_state};
use crate::command::{CreateSnapshot, DeleteSnapshot, SnapshotCaptured, SnapshotRemoved};
use crate::records::disk_snapshot::{
    MAX_PAUSE_S, SNAPSHOTS_MAX, Snapshot, SnapshotState, TakeSnapshot, space_gib,
};
use crate::records::image::ImageKind;
use crate::records::operation::{Job, OperationResult};
use crate::records::vm::Vm;
use crate::rules::actions::VmAction;
use crate::values::id::{NodeId, SnapshotId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn create_snapshot(&mut self, c: &CreateSnapshot) -> Result<Outcome, Reason> {
        let vm = self.vm(c.vm)?;
        let node = self.check_new_snapshot(&vm, c)?;
        self.check_snapshot_space(&vm.project, node, space_gib(c.data_bytes))?;
        self.check_copies_fit(&vm, &[node], space_gib(c.data_bytes))?;
        Ok(self.begin_snapshot(vm, node, c, false))
    }

    /// Makes every check of a new snapshot except that of its space, and returns its node.
    pub(super) fn check_new_snapshot(&self, vm: &Vm, c: &CreateSnapshot) -> Result<NodeId, Reason> {
        check_range("max_pause_s", c.max_pause_s, &MAX_PAUSE_S)?;
        if let Some(name) = &c.name {
            limits::name("name", name)?;
            if self.is_snapshot_name_taken(vm, name) {
                return Err(Reason::NameTaken { kind: Kind::Snapshot, name: name.clone() });
            }
        }
        if self.state.snapshots.contains_key(&c.id) {
            return Err(invalid("id", codes::id_taken()));
        }
        self.check_action(VmAction::Snapshot, vm)?;
        self.check_has_raw_disks(vm)?;
        if vm.snapshots.ids.len() >= SNAPSHOTS_MAX {
            return Err(Reason::Limit { message: codes::too_many_snapshots(&vm.name, &SNAPSHOTS_MAX) });
        }
        let claim = vm.claim.as_ref().ok_or_else(|| wrong_state(codes::vm_not_placed(&vm.name)))?;
        Ok(claim.node)
    }

    pub(super) fn check_has_raw_disks(&self, vm: &Vm) -> Result<(), Reason> {
        if self.state.local_disks_of(vm).is_empty() {
            return Err(wrong_state(codes::snapshot_without_disks(&vm.name)));
        }
        let image = self.state.images.get(&vm.spec.image);
        if image.is_some_and(|image| image.kind == ImageKind::Qcow2Disk && image.disk.is_none()) {
            return Err(wrong_state(codes::snapshot_of_qcow2(&vm.name)));
        }
        Ok(())
    }

    pub(super) fn check_snapshot_space(&self, project: &str, node: NodeId, gib: u64) -> Result<(), Reason> {
        self.check_disk_quota(project, gib)?;
        self.check_node_space(node, gib)
    }

    pub(super) fn is_snapshot_name_taken(&self, vm: &Vm, name: &str) -> bool {
        self.state.find_snapshot(vm, name).is_some_and(|found| found.state != SnapshotState::Deleting)
    }

    /// Records a checked snapshot, begins its job and stores the VM.
    pub(super) fn begin_snapshot(
        &mut self,
        mut vm: Vm,
        node: NodeId,
        c: &CreateSnapshot,
        is_scheduled: bool,
    ) -> Outcome {
        let prefix = if is_scheduled { "auto" } else { "snap" };
        let name = c.name.clone().unwrap_or_else(|| self.next_snapshot_name(&mut vm, prefix));
        let volumes = vm
            .used_volumes()
            .filter_map(|id| self.state.volumes.get(&id))
            .filter(|_| self.supports(Feature::KeptSerials));
        let kept_serials = volumes.filter_map(|volume| Some((volume.id.into(), volume.kept_serial.clone()?)));
        let snapshot = Snapshot {
            id: c.id,
            project: vm.project.clone(),
            vm: vm.id,
            name: name.clone(),
            node,
            state: SnapshotState::Creating,
            disks: self.state.snapshot_disks_of(&vm),
            kept_serials: kept_serials.collect(),
            shared_volumes: self.state.shared_volume_names(&vm),
            image: vm.spec.image,
            origin: vm.origin.clone(),
            data_bytes: c.data_bytes,
            paused_ms: 0,
            is_scheduled,
            created_at: self.at,
            revision: self.revision,
        };
        self.charge_snapshot(&snapshot);
        self.state.snapshots.insert(c.id, snapshot);
        vm.snapshots.ids.push(c.id);
        let job = TakeSnapshot { snapshot: c.id, name, max_pause_s: c.max_pause_s };
        let operation = self.begin_job(&mut vm, Job::Snapshot(job));
        self.put_vm(vm);
        Outcome::Operation(operation)
    }

    fn next_snapshot_name(&self, vm: &mut Vm, prefix: &str) -> String {
        loop {
            vm.snapshots.last_number += 1;
            let name = format!("{prefix}-{}", vm.snapshots.last_number);
            if !self.is_snapshot_name_taken(vm, &name) {
                return name;
            }
        }
    }

    pub(super) fn snapshot_captured(&mut self, c: &SnapshotCaptured) -> Result<Outcome, Reason> {
        let operation = self.running_operation(c.operation, None)?;
        let Some(Job::Snapshot(job)) = operation.job().filter(|_| operation.node == Some(c.node)) else {
            return Err(Reason::StaleReport);
        };
        let before = self.snapshot(job.snapshot)?;
        let now = Snapshot {
            data_bytes: c.data_bytes,
            paused_ms: c.paused_ms,
            revision: self.revision,
            ..before.clone()
        };
        if now.space_gib() > before.space_gib() {
            self.check_snapshot_space(&now.project, now.node, now.space_gib() - before.space_gib())?;
        }
        self.release_snapshot(&before);
        self.charge_snapshot(&now);
        self.record_pause(now.vm, c.paused_ms);
        self.state.snapshots.insert(now.id, now);
        Ok(Outcome::Operation(c.operation))
    }

    /// Records the end of the job that takes a snapshot. The caller stores the VM.
    pub(super) fn end_snapshot_job(&mut self, vm: &mut Vm, id: SnapshotId, result: &OperationResult) {
        let Snapshot { name, is_scheduled, .. } = self.state.snapshots[&id].clone();
        match result {
            OperationResult::Succeeded => {
                self.set_snapshot_state(id, SnapshotState::Ready);
                self.event(Kind::Vm, vm.id, &vm.name, "snapshot-created", name);
            }
            // The node has already removed the files.
            OperationResult::Failed { .. } => self.forget_snapshot(vm, id),
            _ => self.set_snapshot_state(id, SnapshotState::Deleting),
        }
        if is_scheduled {
            self.end_scheduled_snapshot(vm, result);
        }
    }

    pub(super) fn delete_snapshot(&mut self, c: &DeleteSnapshot) -> Result<Outcome, Reason> {
        let snapshot = self.snapshot(c.snapshot)?;
        check_expected(c.expected, snapshot.revision)?;
        let vm = self.vm(snapshot.vm)?;
        if let Some(operation) = vm.operation.filter(|_| snapshot.state == SnapshotState::Creating) {
            return Err(wrong_state(codes::snapshot_being_taken(&snapshot.name, &operation)));
        }
        self.check_not_migrating(&vm)?;
        if let Some(reader) = self.state.reader_of(snapshot.id) {
            return Err(wrong_state(codes::snapshot_being_read(&snapshot.name, &reader.id)));
        }
        if snapshot.state == SnapshotState::Ready {
            self.retire_snapshot(&vm, snapshot.id);
        }
        Ok(Outcome::Snapshot(c.snapshot))
    }

    /// Requests the removal of a ready snapshot's files.
    pub(super) fn retire_snapshot(&mut self, vm: &Vm, id: SnapshotId) {
        self.set_snapshot_state(id, SnapshotState::Deleting);
        let name = self.state.snapshots[&id].name.clone();
        self.event(Kind::Vm, vm.id, &vm.name, "snapshot-deleted", name);
    }

    pub(super) fn snapshot_removed(&mut self, c: &SnapshotRemoved) -> Result<Outcome, Reason> {
        // A node may repeat its report.
        let Ok(snapshot) = self.snapshot(c.snapshot) else { return Ok(Outcome::Nothing) };
        if snapshot.node != c.node || snapshot.state != SnapshotState::Deleting {
            return Err(Reason::StaleReport);
        }
        let mut vm = self.vm(snapshot.vm)?;
        self.forget_snapshot(&mut vm, c.snapshot);
        self.put_vm(vm);
        Ok(Outcome::Nothing)
    }

    /// Removes the snapshots of a VM whose claim has ended, because their files are in its directory. The caller stores the VM.
    pub(super) fn end_snapshots(&mut self, vm: &mut Vm) {
        let ready = self.state.snapshots_of(vm).filter(|snapshot| snapshot.state == SnapshotState::Ready);
        let names = some_names(ready.map(|snapshot| snapshot.name.as_str()));
        if !names.is_empty() {
            self.event(Kind::Vm, vm.id, &vm.name, "snapshots-deleted", codes::snapshots_ended(&names));
        }
        for id in vm.snapshots.ids.clone() {
            self.forget_snapshot(vm, id);
        }
    }

    pub(super) fn snapshot(&self, id: SnapshotId) -> Result<Snapshot, Reason> {
        self.state.snapshots.get(&id).cloned().ok_or_else(|| not_found(Kind::Snapshot, id))
    }

    /// The snapshot `id`, if a job can read its files.
    pub(super) fn ready_snapshot(&self, id: SnapshotId) -> Result<Snapshot, Reason> {
        let snapshot = self.snapshot(id)?;
        if snapshot.state != SnapshotState::Ready {
            return Err(wrong_state(codes::snapshot_not_ready(&snapshot.name, &snapshot.state.as_str())));
        }
        let holders =
            self.state.vms[&snapshot.vm].mirror.as_ref().and_then(|mirror| mirror.snapshots.get(&id));
        if holders.is_some_and(|holders| !holders.contains(&snapshot.node)) {
            return Err(wrong_state(codes::snapshot_not_on_node(
                &self.name_of_node(snapshot.node),
                &snapshot.name,
            )));
        }
        Ok(snapshot)
    }

    fn set_snapshot_state(&mut self, id: SnapshotId, state: SnapshotState) {
        let snapshot = self.state.snapshots.get_mut(&id).expect("a VM's snapshots have records");
        (snapshot.state, snapshot.revision) = (state, self.revision);
    }

    pub(super) fn forget_snapshot(&mut self, vm: &mut Vm, id: SnapshotId) {
        let snapshot = self.state.snapshots.remove(&id).expect("a VM's snapshots have records");
        vm.snapshots.ids.retain(|other| *other != id);
        self.release_snapshot(&snapshot);
    }

    pub(super) fn charge_snapshot(&mut self, snapshot: &Snapshot) {
        self.charge_node(snapshot.node, snapshot.space_gib());
        self.charge_project(&snapshot.project, snapshot.space_gib());
    }

    fn release_snapshot(&mut self, snapshot: &Snapshot) {
        self.release_node(snapshot.node, snapshot.space_gib());
        self.release_project(&snapshot.project, snapshot.space_gib());
    }
}

pub(super) fn check_range(
    field: &str,
    value: u32,
    range: &std::ops::RangeInclusive<u32>,
) -> Result<(), Reason> {
    if range.contains(&value) {
        return Ok(());
    }
    Err(invalid(field, codes::out_of_range(&value, range.start(), range.end())))
}
