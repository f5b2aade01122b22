//! The reports of nodes about their files, and the record that a disk exists.

use crate::apply::context::{Cx, not_found, wrong_state};
use crate::command::{AcceptStorage, ReportFiles};
use crate::records::node_files::NodeFiles;
use crate::records::vm::{Fault, Vm, VmStatus, WantPower};
use crate::records::volume::FileProblem;
use crate::rules::disk_faults::{has_run_with_root_disk, lacks_storage, may_create_root_disk, root_missing};
use crate::values::codes;
use crate::values::id::{DiskId, VmId, VolumeId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn report_files(&mut self, c: &ReportFiles) -> Result<Outcome, Reason> {
        let node = self.state.nodes.get(&c.node).ok_or_else(|| not_found(Kind::Node, c.node))?;
        if node.report.as_ref().is_none_or(|report| report.boot_id != c.boot_id) {
            return Err(Reason::StaleReport);
        }
        let mut files = c.files.clone();
        files.clip();
        match files == NodeFiles::default() {
            true => drop(self.state.files.remove(&c.node)),
            false => drop(self.state.files.insert(c.node, files)),
        }
        c.present.iter().for_each(|vm| self.report_root_disk(c, *vm, true));
        c.missing.iter().for_each(|vm| self.report_root_disk(c, *vm, false));
        Ok(Outcome::Nothing)
    }

    /// A VM that has changed since the node looked may have another disk by now. The node then reports again.
    fn report_root_disk(&mut self, c: &ReportFiles, id: VmId, is_present: bool) {
        let is_current = |vm: &&Vm| {
            vm.revision <= c.seen
                && vm.claim.as_ref().is_some_and(|claim| claim.node == c.node)
                && vm.spec.size.disk_gib > 0
                && vm.status != VmStatus::Deleting
        };
        let Some(mut vm) = self.state.vms.get(&id).filter(is_current).cloned() else { return };
        let was_missing = vm.root.is_missing;
        if is_present {
            vm.root.confirm();
        } else {
            vm.root.is_missing = vm.root.exists;
        }
        if was_missing != vm.root.is_missing && may_create_root_disk(self.state, &vm) {
            self.begin_series(id.into(), false);
        }
        match (was_missing, vm.root.is_missing) {
            (false, true) => {
                self.event(Kind::Vm, id, &vm.name, "disk-missing", root_missing(self.state, &vm))
            }
            (true, false) if may_create_root_disk(self.state, &vm) && vm.power.want == WantPower::On => {
                self.event(Kind::Vm, id, &vm.name, "disk-recreated", codes::root_disk_recreated());
            }
            (true, false) => self.event(Kind::Vm, id, &vm.name, "disk-found", ""),
            _ => {}
        }
        self.put_vm(vm);
    }

    /// Shows a missing root disk as the VM's fault for as long as it is missing.
    pub(super) fn settle_disk_fault(&self, vm: &mut Vm) {
        let is_about_disk =
            |fault: &Fault| fault.message.as_coded().is_some_and(|coded| coded.code() == "root_disk_missing");
        if vm.root.is_missing {
            let at = vm.fault.as_ref().filter(|fault| is_about_disk(fault)).map_or(self.at, |fault| fault.at);
            let node = vm.claim.as_ref().map(|claim| claim.node);
            vm.fault = Some(Fault { message: root_missing(self.state, vm), node, at });
        } else if vm.fault.take_if(|fault| is_about_disk(fault)).is_some() {
            vm.recovery.retry_at = vm.recovery.retry_at.map(|_| self.at);
        }
    }

    /// Records that the node of `vm` has just written these disks. The caller stores the VM.
    pub(super) fn confirm_disks(&mut self, vm: &mut Vm, disks: impl IntoIterator<Item = DiskId>) {
        if !self.supports(Feature::Trash) {
            return;
        }
        for id in disks {
            if id == vm.id.into() && vm.spec.size.disk_gib > 0 {
                vm.root.confirm();
            }
            if let Some(volume) = self.state.volumes.get_mut(&VolumeId(id.0)) {
                volume.file.confirmed_gib = volume.file.confirmed_gib.max(1);
                volume.file.problem.take_if(|problem| *problem == FileProblem::Missing);
            }
        }
    }

    /// Gives the VMs of an upgraded cluster the record of their root disks, and running deletions their items.
    pub(super) fn record_existing_files(&mut self) {
        for mut vm in self.state.vms.values().cloned().collect::<Vec<_>>() {
            vm.root.exists = has_run_with_root_disk(&vm);
            if vm.status == VmStatus::Deleting {
                self.trash_deleted_vm(&vm);
            }
            self.state.vms.insert(vm.id, vm);
        }
        let deleting = self.state.volumes.values().filter(|volume| volume.file.is_deleting);
        for id in deleting.map(|volume| volume.id).collect::<Vec<_>>() {
            for node in self.state.disk_of_volume(id).map(|disk| disk.nodes.clone()).unwrap_or_default() {
                self.trash_volume(id, node, true);
            }
        }
    }

    pub(super) fn accept_storage(&mut self, c: &AcceptStorage) -> Result<Outcome, Reason> {
        let mut node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        if !node.up {
            return Err(wrong_state(codes::storage_of_node_down(&node.name)));
        }
        (node.storage_accepted, node.revision) = (Some(self.revision), self.revision);
        if lacks_storage(&node) {
            self.event(Kind::Node, c.node, &node.name, "storage-accepted", "");
        }
        self.state.nodes.insert(c.node, node);
        Ok(Outcome::Node(c.node))
    }
}
