//! The private device nodes through which a confined VMM opens shared volumes. The storage belongs to the operator, so its owner and
//! mode never change. A file gets a loop device, which works on every file system, including NFS. A block device is used directly, and
//! an empty loop device with the node `ID.lock` keeps its lock.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use holm_model::VolumeId;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::sys::stat::{Mode, SFlag, mknod};

use super::grant;
use crate::disposal::names;
use crate::host::VmmUser;
use crate::loop_device;
use crate::volume::SharedVolume;

/// udev can keep the loop device of the previous run open for a moment.
const LOCK_PATIENCE: Duration = Duration::from_secs(2);
const LOCK_POLL: Duration = Duration::from_millis(20);
const HAND_OVER_POLL: Duration = Duration::from_millis(100);

/// `run_dir` is that of the VM.
pub fn directory(run_dir: &Path) -> PathBuf {
    run_dir.join("volumes")
}

pub fn path(run_dir: &Path, volume: VolumeId) -> PathBuf {
    directory(run_dir).join(volume.to_string())
}

/// Creates the node of a volume that the VMM does not have open. Blocks while the storage is opened.
///
/// Cloud Hypervisor can lock only the private node, so this locks the storage itself, and refuses it if another VM or program uses it.
/// The source of a guest that `is_arriving` can keep its lock until after the hand-over.
pub fn create(run_dir: &Path, volume: &SharedVolume, user: VmmUser, is_arriving: bool) -> io::Result<()> {
    let node = path(run_dir, volume.id);
    let holder = node.with_extension("lock");
    remove(&node)?;
    remove(&holder)?;
    let make_node = |node: &Path, device: u64| {
        crate::disposal::remove_scratch(node)?;
        let mode = if volume.read_only { Mode::S_IRUSR } else { Mode::S_IRUSR | Mode::S_IWUSR };
        io::Result::Ok(mknod(node, SFlag::S_IFBLK, mode, device)?)
    };
    let in_use = || io::Error::other(format!("another VM or program uses {}", volume.path.display()));
    let file = File::options().read(true).write(!volume.read_only).open(&volume.path)?;
    let is_locked = lock(&file, volume.read_only, if is_arriving { Duration::ZERO } else { LOCK_PATIENCE })?;
    if !is_locked && !is_arriving {
        return Err(in_use());
    }
    let storage = file.metadata()?;
    if storage.file_type().is_block_device() {
        // The node comes first, so that one of two VMs that start together sees the other.
        make_node(&node, storage.rdev())?;
        if has_rival(run_dir, storage.rdev(), volume.read_only)? {
            return remove(&node).and(Err(in_use()));
        }
        // A disk stays usable on a kernel without loop devices.
        if Path::new(loop_device::CONTROL).exists() {
            loop_device::hold_open(&file, &loop_name(&holder), |device| make_node(&holder, device))?;
        }
    } else {
        // The node comes first, so that it leads to the loop device even if this process is killed.
        loop_device::attach_named(&file, &loop_name(&node), |device| make_node(&node, device))?;
    }
    grant(&node, Some(user), !volume.read_only)?;
    if is_locked { Ok(()) } else { lock_later(file, volume.read_only, node) }
}

/// Takes the lock as soon as it is free, unless `node` is removed first. The loop device shares `file`, and so keeps the lock.
fn lock_later(file: File, is_shared: bool, node: PathBuf) -> io::Result<()> {
    let inode = node.metadata()?.ino();
    let wait = move || {
        while node.metadata().is_ok_and(|it| it.ino() == inode)
            && !lock(&file, is_shared, Duration::ZERO).unwrap_or(false)
        {
            std::thread::sleep(HAND_OVER_POLL);
        }
    };
    std::thread::Builder::new().name("volume lock".to_owned()).spawn(wait).map(drop)
}

/// Whether another VM of this daemon has the device, and at least one of the two writes to it.
fn has_rival(run_dir: &Path, device: u64, is_read_only: bool) -> io::Result<bool> {
    let root = run_dir.parent().unwrap_or(run_dir);
    for other in names(root)?.iter().map(|name| root.join(name)).filter(|it| it != run_dir && it.is_dir()) {
        let dir = directory(&other);
        let mut nodes = names(&dir)?.into_iter().filter_map(|name| dir.join(name).metadata().ok());
        if nodes.any(|node| node.rdev() == device && (!is_read_only || is_writable(node.mode()))) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A node has no rights for its group until it is granted.
fn is_writable(mode: u32) -> bool {
    mode & 0o020 != 0 || mode & 0o270 == 0o200
}

/// Takes the kind of lock that Cloud Hypervisor and QEMU take. It lasts as long as the loop device. False if it is held.
fn lock(file: &File, is_shared: bool, patience: Duration) -> io::Result<bool> {
    let kind = if is_shared { libc::F_RDLCK } else { libc::F_WRLCK };
    let whole = libc::flock { l_type: kind as libc::c_short, l_whence: 0, l_start: 0, l_len: 0, l_pid: 0 };
    let deadline = Instant::now() + patience;
    loop {
        match fcntl(file, FcntlArg::F_OFD_SETLK(&whole)) {
            Err(Errno::EAGAIN | Errno::EACCES) if Instant::now() < deadline => std::thread::sleep(LOCK_POLL),
            Err(Errno::EAGAIN | Errno::EACCES) => return Ok(false),
            locked => return Ok(locked.map(|_| true)?),
        }
    }
}

/// Removes the nodes and the loop devices of all volumes except those in `kept`.
pub fn keep_only(run_dir: &Path, kept: &[VolumeId]) -> io::Result<()> {
    let dir = directory(run_dir);
    let nodes = names(&dir)?.into_iter().map(|name| dir.join(name));
    nodes
        .filter(|node| !kept.iter().any(|id| path(run_dir, *id) == node.with_extension("")))
        .try_for_each(|node| remove(&node))
}

fn remove(node: &Path) -> io::Result<()> {
    match node.metadata() {
        Ok(found) => loop_device::detach_named(found.rdev(), &loop_name(node))?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    }
    crate::disposal::remove_scratch(node).map(drop)
}

/// Distinguishes the loop device from one that the operator has registered as a volume, and from that of another daemon.
fn loop_name(node: &Path) -> String {
    format!("holm-{}", &blake3::hash(node.as_os_str().as_encoded_bytes()).to_hex()[..32])
}
