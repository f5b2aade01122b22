//! Creates the device nodes that a VMM opens. Their paths are the same on both nodes, as a live migration requires, and udev does
//! not reset their group.

use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};

use holm_model::{DiskId, VmId};
use nix::sys::stat::{Mode, SFlag, makedev, mknod};

use super::{copy_files, device_dir, device_path};

const DRBD_MAJOR: u64 = 147;

pub fn create(vm: VmId, disk: DiskId, minor: u32) -> io::Result<()> {
    std::fs::create_dir_all(device_dir(vm))?;
    for dir in device_dir(vm).ancestors().take(2) {
        std::fs::set_permissions(dir, std::fs::Permissions::from_mode(0o711))?;
    }
    let (path, device) = (device_path(vm, disk), makedev(DRBD_MAJOR, minor.into()));
    if !path.metadata().is_ok_and(|node| node.rdev() == device) {
        copy_files::remove_file(&path)?;
        mknod(&path, SFlag::S_IFBLK, Mode::S_IRUSR | Mode::S_IWUSR, device)?;
    }
    Ok(())
}
