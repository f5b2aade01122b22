//! The additions to the jail of a VMM whose program is a script. A script can compute the path of the real program, so it also sees the
//! public parts of `/opt`.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const BYTES_MAX: u64 = 64 << 10;

/// The programs and public files that a script names by absolute paths, and the targets of those that are links. None if `program` is
/// not a script.
pub fn named_files(program: &Path) -> Option<BTreeSet<PathBuf>> {
    let (mut file, mut magic, mut bytes) = (File::open(program).ok()?, [0; 2], Vec::new());
    file.read_exact(&mut magic).ok()?;
    if &magic != b"#!" {
        return None;
    }
    file.take(BYTES_MAX).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words =
        lines.flat_map(|line| line.split(|c: char| c.is_whitespace() || "\"'`=;&|<>(){}".contains(c)));
    let is_usable = |path: &Path| {
        !["/proc", "/sys", "/dev"].iter().any(|dir| path.starts_with(dir))
            && path.metadata().is_ok_and(|file| file.is_file() && file.mode() & 0o104 != 0)
    };
    let files = words.map(Path::new).filter(|path| path.is_absolute() && is_usable(path));
    Some(files.flat_map(|path| [Some(path.to_owned()), path.canonicalize().ok()]).flatten().collect())
}

/// The largest public parts of `path` that contain none of `own`. The jail mounts those itself, and a private directory of the host
/// above one of them would hide it.
pub(super) fn public_parts(path: &Path, own: &[&PathBuf]) -> Vec<PathBuf> {
    if !path.metadata().is_ok_and(|it| (it.is_dir() || it.is_file()) && it.mode() & 0o005 != 0) {
        return Vec::new();
    }
    if !own.iter().any(|it| it.starts_with(path)) {
        return vec![path.to_owned()];
    }
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    entries.flat_map(|entry| public_parts(&entry.path(), own)).collect()
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn script_gets_no_private_data() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().canonicalize().unwrap();
        fs::set_permissions(&root, Permissions::from_mode(0o755)).unwrap();
        let text = format!("#!/none\n# {0}/old\n. {0}/secret\nexec \"{0}/vmm\" \"$@\"\n", root.display());
        let [script, old, _, vmm] = [("script", 0o755), ("old", 0o755), ("secret", 0o600), ("vmm", 0o700)]
            .map(|(name, mode)| {
                let path = root.join(name);
                fs::write(&path, if name == "script" { text.as_str() } else { "" }).unwrap();
                fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
                path
            });
        assert_eq!(named_files(&vmm), None);
        assert_eq!(named_files(&std::env::current_exe().unwrap()), None);
        assert_eq!(named_files(&script), Some([vmm].into()));
        assert_eq!(public_parts(&root, &[&script]), [old]);
    }
}
