//! Files without a name, reflinks and sparse copies.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use nix::sys::statfs::{BTRFS_SUPER_MAGIC, FsType, XFS_SUPER_MAGIC, statfs};

use nix::fcntl::{AT_FDCWD, AtFlags};

use super::{Error, Progress};
use crate::disk_image::next_data;
pub use crate::disposal::names;
use crate::hypervisor::{Boot, DiskFormat};
use crate::vm_dir::VmDir;
use crate::vmm_process::config::RunSpec;
use crate::{disk_floor, durable};

/// Bytes that are copied between two checks of the free space, and that are sent to the storage together.
pub const STEP_BYTES: u64 = 16 << 20;

/// A file without a name on the file system of `dir`. It ends with its last descriptor, or with the next mount.
pub fn nameless(dir: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).custom_flags(libc::O_TMPFILE).mode(0o600).open(dir)
}

/// Gives a [`nameless`] file the name `path`, after its content is durable. The caller syncs the directory.
pub fn link(file: &File, path: &Path) -> io::Result<()> {
    file.sync_all()?;
    let open = format!("/proc/self/fd/{}", file.as_raw_fd());
    nix::unistd::linkat(AT_FDCWD, open.as_str(), AT_FDCWD, path, AtFlags::AT_SYMLINK_FOLLOW)?;
    // Btrfs does not log the content of a file that has no name.
    file.sync_all()
}

pub fn open_existing(path: &Path) -> io::Result<Option<File>> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

/// Creates the directory `path` durably, unless it exists. Its parent must exist.
pub fn create_dir(path: &Path, mode: u32) -> io::Result<()> {
    match std::fs::DirBuilder::new().mode(mode).create(path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        Ok(()) | Err(_) => {}
    }
    // The umask may have removed rights that the VMM's user needs.
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))?;
    durable::sync_parent(path)
}

/// The ids in the names of the entries of `dir` that end with `suffix`, in order.
pub fn list_ids<Id: std::str::FromStr + Ord>(dir: &Path, suffix: &str) -> io::Result<Vec<Id>> {
    let mut ids: Vec<Id> =
        names(dir)?.iter().filter_map(|name| name.strip_suffix(suffix)?.parse().ok()).collect();
    ids.sort();
    Ok(ids)
}

pub fn allocated_bytes(file: &File) -> io::Result<u64> {
    // `blocks` counts 512 bytes each, whatever the file system's block size is.
    Ok(file.metadata()?.blocks() * 512)
}

/// Whether files in `dir` can share their blocks.
pub fn can_reflink(dir: &Path) -> bool {
    matches!((nameless(dir), nameless(dir)), (Ok(source), Ok(target)) if reflink(&source, &target).is_ok())
}

/// The file systems that report a new address for each block that was written since a reflink. ZFS has reflinks too, but reports
/// no addresses.
pub const COMPARABLE: [FsType; 2] = [XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC];

pub fn has_comparable_extents(dir: &Path) -> bool {
    statfs(dir).is_ok_and(|found| COMPARABLE.contains(&found.filesystem_type()))
}

/// Makes `target` share all blocks of `source`. Linux holds back the writes to `source` meanwhile.
pub fn reflink(source: &File, target: &File) -> io::Result<()> {
    // SAFETY: both descriptors are open.
    match unsafe { libc::ioctl(target.as_raw_fd(), libc::FICLONE, source.as_raw_fd()) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Makes a nameless reflink or sparse copy of `source` in `dir`. The copy is not synced.
pub fn copy(source: &File, dir: &Path, progress: &Progress) -> Result<File, Error> {
    let (mut target, data_bytes) = (nameless(dir)?, allocated_bytes(source)?);
    if reflink(source, &target).is_ok() {
        progress.advance(data_bytes)?;
        return Ok(target);
    }
    disk_floor::admit(dir, data_bytes)?;
    let len = source.metadata()?.len();
    // A failed reflink may have shared a part of the file.
    target.set_len(0)?;
    target.set_len(len)?;
    let (mut reader, mut at, mut admitted_bytes) = (source, 0, 0);
    while let Some((start, data_end)) = next_data(source, at, len)? {
        for from in (start..data_end).step_by(STEP_BYTES as usize) {
            let bytes = STEP_BYTES.min(data_end - from);
            if admitted_bytes < bytes {
                start_writeback(&target);
                disk_floor::admit(dir, bytes)?;
                admitted_bytes = STEP_BYTES;
            }
            admitted_bytes -= bytes;
            reader.seek(SeekFrom::Start(from))?;
            target.seek(SeekFrom::Start(from))?;
            if io::copy(&mut reader.take(bytes), &mut target)? != bytes {
                return Err(Error::Changed);
            }
            progress.advance(bytes)?;
        }
        at = data_end;
    }
    Ok(target)
}

/// Starts writing the cached data of `file`, so that the storage works during the copy and the final sync is short.
pub fn start_writeback(file: &File) {
    // SAFETY: the descriptor is open. The later sync reports any error of the storage.
    unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, libc::SYNC_FILE_RANGE_WRITE) };
}

/// `chattr +S` or `chattr -S`.
pub fn set_synchronous(file: &File, on: bool) -> io::Result<()> {
    const FS_SYNC_FL: libc::c_int = 8;
    let mut flags: libc::c_int = 0;
    // SAFETY: the descriptor is open, and the kernel writes one `int`.
    nix::errno::Errno::result(unsafe {
        libc::ioctl(file.as_raw_fd(), libc::FS_IOC_GETFLAGS, &raw mut flags)
    })?;
    let wanted = if on { flags | FS_SYNC_FL } else { flags & !FS_SYNC_FL };
    if wanted != flags {
        // SAFETY: the descriptor is open, and the kernel reads one `int`.
        nix::errno::Errno::result(unsafe {
            libc::ioctl(file.as_raw_fd(), libc::FS_IOC_SETFLAGS, &raw const wanted)
        })?;
    }
    Ok(())
}

/// The format of a root disk of the VM in `dir`, or of a snapshot of it.
///
/// A guest can write a qcow2 header into its raw disk, so the format of the latest run takes precedence. A copy is
/// always raw.
pub fn root_format(dir: &VmDir, file: &File) -> DiskFormat {
    let mut magic = [0; 4];
    if file.read_exact_at(&mut magic, 0).is_err() || &magic != b"QFI\xfb" || dir.uses_copy() {
        return DiskFormat::Raw;
    }
    match latest_run(dir).map(|run| (run.start.is_replicated, run.start.boot)) {
        Some((true, _) | (_, Boot::Kernel { .. })) => DiskFormat::Raw,
        Some((false, Boot::Disk { format, .. })) => format,
        // The record of the run is lost. A raw disk usually has a size of whole GiB.
        None if file.metadata().is_ok_and(|meta| meta.len().is_multiple_of(1 << 30)) => DiskFormat::Raw,
        None => DiskFormat::Qcow2,
    }
}

/// The latest run of the VM on Cloud Hypervisor, if there was one.
pub fn latest_run(dir: &VmDir) -> Option<RunSpec> {
    durable::read_json(&dir.file("spec.json")).ok().flatten()
}
