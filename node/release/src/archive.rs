//! The archive of a release: a tar file in zstd, with one folder that contains a manifest and the programs.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};

use serde::Deserialize;
use tar::EntryType;

use crate::error::{Error, failed};
use crate::version;

pub const MANIFEST: &str = "manifest.json";
pub const DAEMON: &str = "holmd";
pub const CLI: &str = "holm";
pub const SHIM: &str = "holmd-shim";
/// The folder with `cloud-hypervisor` and `CLOUDHV.fd`. Archives of 0.7.0 and earlier can lack it.
pub const HYPERVISOR_DIR: &str = "hypervisor";
pub const HYPERVISOR: &str = "hypervisor/cloud-hypervisor";
/// The same folder below the prefix of a package or a tarball.
pub const PACKAGED_HYPERVISOR_DIR: &str = "lib/holm/hypervisor";

pub const UNPACKED_BYTES_MAX: u64 = 4 << 30;
const ENTRIES_MAX: usize = 1_000;
const MANIFEST_BYTES_MAX: u64 = 64 << 10;
/// The file system often has the Raft log too.
const RESERVE_BYTES: u64 = 256 << 20;

/// Later releases may add fields.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Manifest {
    pub version: String,
    /// As `uname -m` prints it.
    pub architecture: String,
}

/// Reads the whole archive, and writes nothing.
pub fn inspect(archive: &Path) -> Result<Manifest, Error> {
    read(archive, &mut |_, _, _| Ok(()))
}

/// Writes the content of the archive's folder into the new directory `dir`, and syncs it.
pub(crate) fn unpack(archive: &Path, dir: &Path) -> Result<Manifest, Error> {
    let mut dirs = BTreeSet::from([dir.to_owned()]);
    let manifest = read(archive, &mut |name, size_bytes, content| {
        let path = dir.join(name);
        dirs.extend(path.ancestors().skip(1).take_while(|it| *it != dir).map(Path::to_owned));
        check_space(dir, size_bytes)?;
        write(&path, content)
    })?;
    for dir in &dirs {
        fs::set_permissions(dir, Permissions::from_mode(0o755)).map_err(failed("change", dir))?;
        File::open(dir).and_then(|dir| dir.sync_all()).map_err(failed("sync", dir))?;
    }
    Ok(manifest)
}

pub(crate) fn check_space(dir: &Path, size_bytes: u64) -> Result<(), Error> {
    let space = nix::sys::statvfs::statvfs(dir).map_err(|error| failed("examine", dir)(error.into()))?;
    match (size_bytes + RESERVE_BYTES).saturating_sub(space.blocks_available() * space.fragment_size()) {
        0 => Ok(()),
        missing => Err(Error::NoSpace { dir: dir.to_owned(), needed_mib: missing.div_ceil(1 << 20) }),
    }
}

/// Every file is executable, because Windows and some copies lose the modes. None gets special bits.
fn write(path: &Path, content: &mut dyn Read) -> Result<(), Error> {
    path.parent().map_or(Ok(()), fs::create_dir_all).map_err(failed("create", path))?;
    let (mut file, mut buffer) = (File::create_new(path).map_err(failed("create", path))?, vec![0; 1 << 20]);
    while let count @ 1.. = content.read(&mut buffer).map_err(Error::Damaged)? {
        file.write_all(&buffer[..count]).map_err(failed("write", path))?;
    }
    file.set_permissions(Permissions::from_mode(0o755))
        .and_then(|()| file.sync_all())
        .map_err(failed("write", path))
}

/// Gets a file's name within the folder, its size and its content.
type Visitor<'a> = dyn FnMut(&Path, u64, &mut dyn Read) -> Result<(), Error> + 'a;

fn read(archive: &Path, visit: &mut Visitor<'_>) -> Result<Manifest, Error> {
    let file = File::open(archive).map_err(failed("open", archive))?;
    let mut tar =
        tar::Archive::new(zstd::Decoder::new(file).map_err(Error::Damaged)?.take(2 * UNPACKED_BYTES_MAX));
    let (mut folder, mut names, mut manifest, mut total_bytes) = (None, BTreeSet::new(), Vec::new(), 0_u64);
    for (index, entry) in tar.entries().map_err(Error::Damaged)?.enumerate() {
        let mut entry = entry.map_err(Error::Damaged)?;
        let (kind, size_bytes) = (entry.header().entry_type(), entry.size());
        total_bytes = total_bytes.saturating_add(size_bytes);
        if index >= ENTRIES_MAX || total_bytes > UNPACKED_BYTES_MAX {
            let limit = format!("it has more than {ENTRIES_MAX} files or {} GiB", UNPACKED_BYTES_MAX >> 30);
            return Err(Error::NotARelease(limit));
        }
        if kind == EntryType::XGlobalHeader {
            continue;
        }
        let path = entry.path().map_err(Error::Damaged)?.into_owned();
        let Some(name) = within_folder(&path, kind.is_dir(), &mut folder)? else { continue };
        if !kind.is_file() {
            return Err(Error::NotARelease(format!("{path:?} is a link or a special file")));
        }
        if !names.insert(name.clone()) {
            return Err(Error::NotARelease(format!("it contains {path:?} twice")));
        }
        if name == Path::new(MANIFEST) && size_bytes <= MANIFEST_BYTES_MAX {
            entry.read_to_end(&mut manifest).map_err(Error::Damaged)?;
            visit(&name, size_bytes, &mut manifest.as_slice())?;
        } else {
            visit(&name, size_bytes, &mut entry)?;
        }
    }
    // The checksum of the compressed stream is at its end.
    io::copy(&mut tar.into_inner(), &mut io::sink()).map_err(Error::Damaged)?;
    if let Some(missing) = [MANIFEST, DAEMON, CLI].into_iter().find(|name| !names.contains(Path::new(name))) {
        return Err(Error::NotARelease(format!("its folder has no file {missing}")));
    }
    parse(&manifest)
}

/// The name of a file below the archive's only folder. None for a directory.
fn within_folder(path: &Path, is_dir: bool, folder: &mut Option<PathBuf>) -> Result<Option<PathBuf>, Error> {
    let outside = || Error::Outside(path.to_string_lossy().into_owned());
    let parts: Vec<Component<'_>> = path.components().filter(|part| *part != Component::CurDir).collect();
    if !parts.iter().all(|part| matches!(part, Component::Normal(_))) {
        return Err(outside());
    }
    match parts.as_slice() {
        [] if is_dir => Ok(None),
        [first, rest @ ..] if is_dir || !rest.is_empty() => {
            if folder.get_or_insert_with(|| first.as_os_str().into()).as_os_str() != first.as_os_str() {
                return Err(outside());
            }
            Ok((!is_dir).then(|| rest.iter().collect()))
        }
        _ => Err(outside()),
    }
}

fn parse(bytes: &[u8]) -> Result<Manifest, Error> {
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    let manifest: Manifest = serde_json::from_slice(bytes)
        .map_err(|error| Error::NotARelease(format!("{MANIFEST} is invalid ({error})")))?;
    if !version::is_valid(&manifest.version) {
        let example = format!(
            "{:?} is not a version such as 0.5.1 of at most {} characters",
            manifest.version,
            version::BYTES_MAX
        );
        return Err(Error::NotARelease(example));
    }
    Ok(manifest)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A release of `version` with one more entry, whose name is written without any check.
    pub(crate) fn archive(dir: &Path, version: &str, extra: (&str, EntryType)) -> PathBuf {
        let manifest = format!(r#"{{"version": "{version}", "architecture": "{}"}}"#, std::env::consts::ARCH);
        let mut tar = tar::Builder::new(Vec::new());
        let files =
            ["./holm-1/manifest.json", "holm-1/holmd", "holm-1/holm"].map(|name| (name, EntryType::Regular));
        for (name, kind) in files.into_iter().chain([extra]) {
            let mut header = tar::Header::new_old();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_entry_type(kind);
            header.set_size(manifest.len() as u64);
            header.set_cksum();
            tar.append(&header, manifest.as_bytes()).unwrap();
        }
        let path = dir.join("release.tar.zst");
        fs::write(&path, zstd::encode_all(tar.into_inner().unwrap().as_slice(), 1).unwrap()).unwrap();
        path
    }

    pub(crate) const PLAIN: (&str, EntryType) = ("holm-1/hypervisor/cloud-hypervisor", EntryType::Regular);

    #[test]
    fn paths_outside_the_folder_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["../evil", "holm-1/../../evil", "/etc/evil", "other/evil", "evil"] {
            let refusal = inspect(&archive(dir.path(), "1.0.0", (name, EntryType::Regular)));
            assert!(matches!(&refusal, Err(Error::Outside(path)) if path == name), "{refusal:?}");
        }
    }

    #[test]
    fn links_repeated_files_and_invalid_versions_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        for (version, extra) in [
            ("1.0.0", ("holm-1/link", EntryType::Symlink)),
            ("1.0.0", ("holm-1/link", EntryType::Link)),
            ("1.0.0", ("holm-1/holmd", EntryType::Regular)),
            ("../1.0.0", PLAIN),
        ] {
            let refusal = inspect(&archive(dir.path(), version, extra));
            assert!(matches!(refusal, Err(Error::NotARelease(_))), "{extra:?}: {refusal:?}");
        }
    }

    #[test]
    fn archive_that_is_cut_at_any_byte_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = archive(dir.path(), "1.0.0", PLAIN);
        assert_eq!(inspect(&path).unwrap().version, "1.0.0");
        let whole = fs::read(&path).unwrap();
        for length in 1..whole.len() {
            fs::write(&path, &whole[..length]).unwrap();
            assert!(matches!(inspect(&path), Err(Error::Damaged(_))), "{length}");
        }
    }
}
