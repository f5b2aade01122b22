//! The group through which a confined VMM reaches its files. See `confinement`.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;

/// Lower ids belong to the host's own users.
pub const ID_MIN: u32 = 65_536;

/// The group that has been given the directory of a VM, if any.
pub fn of(vm_dir: &Path) -> Option<u32> {
    let (own, usual) = (vm_dir.metadata().ok()?.gid(), vm_dir.parent()?.metadata().ok()?.gid());
    (own >= ID_MIN && own != usual).then_some(own)
}

/// Takes a file or a directory away from the group of `vm_dir`. Any other file stays as it is.
pub fn withdraw(path: &Path, vm_dir: &Path) -> io::Result<()> {
    let Some(group) = of(vm_dir) else { return Ok(()) };
    let file = match path.symlink_metadata() {
        Ok(file) if file.gid() == group => file,
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(_) | Err(_) => return Ok(()),
    };
    let usual = vm_dir.parent().unwrap_or(vm_dir).metadata()?;
    // After a rollback, release 0.4.0 makes the VMM's user the owner of an attached volume.
    chown(path, (file.uid() == group).then_some(usual.uid()), Some(usual.gid()))?;
    std::fs::set_permissions(path, Permissions::from_mode(file.mode() & 0o700))
}
