//! The mount points that the administrator has configured in fstab or in systemd units.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

/// A distribution's own units, such as `tmp.mount`, are often unused. They count only when they are enabled in one of these.
const UNIT_DIRS: [&str; 4] =
    ["/etc/systemd/system", "/run/systemd/system", "/run/systemd/transient", "/usr/local/lib/systemd/system"];

pub struct MountPoint {
    pub path: PathBuf,
    /// The file that configures it.
    pub source: PathBuf,
    /// The command that mounts it.
    pub command: String,
}

/// Files that are missing or unreadable configure no mount points.
pub fn read() -> Vec<MountPoint> {
    // mount(8) reads the same variable.
    let fstab = PathBuf::from(std::env::var_os("LIBMOUNT_FSTAB").unwrap_or_else(|| "/etc/fstab".into()));
    let mut points: Vec<_> = UNIT_DIRS.iter().flat_map(|dir| units(Path::new(dir))).collect();
    points.extend(fstab_entries(&fs::read(&fstab).unwrap_or_default(), &fstab));
    points
}

fn fstab_entries(text: &[u8], source: &Path) -> Vec<MountPoint> {
    let entry = |line: &[u8]| {
        let mut fields = line.split(u8::is_ascii_whitespace).filter(|field| !field.is_empty());
        let (device, path) = (fields.next()?, unescape(fields.next()?, b"\\", 3, 8));
        let is_mount = !device.starts_with(b"#") && path.is_absolute() && fields.next() != Some(b"swap");
        let command = format!("mount {}", quoted(&path.to_string_lossy()));
        is_mount.then(|| MountPoint { path, source: source.to_owned(), command })
    };
    text.split(|byte| *byte == b'\n').filter_map(entry).collect()
}

/// The units in `dir` and those that it enables. systemd requires the name of a unit to encode its mount point.
fn units(dir: &Path) -> Vec<MountPoint> {
    let mut points = Vec::new();
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let (source, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        match name.rsplit_once('.') {
            Some((_, "wants" | "requires")) => points.extend(units(&source)),
            Some((stem, "mount" | "automount")) if !is_masked(&source) => {
                let path = unescape(format!("/{}", stem.replace('-', "/")).as_bytes(), b"\\x", 2, 16);
                points.push(MountPoint {
                    path,
                    source,
                    command: format!("systemctl start {}", quoted(&name)),
                });
            }
            _ => {}
        }
    }
    points
}

/// A masked unit is empty or a link to /dev/null.
fn is_masked(unit: &Path) -> bool {
    !fs::metadata(unit).is_ok_and(|meta| meta.len() > 0)
}

fn quoted(word: &str) -> String {
    if word.chars().all(|c| c.is_alphanumeric() || "/-_.".contains(c)) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// Decodes bytes that are written as `prefix` and a number of `digits`, such as `\040` or `\x20`.
pub fn unescape(mut text: &[u8], prefix: &[u8], digits: usize, radix: u32) -> PathBuf {
    let mut bytes = Vec::new();
    while let [first, rest @ ..] = text {
        let escaped = text.strip_prefix(prefix).and_then(|after| {
            let (number, rest) = after.split_at_checked(digits)?;
            Some((u8::from_str_radix(str::from_utf8(number).ok()?, radix).ok()?, rest))
        });
        let (byte, rest) = escaped.unwrap_or((*first, rest));
        bytes.push(byte);
        text = rest;
    }
    OsString::from_vec(bytes).into()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn fstab_is_read_as_people_write_it() {
        let fstab = b"# /dev/sdb1 /mnt/old ext4\n  #nas:/a /mnt/old nfs\n\n/swapfile none swap sw 0 0\n\
            /dev/sda2 /swap swap sw\n\t//nas/a\\040b\t/mnt/my\\040nas/  cifs noauto,nofail 0 0\r\n\
            # caf\xe9\nLABEL=usb /media/usb auto";
        let commands: Vec<_> =
            fstab_entries(fstab, Path::new("")).into_iter().map(|point| point.command).collect();
        assert_eq!(commands, ["mount '/mnt/my nas/'", "mount /media/usb"]);
    }

    #[test]
    fn units_count_unless_they_are_masked() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("multi-user.target.wants")).unwrap();
        for name in
            [r"mnt-my\x20nas\x2d2.mount", "multi-user.target.wants/srv-a.b.automount", "holmd.service"]
        {
            fs::write(dir.path().join(name), "[Unit]\n").unwrap();
        }
        symlink("/dev/null", dir.path().join("tmp.mount")).unwrap();
        let mut paths: Vec<_> = units(dir.path()).into_iter().map(|point| point.path).collect();
        paths.sort();
        assert_eq!(paths, ["/mnt/my nas-2", "/srv/a.b"].map(PathBuf::from));
    }
}
