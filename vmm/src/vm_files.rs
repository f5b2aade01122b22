//! Operations of both drivers on a VM's directory: list, release, delete, forget, read the log. A released
//! mark is on disk before anything says so, and nothing is removed under a VMM that lives.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

use holm_model::{Disposal, Epoch, VmId};

use crate::bounded_log;
use crate::disposal::{self, has_guest_data, remove_scratch};
use crate::hypervisor::{Boot, Error, StartSpec};
use crate::vm_dir::{EpochRecord, Lock, VmDir};
use crate::{disk, disk_journal, durable, volume_links};

/// A file that an earlier release left when a restore was interrupted.
const RESTORED: &str = "restored.img";
pub const OCCUPIED: &str =
    "the node has disks from another placement of the VM, which `holm orphan list` may show";

/// How long a lock may outlast its shim's socket: both end with the process, within microseconds.
const LOCK_PATIENCE: Duration = Duration::from_secs(1);
/// Pause between two looks at the lock.
const LOCK_POLL: Duration = Duration::from_millis(5);

/// An [`Error::Io`] about `path`.
pub fn io_error(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::Io { what, path, source }
}

/// Every VM that has a directory below `root` with an epoch mark, guest data or a running process.
pub fn list(root: &Path) -> Result<Vec<VmId>, Error> {
    let mut vms = directories(root)?;
    vms.retain(|vm| !is_remainder(&VmDir::new(root, *vm)));
    vms.sort();
    Ok(vms)
}

/// Removes the directories below `root` that hold no VM; one that cannot be removed stays, and is not listed.
pub fn remove_remainders(root: &Path) {
    for vm in directories(root).unwrap_or_default() {
        let dir = VmDir::new(root, vm);
        // A run that was lost with its host has left the links to its volumes.
        if volume_links::exist(&dir)
            && let Ok(_lock) = lock_stopped(&dir)
        {
            let _ = volume_links::keep_only(&dir, &[]);
        }
        // The directory is checked again under the lock: a start may have begun in between.
        if is_remainder(&dir)
            && let Ok(_lock) = lock_stopped(&dir)
            && matches!(dir.epoch(), Ok(None))
        {
            let _ = remove_scratch(dir.path());
        }
    }
}

fn directories(root: &Path) -> Result<Vec<VmId>, Error> {
    let entries = std::fs::read_dir(root).map_err(io_error("cannot list", root))?;
    Ok(entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).collect())
}

/// Whether the making or removal of a directory was cut short: it has no mark, no guest data and no process. A directory
/// that cannot be read is no remainder.
fn is_remainder(dir: &VmDir) -> bool {
    matches!(dir.epoch(), Ok(None)) && matches!(dir.is_locked(), Ok(false)) && !has_guest_data(dir.path())
}

/// Takes the lock of a VM that does not run.
pub fn lock_stopped(dir: &VmDir) -> Result<Lock, Error> {
    match dir.lock() {
        Ok(Some(lock)) => Ok(lock),
        Ok(None) => Err(Error::Refused("the VM is still running. Stop it first".to_owned())),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Err(Error::NotHere),
        Err(e) => Err(io_error("cannot lock", dir.path())(e)),
    }
}

/// Waits a moment for the lock to be free; false when it is still held.
pub async fn lock_ends(dir: &VmDir) -> io::Result<bool> {
    let deadline = tokio::time::Instant::now() + LOCK_PATIENCE;
    while dir.is_locked()? {
        if tokio::time::Instant::now() >= deadline {
            return Ok(false);
        }
        tokio::time::sleep(LOCK_POLL).await;
    }
    Ok(true)
}

/// Marks `epoch` released. An epoch that never came here is marked too, so that it never starts here.
pub fn release(dir: &VmDir, epoch: Epoch) -> Result<(), Error> {
    let read = |dir: &VmDir| dir.epoch().map_err(io_error("cannot read the epoch of", dir.path()));
    let _lock = match lock_stopped(dir) {
        Ok(lock) => Some(lock),
        Err(Error::NotHere) => None,
        Err(e) => return Err(e),
    };
    match read(dir)? {
        Some(mark) if mark.epoch > epoch => {
            Err(Error::Refused(format!("this host already has the newer epoch {} of the VM", mark.epoch)))
        }
        Some(mark) if mark.epoch == epoch && mark.released => Ok(()),
        Some(_) | None => {
            dir.set_epoch(epoch, true).map_err(io_error("cannot record the release in", dir.path()))
        }
    }
}

/// Writes down whether `epoch` may run under a lease only. Changes nothing about what runs.
pub fn bind(dir: &VmDir, epoch: Epoch, bound: bool) -> Result<(), Error> {
    let mark = dir.epoch().map_err(io_error("cannot read the epoch of", dir.path()))?;
    match mark {
        None => Err(Error::NotHere),
        Some(mark) if mark.epoch != epoch => {
            Err(Error::Refused(format!("this host has epoch {} of the VM", mark.epoch)))
        }
        Some(mark) if mark.bound == bound => Ok(()),
        Some(mark) => {
            let failed = io_error("cannot write the epoch record in", dir.path());
            dir.set_mark(&EpochRecord { bound, ..mark }).map_err(failed)
        }
    }
}

/// Refuses to run a guest on disks that a migration has not finished copying.
pub fn require_complete_disks(dir: &VmDir, epoch: Epoch) -> Result<(), Error> {
    if dir.has_incomplete_disks(epoch).map_err(io_error("cannot read", dir.path()))? {
        return Err(Error::Refused("the VM's disks have not been copied to this node completely".to_owned()));
    }
    Ok(())
}

/// Refuses a run without replication while the root disk belongs to a copy. The run would create a new disk from its image.
pub fn require_plain_disks(dir: &VmDir, spec: &StartSpec) -> Result<(), Error> {
    if !spec.is_replicated && dir.has_copied_root_disk() {
        return Err(Error::NotYet(
            "the VM's root disk on this node still belongs to a replicated copy".to_owned(),
        ));
    }
    Ok(())
}

/// Creates the root disk in `dir` from `boot`, unless it exists.
pub fn create_root_disk(dir: &VmDir, boot: &Boot, disk_gib: u64) -> Result<(), Error> {
    let target = dir.plain_root_disk();
    let created = match boot {
        _ if target.exists() => Ok(()),
        Boot::Kernel { .. } if disk_gib == 0 => Ok(()),
        Boot::Kernel { .. } => disk::blank(&target, disk_gib),
        Boot::Disk { source, format, .. } => disk::from_image(source, *format, &target, disk_gib),
    };
    created.map_err(|e| match e {
        disk::Error::Io(source) => io_error("cannot create the root disk", &target)(source),
        disk::Error::Superseded => Error::Refused(e.to_string()),
        told => Error::BuildFailed(told.to_string()),
    })
}

/// Refuses a run that would get a new root disk in place of one that holds data.
pub fn require_root_disk(dir: &VmDir, spec: &StartSpec) -> Result<(), Error> {
    if spec.keeps_root_disk && !spec.is_replicated && !dir.plain_root_disk().exists() {
        return Err(Error::BuildFailed(format!(
            "the root disk {} is missing",
            dir.plain_root_disk().display()
        )));
    }
    Ok(())
}

/// Refuses to resume a received guest without a lease if its epoch needs one.
pub fn check_lease_need(dir: &VmDir, is_armed: bool) -> Result<(), Error> {
    match dir.epoch().map_err(io_error("cannot read the epoch of", dir.path()))? {
        Some(mark) if mark.bound && !is_armed => {
            Err(Error::NoLease("this VM needs a lease to run".to_owned()))
        }
        _ => Ok(()),
    }
}

/// Completes or discards an interrupted replacement of disks. Call it before the disks are used.
pub fn settle_disks(dir: &VmDir) -> Result<(), Error> {
    disk_journal::settle_copy(dir)
        .map_err(io_error("cannot complete the replacement of the disks in", &dir.copy_dir()))?;
    if !disk_journal::is_plain_unsettled(dir).map_err(io_error("cannot read", dir.path()))? {
        return Ok(());
    }
    let Some(_lock) = dir.lock().map_err(io_error("cannot lock", dir.path()))? else {
        return Err(Error::Unknown("the disks of the VM are being replaced".to_owned()));
    };
    settle_locked(dir)
}

fn settle_locked(dir: &VmDir) -> Result<(), Error> {
    disk_journal::settle_plain(dir)
        .map_err(io_error("cannot complete the replacement of the disks in", dir.path()))
}

/// Removes the disks, the snapshots and the kernel of a released VM, as far as `disposal` permits.
pub fn delete_disks(dir: &VmDir, vm: VmId, disposal: &Disposal) -> Result<(), Error> {
    let _lock = lock_stopped(dir)?;
    require_released(dir)?;
    dispose_locked(dir, vm, disposal)
}

fn dispose_locked(dir: &VmDir, vm: VmId, disposal: &Disposal) -> Result<(), Error> {
    remove_boot_files(dir)?;
    disposal::dispose_of_home(dir.root(), dir.path(), vm, disposal)
        .map_err(io_error("cannot remove the disks in", dir.path()))
}

/// Prepares the directory for a new epoch. The caller holds the lock.
///
/// # Errors
/// [`Error::NotYet`] while the directory has the disks of another epoch, which only a [`Disposal`] removes.
pub fn clear_for_new_epoch(dir: &VmDir) -> Result<(), Error> {
    remove_boot_files(dir)?;
    if has_guest_data(dir.path()) {
        return Err(Error::NotYet(OCCUPIED.to_owned()));
    }
    Ok(())
}

/// Removes the files of the epoch that hold no guest data. The caller holds the lock.
fn remove_boot_files(dir: &VmDir) -> Result<(), Error> {
    // Local volumes outlive the epoch, so they must not stay half replaced.
    settle_locked(dir)?;
    volume_links::keep_only(dir, &[]).map_err(io_error("cannot remove the volume links in", dir.path()))?;
    remove_rescue(dir)?;
    disk::remove_unfinished(&dir.plain_root_disk()).map_err(io_error("cannot clear", dir.path()))?;
    [dir.kernel(), dir.initramfs(), dir.seed_disk(), dir.boot_helper(), dir.file(RESTORED)]
        .iter()
        .try_for_each(|path| remove(path))
}

/// Removes the temporary disk and kernel of a rescue.
pub fn remove_rescue(dir: &VmDir) -> Result<(), Error> {
    remove(dir.rescue().path())
}

fn remove(path: &Path) -> Result<(), Error> {
    remove_scratch(path).map(drop).map_err(io_error("cannot delete", path))
}

/// Removes the directory of a released VM, after `leftovers` of its processes were removed.
pub fn forget(dir: &VmDir, vm: VmId, disposal: &Disposal, leftovers: impl FnOnce()) -> Result<(), Error> {
    let _lock = match lock_stopped(dir) {
        Ok(lock) => lock,
        Err(Error::NotHere) => return Ok(()),
        Err(e) => return Err(e),
    };
    // Without a mark, nothing shows which placement the disks belong to.
    if dir.epoch().map_err(io_error("cannot read the epoch of", dir.path()))?.is_some() {
        require_released(dir)?;
        dispose_locked(dir, vm, disposal)?;
    }
    clear_for_new_epoch(dir)?;
    leftovers();
    // The mark goes last, so that an interrupted removal is still a released VM.
    let mark = dir.epoch_mark();
    remove_all_but(dir.path(), &[&mark, &dir.lock_file()]).map_err(io_error("cannot clear", dir.path()))?;
    durable::sync_parent(&mark).map_err(io_error("cannot sync the removal of files in", dir.path()))?;
    remove(dir.path())?;
    durable::sync_parent(dir.path()).map_err(io_error("cannot sync the removal of", dir.path()))
}

fn remove_all_but(dir: &Path, kept: &[&Path]) -> io::Result<()> {
    let paths = disposal::names(dir)?.into_iter().map(|name| dir.join(name));
    paths.filter(|path| !kept.contains(&path.as_path())).try_for_each(|path| remove_scratch(&path).map(drop))
}

fn require_released(dir: &VmDir) -> Result<(), Error> {
    match dir.epoch().map_err(io_error("cannot read the epoch of", dir.path()))? {
        Some(mark) if mark.released => Ok(()),
        Some(mark) => Err(Error::Refused(format!(
            "epoch {} is not released, so its disks may still be needed",
            mark.epoch
        ))),
        None => Err(Error::NotHere),
    }
}

/// The last `max_bytes` of the console log, the rotated part included.
pub fn log(dir: &VmDir, max_bytes: u64) -> Result<Vec<u8>, Error> {
    if !dir.path().is_dir() {
        return Err(Error::NotHere);
    }
    let current = dir.console_log();
    let mut end = tail(&current, max_bytes).map_err(io_error("cannot read", &current))?;
    let missing = max_bytes.saturating_sub(end.len() as u64);
    if missing > 0 {
        let older = bounded_log::previous(&current);
        let mut start = tail(&older, missing).map_err(io_error("cannot read", &older))?;
        start.append(&mut end);
        end = start;
    }
    Ok(end)
}

fn tail(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(e) => return Err(e),
    };
    let len = file.metadata()?.len();
    let from = len.saturating_sub(max_bytes);
    let mut bytes = vec![0; (len - from) as usize];
    let mut filled = 0;
    while filled < bytes.len() {
        match file.read_at(&mut bytes[filled..], from + filled as u64)? {
            0 => break,
            n => filled += n,
        }
    }
    bytes.truncate(filled);
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use holm_model::Revision;

    use super::*;

    #[test]
    fn a_removal_that_is_cut_short_still_is_a_released_vm() {
        let root = tempfile::tempdir().expect("temporary directory");
        let vm = VmId(uuid::Uuid::from_u128(1));
        let dir = VmDir::new(root.path(), vm);
        dir.set_epoch(Epoch(Revision(7)), true).expect("mark");
        // `remove_dir_all` stops at the first entry that cannot be removed.
        let stuck = dir.file("stuck");
        let mounted = std::fs::create_dir(&stuck).and_then(|()| {
            nix::mount::mount(Some("none"), &stuck, Some("tmpfs"), nix::mount::MsFlags::empty(), None::<&str>)
                .map_err(io::Error::from)
        });
        if let Err(e) = mounted {
            holm_testing::skip("a removal that is cut short", format!("cannot mount a tmpfs: {e}"));
            return;
        }
        let cut_short = forget(
            &dir,
            VmId::default(),
            &holm_model::State::default().disposal_before_trash().unwrap(),
            || {},
        );
        nix::mount::umount2(&stuck, nix::mount::MntFlags::MNT_DETACH).expect("unmounted");
        assert!(cut_short.is_err());
        assert_eq!(dir.epoch().expect("mark").map(|mark| mark.released), Some(true));
        assert_eq!(list(root.path()).expect("list"), [vm]);
        forget(&dir, VmId::default(), &holm_model::State::default().disposal_before_trash().unwrap(), || {})
            .expect("forgotten");
        assert!(!dir.path().exists());
    }

    #[test]
    fn the_need_of_a_lease_belongs_to_one_epoch_and_outlives_its_release() {
        let root = tempfile::tempdir().expect("temporary directory");
        let dir = VmDir::at(root.path().join("vm"));
        let epoch = |n| Epoch(Revision(n));
        let cluster = Some(holm_model::ClusterId(uuid::Uuid::from_u128(5)));
        let mark = || dir.epoch().expect("readable").expect("marked");
        assert!(matches!(bind(&dir, epoch(7), true), Err(Error::NotHere)));
        dir.begin_epoch(epoch(7), cluster).expect("begun");
        // The VM may run: the need of a lease is written down first, then the run is bound.
        let runs = dir.lock().expect("lock").expect("free");
        bind(&dir, epoch(7), true).expect("bound");
        assert!(matches!(bind(&dir, epoch(8), false), Err(Error::Refused(_))), "another epoch");
        assert!(mark().bound);
        drop(runs);
        release(&dir, epoch(7)).expect("released");
        assert_eq!((mark().released, mark().bound, mark().cluster), (true, true, cluster));
        dir.begin_epoch(epoch(8), cluster).expect("begun");
        assert!(!mark().bound && !mark().released);
    }

    #[test]
    fn a_directory_without_a_mark_is_no_vm_and_goes_unless_something_runs_in_it() {
        let root = tempfile::tempdir().expect("temporary directory");
        let dirs = [1, 2].map(|n| VmDir::new(root.path(), VmId(uuid::Uuid::from_u128(n))));
        for dir in &dirs {
            std::fs::create_dir(dir.path()).expect("directory");
            std::fs::write(dir.console_log(), "boot").expect("log");
        }
        let _runs = dirs[1].lock().expect("lock").expect("free");
        assert_eq!(list(root.path()).expect("list"), [VmId(uuid::Uuid::from_u128(2))]);
        remove_remainders(root.path());
        assert_eq!(dirs.map(|dir| dir.path().exists()), [false, true]);
    }
}
