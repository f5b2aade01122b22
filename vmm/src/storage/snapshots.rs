//! Stores, opens and deletes snapshots. A snapshot's directory gets its name last and loses it first, so a snapshot is
//! complete or absent. An empty file in it stands for a disk that had not been created yet.

use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use holm_model::{DiskId, Disposal, SnapshotId, VmId};
use parking_lot::Mutex;

use super::captured::Origin;
use super::{Captured, CapturedDisk, Error, Placement, Progress, Storage, files, is_root, replace};
use crate::disposal::{self, UNFINISHED, file_name, remove_scratch};
use crate::hypervisor::DiskFormat;
use crate::vm_dir::VmDir;
use crate::{disk_floor, durable};

/// Held while directories of snapshots are changed or opened. A cancelled job can still be at work when its files are deleted.
static NAMING: Mutex<()> = Mutex::new(());

impl Storage {
    /// Stores `captured` durably as a snapshot of the VM. If the snapshot exists, it stays as it is.
    ///
    /// Without reflinks, the disks of a stopped VM are copied here.
    pub fn keep_snapshot(
        &self,
        placement: Placement,
        snapshot: SnapshotId,
        captured: Captured,
        progress: &Progress,
    ) -> Result<(), Error> {
        let dir = self.dir(placement.vm);
        let path = snapshot_dir(&dir, snapshot);
        if path.try_exists()? {
            return Ok(durable::sync_parent(&path)?);
        }
        let copies = self.nameless_copies(&captured, progress)?;
        if !replace::has_epoch(&dir, placement)? {
            let _lock = replace::lock_stopped(&dir)?;
            replace::enter_epoch(&dir, placement)?;
        }
        let _naming = NAMING.lock();
        progress.advance(0)?;
        if !path.try_exists()? {
            // The VMM's user may not even enter this directory.
            let published =
                files::create_dir(&dir.snapshots(), 0o700).and_then(|()| publish(&dir, &path, &copies));
            // The VM may have been deleted during the copy. The snapshot is then removed with its directory.
            replace::has_epoch(&dir, placement)?;
            published.inspect_err(|_| drop(remove_unfinished(&dir)))?;
        }
        Ok(())
    }

    /// Stores the durable nameless files `disks` as a snapshot in the VM's copy directory, unless the snapshot exists.
    pub(super) fn keep_in_copy(
        &self,
        vm: VmId,
        snapshot: SnapshotId,
        disks: &[(DiskId, File)],
    ) -> Result<(), Error> {
        let dir = self.dir(vm);
        let path = dir.copied_snapshots().join(snapshot.to_string());
        let _naming = NAMING.lock();
        if !dir.copied_snapshots().try_exists()? {
            return Err(Error::Moved);
        }
        if path.try_exists()? {
            return Ok(durable::sync_parent(&path)?);
        }
        Ok(publish(&dir, &path, disks)?)
    }

    /// Gives the VM a snapshot with the files in `source`, which stay there too.
    pub(super) fn link_snapshot(&self, vm: VmId, snapshot: SnapshotId, source: &Path) -> Result<(), Error> {
        let (dir, _naming) = (self.dir(vm), NAMING.lock());
        let path = snapshot_dir(&dir, snapshot);
        let open = |id: DiskId| Ok((id, File::open(source.join(file_name(id)))?));
        let disks = files::list_ids(source, ".img")?.into_iter().map(open).collect::<io::Result<Vec<_>>>()?;
        if !path.try_exists()? && !disks.is_empty() {
            files::create_dir(&dir.snapshots(), 0o700)?;
            publish(&dir, &path, &disks)?;
        }
        Ok(())
    }

    /// Opens the disks of a snapshot. They stay readable even if the snapshot is deleted.
    pub fn open_snapshot(&self, vm: VmId, snapshot: SnapshotId) -> Result<Captured, Error> {
        let dir = self.dir(vm);
        let path = snapshot_dir(&dir, snapshot);
        let _naming = NAMING.lock();
        if !path.try_exists()? {
            return Err(Error::MissingSnapshot(snapshot));
        }
        let mut disks = Vec::new();
        for id in files::list_ids::<DiskId>(&path, ".img")? {
            let file = File::open(path.join(file_name(id)))?;
            let format = if is_root(vm, id) { files::root_format(&dir, &file) } else { DiskFormat::Raw };
            let file = (file.metadata()?.len() > 0).then_some(file);
            disks.push(CapturedDisk { id, file, format, origin: Origin::Immutable });
        }
        disks.sort_by_key(|disk| !is_root(vm, disk.id));
        Ok(Captured { disks, paused: Duration::ZERO, freeze: None, range_failure: None })
    }

    /// The complete snapshots of `vm` on this host.
    pub fn snapshots(&self, vm: VmId) -> Result<Vec<SnapshotId>, Error> {
        Ok(files::list_ids(&self.dir(vm).snapshots(), "")?)
    }

    /// Deletes a snapshot durably, if it exists.
    pub fn delete_snapshot(&self, vm: VmId, snapshot: SnapshotId, disposal: &Disposal) -> Result<(), Error> {
        let dir = self.dir(vm);
        let path = snapshot_dir(&dir, snapshot);
        // Freeing a large file takes seconds. It happens when the file is closed, after the mutex is released.
        let _open: Vec<_> = files::names(&path)?.iter().map(|name| File::open(path.join(name))).collect();
        let _naming = NAMING.lock();
        remove_unfinished(&dir)?;
        Ok(disposal::delete_snapshot(&path, snapshot, disposal)?)
    }

    /// A durable file without a name for each captured disk.
    fn nameless_copies(
        &self,
        captured: &Captured,
        progress: &Progress,
    ) -> Result<Vec<(DiskId, File)>, Error> {
        let needs_copy = captured.disks.iter().any(|disk| disk.file.is_some() && disk.is_shared());
        if needs_copy {
            let data_bytes = captured.data_bytes()?;
            self.admit_copy(data_bytes)?;
            progress.begin_pass(data_bytes);
        } else {
            disk_floor::admit(&self.root, 0)?;
        }
        let mut copies = Vec::new();
        for disk in &captured.disks {
            let copy = match &disk.file {
                None => files::nameless(&self.root)?,
                Some(file) if disk.is_shared() => files::copy(file, &self.root, progress)?,
                Some(file) => file.try_clone()?,
            };
            copy.set_permissions(Permissions::from_mode(0o400))?;
            copies.push((disk.id, copy));
        }
        captured.check()?;
        for (_, copy) in &copies {
            copy.sync_all()?;
        }
        Ok(copies)
    }
}

impl CapturedDisk {
    /// Whether the file has another use, so that a snapshot needs its own copy.
    fn is_shared(&self) -> bool {
        !matches!(self.origin, Origin::Nameless)
    }
}

/// Removes the snapshots whose creation or deletion was interrupted.
pub(super) fn remove_unfinished(dir: &VmDir) -> io::Result<()> {
    let parent = dir.snapshots();
    let names = files::names(&parent)?;
    names
        .iter()
        .filter(|name| name.ends_with(UNFINISHED))
        .try_for_each(|name| remove_scratch(&parent.join(name)).map(drop))
}

fn publish(dir: &VmDir, path: &Path, copies: &[(DiskId, File)]) -> io::Result<()> {
    remove_unfinished(dir)?;
    let filling = unfinished(path);
    std::fs::create_dir(&filling)?;
    for (id, copy) in copies {
        files::link(copy, &filling.join(file_name(*id)))?;
    }
    File::open(&filling)?.sync_all()?;
    disposal::move_to(&filling, path)
}

fn snapshot_dir(dir: &VmDir, snapshot: SnapshotId) -> PathBuf {
    dir.snapshots().join(snapshot.to_string())
}

fn unfinished(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(UNFINISHED);
    name.into()
}
