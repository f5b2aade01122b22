//! Grants the files of a VM to its group, and takes them back. Every path here is in a directory that only the daemon can change.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};

use holm_model::{VmId, VolumeId};

use super::{taps, users};
use crate::device_nodes::device_dir;
use crate::disposal::names;
use crate::host::VmmUser;
use crate::vm_dir::VmDir;
use crate::{vm_group, volume_links};

/// Lets the group of `user` pass through a directory, or use a disk. Does nothing for a VMM that runs as the daemon's user.
pub fn grant(path: &Path, user: Option<VmmUser>, is_writable: bool) -> io::Result<()> {
    let Some(user) = user else { return Ok(()) };
    let mode = match path.metadata()?.is_dir() {
        true if is_writable => 0o770,
        true => 0o710,
        false if is_writable => 0o660,
        false => 0o640,
    };
    chown(path, None, Some(user.gid))?;
    std::fs::set_permissions(path, Permissions::from_mode(mode))
}

/// Grants those files of a run that exist. The kernel and the initramfs are links to shared images, which everybody may read.
pub fn grant_run(dir: &VmDir, vm: VmId, is_replicated: bool, user: Option<VmmUser>) -> io::Result<()> {
    let mut writable = vec![dir.rescue().plain_root_disk()];
    match is_replicated {
        true => writable.extend(device_nodes(vm)?),
        false => writable.push(dir.plain_root_disk()),
    }
    let others = [dir.path().to_owned(), dir.rescue().path().to_owned(), dir.seed_disk(), dir.boot_helper()];
    for (path, is_writable) in others.iter().map(|it| (it, false)).chain(writable.iter().map(|it| (it, true)))
    {
        if path.try_exists()? {
            grant(path, user, is_writable)?;
        }
    }
    // The lock and a transferred console log would be readable.
    let files = names(dir.path())?.into_iter().map(|name| dir.file(&name));
    files
        .filter(|file| user.is_some() && ![dir.kernel(), dir.initramfs()].contains(file))
        .try_for_each(|file| close_to_others(&file))
}

/// Links the file of a local volume into the VM's directory, and grants it.
pub fn link_volume(dir: &VmDir, volume: VolumeId, file: &Path, user: Option<VmmUser>) -> io::Result<()> {
    let link = volume_links::create(dir, volume, file)?;
    grant(&volume_links::directory(dir), user, false)?;
    grant(&link, user, true)
}

/// Takes all files and taps away from the group of a VM that does not run, and frees its id.
pub fn revoke(dir: &VmDir, vm: VmId) -> io::Result<()> {
    let Some(id) = vm_group::of(dir.path()) else { return Ok(()) };
    let mut paths = device_nodes(vm)?;
    for folder in [volume_links::directory(dir), dir.rescue().path().to_owned(), dir.path().to_owned()] {
        paths.extend(names(&folder)?.iter().map(|name| folder.join(name)));
    }
    paths.iter().try_for_each(|path| vm_group::withdraw(path, dir.path()))?;
    taps::take_back(id)?;
    // The directory is last, because its group is the record of the id.
    vm_group::withdraw(dir.path(), dir.path())?;
    users::release(id, dir.path())
}

/// Revokes the ids that a reboot of the host has freed, and keeps the users of VMMs out of all other directories in `root`. An id stays
/// reserved if its VM runs or its files cannot be changed. Returns the first error, after it has tried everything.
pub fn reclaim_unclaimed(root: &Path) -> io::Result<()> {
    let mut results = Vec::new();
    for name in names(root)? {
        if let Ok(vm) = name.parse()
            && let dir = VmDir::new(root, vm)
            && let Some(id) = vm_group::of(dir.path()).filter(|id| !users::is_claimed_by(*id, dir.path()))
            && (dir.is_locked().unwrap_or(true) || revoke(&dir, vm).is_err())
        {
            results.push(users::hold(id, dir.path()));
        }
        results.push(close_to_others(&root.join(name)));
    }
    results.into_iter().collect()
}

/// Removes the rights of other users from a file or a directory, if it exists. The target of a link belongs to the operator.
pub fn close_to_others(path: &Path) -> io::Result<()> {
    let closed =
        path.symlink_metadata().and_then(|file| match file.is_symlink() || file.mode() & 0o007 == 0 {
            true => Ok(()),
            false => std::fs::set_permissions(path, Permissions::from_mode(file.mode() & 0o7770)),
        });
    match closed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        closed => closed,
    }
}

fn device_nodes(vm: VmId) -> io::Result<Vec<PathBuf>> {
    let dir = device_dir(vm);
    Ok(names(&dir)?.iter().map(|name| dir.join(name)).collect())
}
