//! Refuses a backup target below a mount point that is configured but not mounted. Such a backup would silently go to the
//! disk underneath.

mod configured;

use std::fs;
use std::path::{Component, Path, PathBuf};

use self::configured::{MountPoint, unescape};
use crate::error::Error;

/// The kernel's limit for symbolic links in one path.
const LINKS_MAX: u32 = 40;

/// Checks `target`, which does not have to exist.
///
/// # Errors
/// When the closest configured mount point above it is not mounted.
pub fn require_mounted(target: &Path) -> Result<(), Error> {
    let resolved = resolve(target);
    let Some(point) = closest(configured::read(), &resolved) else { return Ok(()) };
    // Opening the directory triggers an automount.
    let _ = fs::read_dir(&point.path);
    // Without /proc, the state of the mount is unknown.
    let Ok(mountinfo) = fs::read("/proc/self/mountinfo") else { return Ok(()) };
    if is_mounted(&mountinfo, &point.path, &resolved) {
        return Ok(());
    }
    let MountPoint { path, source, command } = point;
    Err(Error::Unmounted { point: path, configuration: source, target: target.to_owned(), command })
}

fn closest(points: Vec<MountPoint>, target: &Path) -> Option<MountPoint> {
    let resolved = points.into_iter().map(|point| MountPoint { path: resolve(&point.path), ..point });
    // The root is always present, but a chroot does not list it as a mount.
    let above = resolved.filter(|point| point.path.parent().is_some() && target.starts_with(&point.path));
    above.max_by_key(|point| point.path.components().count())
}

/// Whether a file system is mounted at `point`, or between it and `target`. A waiting automount does not count.
fn is_mounted(mountinfo: &[u8], point: &Path, target: &Path) -> bool {
    mountinfo.split(|byte| *byte == b'\n').any(|line| {
        let mut fields = line.split(|byte| *byte == b' ');
        let Some(path) = fields.nth(4).map(|path| unescape(path, b"\\", 3, 8)) else { return false };
        let kind = fields.skip_while(|field| *field != b"-").nth(1);
        kind != Some(b"autofs") && path.starts_with(point) && target.starts_with(&path)
    })
}

/// The absolute path without symbolic links. Unlike `canonicalize`, it also follows links to paths that do not exist.
pub fn resolve(path: &Path) -> PathBuf {
    fn follow(resolved: &mut PathBuf, path: &Path, links: &mut u32) {
        for component in path.components() {
            match component {
                Component::CurDir => {}
                Component::ParentDir => drop(resolved.pop()),
                component => {
                    resolved.push(component);
                    if *links < LINKS_MAX
                        && let Ok(link) = fs::read_link(&resolved)
                    {
                        *links += 1;
                        resolved.pop();
                        follow(resolved, &link, links);
                    }
                }
            }
        }
    }
    let mut resolved = PathBuf::new();
    follow(&mut resolved, &std::path::absolute(path).unwrap_or_else(|_| path.to_owned()), &mut 0);
    resolved
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn only_a_real_mount_at_or_below_the_point_counts() {
        let mountinfo = b"22 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n\
            30 22 0:40 / /mnt/auto rw shared:9 - autofs systemd-1 rw\n\
            31 22 0:41 / /mnt/my\\040nas rw - autofs systemd-1 rw\n\
            32 31 0:42 / /mnt/my\\040nas rw - nfs4 nas:/holm rw\n\
            33 22 8:17 / /mnt/off/usb rw - vfat /dev/sdb1 rw\n";
        for (point, target, expected) in [
            ("/mnt/auto", "/mnt/auto/holm", false),
            ("/mnt/my nas", "/mnt/my nas/holm", true),
            ("/mnt/off", "/mnt/off/holm", false),
            ("/mnt/off", "/mnt/off/usb/holm", true),
        ] {
            assert_eq!(is_mounted(mountinfo, Path::new(point), Path::new(target)), expected, "{target}");
        }
    }

    #[test]
    fn closest_mount_point_is_found_through_links() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().canonicalize().unwrap();
        symlink("mnt/nas/missing", root.join("dangling")).unwrap();
        symlink(root.join("mnt"), root.join("media")).unwrap();
        symlink("loop", root.join("loop")).unwrap();
        let found = |target: &str| {
            let point = |path| MountPoint { path, source: PathBuf::new(), command: String::new() };
            let points = ["/".into(), root.join("mnt"), root.join("media/nas/")].map(point);
            closest(points.into(), &resolve(&root.join(target))).map(|point| point.path)
        };
        assert_eq!(found("dangling/web"), Some(root.join("mnt/nas")));
        assert_eq!(found("other/../mnt/./nas"), Some(root.join("mnt/nas")));
        assert_eq!(found("mnt/nas2"), Some(root.join("mnt")));
        assert_eq!(found("loop/web"), None);
    }
}
