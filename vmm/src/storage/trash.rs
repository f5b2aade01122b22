//! Reads this node's trash, and takes files out of it. [`disposal`] puts them there, and deletes them.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use holm_model::command::TrashContent;
use holm_model::trash::TrashItem;
use holm_model::vm::Vm;
use holm_model::{DiskId, Disposal, NodeId, SnapshotId, State, TrashId, VmId};

use super::captured::Origin;
use super::inventory::found_in;
use super::{Captured, CapturedDisk, Error, Staged, Storage, files};
use crate::disk_floor::{self, Writer};
use crate::disposal::{self, Need, SNAPSHOTS, file_name, item_dir, trash_dir};
use crate::hypervisor::DiskFormat;

impl Storage {
    pub fn trash_dir(&self) -> std::path::PathBuf {
        trash_dir(&self.root)
    }

    /// The items that have a directory here.
    pub fn trash(&self) -> Result<Vec<TrashId>, Error> {
        Ok(files::list_ids(&trash_dir(&self.root), "")?)
    }

    /// The files of an item. None if it has none.
    pub fn trash_content(&self, id: TrashId) -> Result<Option<TrashContent>, Error> {
        let dir = item_dir(&self.root, id);
        let (disks, snapshots) = (found_in(&dir)?, files::list_ids(&dir.join(SNAPSHOTS), "")?);
        Ok((!disks.is_empty() || !snapshots.is_empty()).then_some(TrashContent { id, disks, snapshots }))
    }

    /// Lets the stored items of `node` give way, and deletes some now if running guests or the log need the space.
    pub fn offer_trash(&self, state: &State, node: NodeId) {
        let need = |item| if state.is_spare(item) { Need::Request } else { Need::Emergency };
        disposal::offer(&self.root, state.trash_on(node).map(|item| (need(item), item)));
        if let Some(writer) = state.trash_on(node).next().and_then(|_| self.writer(state, node)) {
            disk_floor::keep_writable(&self.root, writer);
        }
        // The empty mount point of an absent file system has no mark, and must get no files.
        if matches!(self.identity(), Ok(Some(_))) {
            let _ = disposal::keep_ballast(&self.root);
        }
    }

    fn writer(&self, state: &State, node: NodeId) -> Option<Writer> {
        // A guest also writes to its second copy.
        let is_here = |vm: &Vm| {
            vm.claim.as_ref().is_some_and(|claim| claim.node == node)
                || vm.mirror.as_ref().is_some_and(|mirror| mirror.has_member(node))
        };
        if state.vms.values().any(|vm| vm.should_run() && is_here(vm)) {
            return Some(Writer::Guests);
        }
        let data_dir = self.root.parent()?;
        disposal::shares_file_system(&self.root, data_dir).then_some(Writer::Log)
    }

    /// Lets no item give way.
    pub fn withdraw_trash(&self) {
        disposal::offer(&self.root, std::iter::empty());
    }

    /// Deletes the directory of an item that is being deleted, or that has no files.
    pub fn delete_trash(&self, item: &TrashItem) -> Result<(), Error> {
        let disposal =
            if self.trash_content(item.id)?.is_some() { item.disposal() } else { Disposal::NOTHING };
        Ok(disposal::delete_item(&self.root, item.id, &disposal)?)
    }

    /// Moves the disks of a snapshot that has no record into the item of `disposal`.
    pub fn trash_snapshot(&self, vm: VmId, snapshot: SnapshotId, disposal: &Disposal) -> Result<(), Error> {
        let dir = self.dir(vm).snapshots().join(snapshot.to_string());
        for disk in found_in(&dir)? {
            disposal::dispose_of_disk(&self.root, &dir.join(file_name(disk.id)), disk.id, disposal)?;
        }
        Ok(disposal::remove_if_empty(&dir)?)
    }

    /// Opens the disks of an item, so that [`stage`](Self::stage) can copy them.
    pub fn open_trash(&self, item: TrashId, disks: &[DiskId]) -> Result<Captured, Error> {
        let open = |id: &DiskId| {
            let file = Some(self.trashed_file(item, *id)?);
            Ok(CapturedDisk { id: *id, file, format: DiskFormat::Raw, origin: Origin::Immutable })
        };
        Ok(Captured {
            disks: disks.iter().map(open).collect::<Result<_, Error>>()?,
            paused: Duration::ZERO,
            freeze: None,
            range_failure: None,
        })
    }

    /// Whether a VM may have the file of one of these disks of an item too, because a restore was interrupted.
    pub fn is_trash_shared(&self, item: TrashId, disks: &[DiskId]) -> Result<bool, Error> {
        disks.iter().try_fold(false, |is_shared, disk| {
            Ok(is_shared || self.trashed_file(item, *disk)?.metadata()?.nlink() > 1)
        })
    }

    /// Stages the files of an item themselves, as pairs of the former and the new disk. Nothing is copied, so delete the item
    /// before a guest writes to them.
    pub fn stage_trash(&self, item: TrashId, disks: &[(DiskId, DiskId)]) -> Result<Staged, Error> {
        let mut staged = Staged::default();
        for (from, to) in disks {
            let file = self.trashed_file(item, *from)?;
            make_writable(&file)?;
            staged.add(*to, file);
        }
        Ok(staged)
    }

    /// Gives `vm` a snapshot that an item has, unless the VM has its files already.
    pub fn take_snapshot_from_trash(
        &self,
        item: TrashId,
        vm: VmId,
        snapshot: SnapshotId,
    ) -> Result<(), Error> {
        self.link_snapshot(
            vm,
            snapshot,
            &item_dir(&self.root, item).join(SNAPSHOTS).join(snapshot.to_string()),
        )
    }

    /// Makes a disk of an item the file of `volume`, unless an earlier call has done that.
    pub fn take_volume_from_trash(&self, item: TrashId, disk: DiskId, volume: DiskId) -> Result<(), Error> {
        let (from, to) = (item_dir(&self.root, item).join(file_name(disk)), self.volume_path(volume));
        self.create_volumes_dir()?;
        disposal::move_to(&from, &to)?;
        Ok(make_writable(&files::open_existing(&to)?.ok_or(Error::MissingDisk(disk))?)?)
    }

    fn trashed_file(&self, item: TrashId, disk: DiskId) -> Result<File, Error> {
        files::open_existing(&item_dir(&self.root, item).join(file_name(disk)))?
            .ok_or(Error::MissingDisk(disk))
    }
}

/// The file may have belonged to a snapshot, which is read-only, or to a copy, whose writes are synchronous.
fn make_writable(file: &File) -> std::io::Result<()> {
    // Not every file system has the flag.
    let _ = files::set_synchronous(file, false);
    file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(0o600))
}
