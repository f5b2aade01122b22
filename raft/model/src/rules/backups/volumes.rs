//! Decides which volumes need backups of their own, and finds the backups with the data of a volume.

use super::newest;
use crate::records::backup::{Backup, Task, VolumeRestore};
use crate::records::operation::Operation;
use crate::records::vm::{Vm, VmStatus};
use crate::records::volume::Volume;
use crate::rules::disk_series::of_disk;
use crate::state::replicated::State;
use crate::values::id::{DiskId, NodeId, VmId, VolumeId};

/// The volume that an [item](crate::backup::Item) of a run stands for.
pub fn of_item(state: &State, item: VmId) -> Option<&Volume> {
    state.volumes.get(&VolumeId(item.0))
}

/// The VM whose backups and restores include the volume.
pub fn vm_with<'a>(state: &'a State, volume: &Volume) -> Option<&'a Vm> {
    // A VM without a node gets no backup, although a volume that was attached to it can have data.
    let has_disks = |vm: &Vm| vm.claim.is_some() || vm.mirror.is_some() || node_of(state, volume).is_none();
    let mut users = state.users_of_volume(volume.id);
    users.find(|vm| vm.spec.volumes.contains(&volume.id) && vm.status != VmStatus::Deleting && has_disks(vm))
}

pub fn is_detached(state: &State, volume: &Volume) -> bool {
    !volume.file.is_deleting && !volume.file.awaits_restore && vm_with(state, volume).is_none()
}

/// None for a volume that is shared, is lost, or was never attached.
pub fn node_of(state: &State, volume: &Volume) -> Option<NodeId> {
    state.disk_of_volume(volume.id)?.nodes.first().copied()
}

/// Whether a guest may have written to this local volume. It may have been lost since.
pub fn was_used(volume: &Volume) -> bool {
    (volume.file.confirmed_gib > 0 || volume.file.from_trash.is_some()) && !volume.file.lacks_data
}

/// Whether a backup of everything must save the volume on its own.
pub fn needs_backup(state: &State, volume: &Volume) -> bool {
    !volume.no_backup && was_used(volume) && is_detached(state, volume)
}

/// Whether a restore into the volume would overwrite nothing.
pub fn is_vacant(state: &State, volume: &Volume) -> bool {
    volume.is_local() && node_of(state, volume).is_none() && state.users_of_volume(volume.id).next().is_none()
}

/// The position of the volume among those in `backup`, which is one of its own or that of a VM.
pub fn position_in(state: &State, volume: &Volume, backup: &Backup) -> Option<usize> {
    let (id, content) = (DiskId::from(volume.id), &backup.content);
    let series = of_disk(state, id);
    if let Some(saved) = &content.volume {
        return (saved.id == volume.id || saved.series == series).then_some(0);
    }
    let is_own = |it: &DiskId| if *it == id { content.chunk_bytes.contains_key(&id) } else { *it == series };
    content.series.iter().skip(1).position(is_own)
}

/// The newest of `backups` that is intact, or else the newest damaged one.
pub fn best<'a>(state: &State, backups: &[&'a Backup]) -> Option<&'a Backup> {
    newest(state, backups.iter().copied().filter(|it| it.damage.is_none()))
        .or_else(|| newest(state, backups.iter().copied()))
}

/// The restore of a volume that `operation` is.
pub fn restore_in(operation: &Operation) -> Option<&VolumeRestore> {
    if let Task::RestoreVolume(restore) = &operation.backup_run()?.task { Some(restore) } else { None }
}
