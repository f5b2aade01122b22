//! `--storage-device` and `--storage-file`: puts the VM disks and images of a new node on XFS.
//!
//! Only a device or file that contains nothing but zeros is formatted. The UUID of the file system is recorded first, so that a
//! repeated command recognises its own file system, and never formats it again.

mod blank;
pub mod disks;
pub mod erase;
mod mounts;
mod program;

use std::fs::{self, File, OpenOptions};
use std::io::{Seek, SeekFrom};
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use holm_api::text::bytes;
use holm_node_agent::node_report::DISK_RESERVE_GIB;
use holm_node_base::config::profile::{XFS_FILE as FILE, XFS_RECORD as RECORD};
use holm_vmm::durable::{self, Sync};
use nix::fcntl::{FallocateFlags, OFlag, fallocate};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use self::mounts::{FOLDERS, Source};
pub use self::mounts::{is_mount_point, require_units};
use self::program::run;
use super::output::print;
use crate::cli::VmStorage;

const GIB: u64 = 1 << 30;
/// `mkfs.xfs` refuses a smaller device.
const DEVICE_MIN_BYTES: u64 = 300 << 20;
/// The space that the file leaves for the cluster state and the operating system.
const HOST_RESERVE_BYTES: u64 = 2 * GIB;

#[derive(Serialize, Deserialize)]
struct Record {
    uuid: Uuid,
}

/// Creates and mounts the file system, if the options request one.
pub fn create(data_dir: &Path, options: &VmStorage) -> Result<()> {
    let sys_block = Path::new(disks::SYS_BLOCK);
    let erased = options.erase_disk.as_ref().map(|serial| disks::by_serial(sys_block, serial)).transpose()?;
    let path = match (erased.as_ref().or(options.storage_device.as_ref()), options.storage_file) {
        (Some(device), _) => block_device(device)?,
        (None, Some(_)) => data_dir.join(FILE),
        // An earlier node may have left its storage, which the next boot would mount over the new disks.
        (None, None) => return root(data_dir).map(drop),
    };
    mounts::check_path(data_dir)?;
    ensure!(nix::unistd::geteuid().is_root(), "only root can create and mount a file system");
    let record = data_dir.join(RECORD);
    let recorded =
        durable::read_json::<Record>(&record).with_context(|| format!("cannot read {}", record.display()))?;
    let own = superblock(&path).filter(|found| recorded.is_some_and(|it| it.uuid == found.uuid));
    let is_ready = own.is_some_and(|found| found.is_complete);
    check_folders(data_dir, is_ready)?;
    let uuid = own.map_or_else(Uuid::new_v4, |found| found.uuid);
    if is_ready {
        let found = fs::metadata(&path)?.len();
        ensure!(
            options.storage_file.is_none_or(|size| size == found),
            "{} already has a file system of {}. Give this size with --storage-file. The manual describes how to grow it",
            path.display(),
            bytes(found)
        );
        print(&format!("Using the file system that Holm has created in {}.", path.display()));
    } else {
        require_mkfs()?;
        if own.is_none() && erased.is_some() {
            erase::erase(sys_block, Path::new(erase::FSTAB), &path)
                .with_context(|| format!("cannot erase {}", path.display()))?;
        } else if own.is_none() && path.exists() {
            let unused = open_unused(&path)?;
            ensure!(
                !is_of_holm(&path),
                "{0} contains the VM disks and images of a Holm node, and was not changed. To use them again, mount it as the manual \
                 describes under \"Put VM disks on XFS\", and omit the --storage option. Otherwise choose other storage",
                path.display()
            );
            blank::check(&unused, &path, options.storage_quick_check)?;
        }
        if let Some(size) = options.storage_file {
            allocate(data_dir, &path, size)?;
        }
        durable::write_json(&record, &Record { uuid }, Sync::Yes)?;
        format(&path, uuid, options.storage_file.is_some(), own.is_some())?;
    }
    let source =
        if options.storage_file.is_some() { Source::File(&path) } else { Source::Device(&path, uuid) };
    report(&mounts::mount(data_dir, source)?)
}

/// The size of a device that [`create`] would accept, as far as its two ends show. It prints nothing.
pub fn examine_device(data_dir: &Path, device: &Path) -> Result<u64> {
    let path = block_device(device)?;
    if !is_own(data_dir, &path)? {
        blank::scan(&open_unused(&path)?, &path, true)?;
    }
    require_mkfs()?;
    Ok(File::open(&path)?.seek(SeekFrom::End(0))?)
}

/// Whether an earlier attempt has formatted the device.
pub fn is_own(data_dir: &Path, device: &Path) -> Result<bool> {
    let recorded = durable::read_json::<Record>(&data_dir.join(RECORD))?;
    Ok(superblock(device).is_some_and(|found| recorded.is_some_and(|it| it.uuid == found.uuid)))
}

/// Whether the device was the storage of a node.
pub fn is_of_holm(device: &Path) -> bool {
    superblock(device).is_some_and(|found| found.is_of_holm)
}

/// The path and the size of a disk that [`create`] would erase and use.
pub fn examine_erasure(data_dir: &Path, serial: &str) -> Result<(PathBuf, u64)> {
    let sys_block = Path::new(disks::SYS_BLOCK);
    let path = block_device(&disks::by_serial(sys_block, serial)?)?;
    if !is_own(data_dir, &path)? {
        erase::claim(sys_block, Path::new(erase::FSTAB), &path, false)?;
    }
    require_mkfs()?;
    let size_bytes = File::open(&path)?.seek(SeekFrom::End(0))?;
    Ok((path, size_bytes))
}

/// Checks that [`create`] has the space for a file.
pub fn examine_file(data_dir: &Path, size: u64) -> Result<()> {
    check_space(data_dir, &data_dir.join(FILE), size).and_then(|()| require_mkfs())
}

fn require_mkfs() -> Result<()> {
    run(Command::new("mkfs.xfs").arg("-V")).map(drop).context("install the package xfsprogs")
}

/// The root of the node's XFS storage, if it has such storage. Its folder `vms` has the guests' disks.
///
/// # Errors
/// If the storage is not mounted.
pub fn root(data_dir: &Path) -> Result<Option<PathBuf>> {
    let (record, root) = (data_dir.join(RECORD), data_dir.join(mounts::ROOT));
    if FOLDERS.iter().all(|name| mounts::is_mounted(data_dir, &data_dir.join(name))) {
        return Ok(Some(root));
    }
    ensure!(
        !record.exists(),
        "the node's XFS storage is not mounted on {}, `vms` and `images`, so its disks cannot be found. No data was changed. Mount it, \
         and try again. If the storage is lost or no longer wanted, remove its mount units or lines in /etc/fstab, and delete {}",
        root.display(),
        record.display()
    );
    Ok(None)
}

fn block_device(given: &Path) -> Result<PathBuf> {
    let path =
        given.canonicalize().with_context(|| format!("cannot use --storage-device {}", given.display()))?;
    ensure!(
        fs::metadata(&path)?.file_type().is_block_device(),
        "--storage-device {} is not a disk or partition. Choose one that `lsblk` lists, or use --storage-file SIZE",
        given.display()
    );
    let size = File::open(&path)?.seek(SeekFrom::End(0))?;
    ensure!(
        size >= DEVICE_MIN_BYTES,
        "--storage-device {} has only {}. Choose a larger device",
        given.display(),
        bytes(size)
    );
    Ok(path)
}

/// A mount would hide the files in these folders. `is_ready` allows those of the file system that this command has created.
fn check_folders(data_dir: &Path, is_ready: bool) -> Result<()> {
    for folder in FOLDERS.into_iter().chain([mounts::ROOT]).map(|name| data_dir.join(name)) {
        if is_ready && mounts::is_mounted(data_dir, &folder) || !folder.exists() {
            continue;
        }
        ensure!(
            !is_mount_point(&folder),
            "a file system is already mounted on {}. To keep using it, omit the --storage option",
            folder.display()
        );
        ensure!(
            fs::read_dir(&folder)?.next().is_none(),
            "{} contains files, which the new file system would hide. Move them to another place first",
            folder.display()
        );
    }
    Ok(())
}

#[derive(Clone, Copy)]
struct Superblock {
    uuid: Uuid,
    /// False if `mkfs.xfs` was interrupted.
    is_complete: bool,
    /// Whether it has the label that Holm gives.
    is_of_holm: bool,
}

/// The fields `sb_uuid`, `sb_fname` and `sb_inprogress` of an XFS file system.
fn superblock(path: &Path) -> Option<Superblock> {
    let mut sector = [0; 512];
    File::open(path).ok()?.read_exact_at(&mut sector, 0).ok()?;
    let uuid = Uuid::from_slice(&sector[32..48]).ok()?;
    sector.starts_with(b"XFSB").then_some(Superblock {
        uuid,
        is_complete: sector[126] == 0,
        is_of_holm: sector[108..].starts_with(b"holm\0"),
    })
}

/// The kernel refuses an exclusive open of a device that is mounted or belongs to LVM, RAID or swap.
fn open_unused(path: &Path) -> Result<File> {
    match OpenOptions::new().read(true).custom_flags(OFlag::O_EXCL.bits()).open(path) {
        Err(error) if error.kind() == std::io::ErrorKind::ResourceBusy => {
            bail!(
                "{0} is in use, and was not changed. `lsblk {0}` shows what uses it. Choose an empty device",
                path.display()
            )
        }
        opened => opened.with_context(|| format!("cannot open {}", path.display())),
    }
}

fn check_space(data_dir: &Path, path: &Path, size: u64) -> Result<()> {
    let host = nix::sys::statvfs::statvfs(data_dir)?;
    let allocated = fs::metadata(path).map_or(0, |file| file.blocks() * 512);
    let available =
        (host.blocks_available() * host.fragment_size() + allocated).saturating_sub(HOST_RESERVE_BYTES);
    ensure!(
        size <= available,
        "--storage-file is {}, but {} has space for only {}, because {} stay free for the cluster state. Choose a smaller size",
        bytes(size),
        data_dir.display(),
        bytes(available / GIB * GIB),
        bytes(HOST_RESERVE_BYTES)
    );
    Ok(())
}

/// Reserves all blocks now, because XFS shuts down if its device runs out of space.
fn allocate(data_dir: &Path, path: &Path, size: u64) -> Result<()> {
    check_space(data_dir, path, size)?;
    let file = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)?;
    file.set_len(size)?;
    fallocate(&file, FallocateFlags::empty(), 0, size.try_into()?)
        .with_context(|| format!("cannot preallocate {}. Use --storage-device instead", path.display()))?;
    file.sync_all()?;
    Ok(durable::sync_parent(path)?)
}

fn format(path: &Path, uuid: Uuid, is_file: bool, is_repeated: bool) -> Result<()> {
    print(&format!("Creating an XFS file system in {}.", path.display()));
    let mut mkfs = Command::new("mkfs.xfs");
    mkfs.args(["-q", "-L", "holm", "-m", &format!("reflink=1,uuid={uuid}")]);
    // A discard would free the blocks of the file again.
    mkfs.args(is_file.then_some("-K")).args(is_repeated.then_some("-f"));
    run(mkfs.arg(path)).map(drop)
}

fn report(root: &Path) -> Result<()> {
    let storage = nix::sys::statvfs::statvfs(root)?;
    let size = storage.blocks() * storage.fragment_size();
    let for_vms = (size / GIB).saturating_sub(DISK_RESERVE_GIB);
    print(&format!(
        "VM disks and images are stored on XFS with {}. They can use {for_vms} GiB, because a node keeps {DISK_RESERVE_GIB} GiB in reserve.",
        bytes(size)
    ));
    if for_vms == 0 {
        print("Warning: no VM with a disk fits on this storage. The manual describes how to grow it.");
    }
    Ok(())
}
