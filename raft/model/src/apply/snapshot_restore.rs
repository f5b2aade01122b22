//! Returning the disks of a VM to a snapshot. The job lists every volume that it does not restore.

use crate::apply::context::{Cx, check_expected, wrong_state};
use crate::command::RestoreSnapshot;
use crate::records::disk_snapshot::{RevertToSnapshot, SnapshotDisk};
use crate::records::operation::{Job, OperationResult};
use crate::records::vm::Vm;
use crate::rules::actions::VmAction;
use crate::values::codes;
use crate::values::id::SnapshotId;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn restore_snapshot(&mut self, c: &RestoreSnapshot) -> Result<Outcome, Reason> {
        self.revert(c, false)
    }

    /// With `is_root_only`, the volumes keep their data.
    pub(super) fn revert(&mut self, c: &RestoreSnapshot, is_root_only: bool) -> Result<Outcome, Reason> {
        let snapshot = self.ready_snapshot(c.snapshot)?;
        check_expected(c.expected, snapshot.revision)?;
        let mut vm = self.vm(snapshot.vm)?;
        self.check_action(VmAction::RestoreSnapshot, &vm)?;
        let present = self.state.snapshot_disks_of(&vm);
        let skipped_volumes = volumes_without(&snapshot.disks, &present);
        let newer_volumes = volumes_without(&present, &snapshot.disks);
        let is_excluded = |disk: &SnapshotDisk| {
            self.state.local_volumes_of(&vm).any(|(volume, it)| it.id == disk.id && volume.refuses_restore())
        };
        let (excluded, disks): (Vec<_>, Vec<_>) = present
            .into_iter()
            .filter(|disk| contains(&snapshot.disks, disk) && (disk.volume.is_none() || !is_root_only))
            .partition(is_excluded);
        let excluded_volumes = volumes_without(&excluded, &[]);
        if let Some(volume) = excluded_volumes.first().filter(|_| disks.is_empty()) {
            return Err(wrong_state(codes::snapshot_of_excluded_volumes(&snapshot.name, volume)));
        }
        if disks.is_empty() {
            return Err(wrong_state(codes::snapshot_disks_missing(
                &snapshot.name,
                &vm.name,
                &skipped_volumes,
            )));
        }
        if !skipped_volumes.is_empty() && !c.skip_missing_volumes {
            return Err(wrong_state(codes::snapshot_volumes_missing(
                &snapshot.name,
                &vm.name,
                &skipped_volumes,
            )));
        }
        let job = RevertToSnapshot {
            snapshot: snapshot.id,
            name: snapshot.name,
            disks,
            skipped_volumes,
            newer_volumes,
            shared_volumes: self.state.shared_volume_names(&vm),
            excluded_volumes,
        };
        let operation = self.begin_job(&mut vm, Job::Revert(job));
        self.put_vm(vm);
        Ok(Outcome::Operation(operation))
    }

    /// Records the end of a restore. The caller stores the VM.
    pub(super) fn end_revert_job(&mut self, vm: &mut Vm, id: SnapshotId, result: &OperationResult) {
        if *result != OperationResult::Succeeded {
            return;
        }
        let snapshot = self.state.snapshots[&id].clone();
        if snapshot.disks.iter().any(|disk| disk.volume.is_none()) {
            // The root disk may predate a rebuild or the restore of a backup. With another identity, cloud-init would run again.
            (vm.origin, vm.restored) = (self.origin_after_revert(vm, snapshot.origin), None);
            if let Some(image) =
                self.state.images.get(&snapshot.image).filter(|image| image.id != vm.spec.image)
            {
                (vm.spec.image, vm.spec.image_properties) = (image.id, image.properties.clone());
            }
        }
        self.event(Kind::Vm, vm.id, &vm.name, "snapshot-restored", snapshot.name);
    }
}

fn contains(disks: &[SnapshotDisk], disk: &SnapshotDisk) -> bool {
    disks.iter().any(|other| other.id == disk.id)
}

/// The names of the volumes among `disks` that are not among `others`.
fn volumes_without(disks: &[SnapshotDisk], others: &[SnapshotDisk]) -> Vec<String> {
    disks.iter().filter(|disk| !contains(others, disk)).filter_map(|disk| disk.volume.clone()).collect()
}
