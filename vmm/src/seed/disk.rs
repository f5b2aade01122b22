//! The seed as a disk: a FAT file system labelled `CIDATA`, which cloud-init's NoCloud data source looks for.
//! Equal files give equal disks, byte by byte.

use std::fs::OpenOptions;
use std::io::{self, Cursor, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use fatfs::{FileSystem, FormatVolumeOptions, FsOptions};
use holm_model::VmId;

use super::{Files, Seed, files};
use crate::nic::Nic;

const LABEL: [u8; 11] = *b"CIDATA     ";
const MIB: usize = 1 << 20;
const SECTOR: usize = 512;

/// Replaces the seed disk at `path`. Only its owner may read it.
pub fn write(path: &Path, seed: &Seed, vm: VmId, name: &str, nics: &[Nic]) -> io::Result<()> {
    write_fat(path, LABEL, &contents(&files(seed, vm, name, nics)))
}

fn contents(files: &Files) -> Vec<(&str, &[u8])> {
    files.0.iter().map(|(name, text)| (*name, text.as_bytes())).collect()
}

/// Replaces the file at `path` with a FAT file system that contains `files`.
pub(crate) fn write_fat(path: &Path, label: [u8; 11], files: &[(&str, &[u8])]) -> io::Result<()> {
    let (used, size) = image(label, files)?;
    let temporary = path.with_extension("tmp");
    // A file that a crash left may belong to another user by now.
    let _ = std::fs::remove_file(&temporary);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
    // Most of the disk is unused, and stays a hole.
    file.write_all(&used)?;
    file.set_len(size as u64)?;
    std::fs::rename(&temporary, path)
}

/// Returns the beginning of the disk, after which it has only zeros, and its size.
fn image(label: [u8; 11], files: &[(&str, &[u8])]) -> io::Result<(Vec<u8>, usize)> {
    let content: usize = files.iter().map(|(_, content)| content.len()).sum();
    // Tables, the root directory and unused ends of clusters take less than half of a MiB.
    let size = (content + MIB / 2).next_multiple_of(MIB);
    let sectors = u32::try_from(size / SECTOR).map_err(io::Error::other)?;
    let mut disk = Cursor::new(Vec::new());
    fatfs::format_volume(&mut disk, FormatVolumeOptions::new().total_sectors(sectors).volume_label(label))?;
    disk.set_position(0);
    {
        let system = FileSystem::new(&mut disk, FsOptions::new())?;
        let root = system.root_dir();
        for (path, content) in files {
            for (end, _) in path.match_indices('/') {
                root.create_dir(&path[..end])?;
            }
            root.create_file(path)?.write_all(content)?;
        }
    }
    Ok((disk.into_inner(), size))
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn read(image: Vec<u8>, name: &str) -> String {
        let system = FileSystem::new(Cursor::new(image), FsOptions::new()).expect("file system");
        let mut text = String::new();
        system.root_dir().open_file(name).expect(name).read_to_string(&mut text).expect("text");
        text
    }

    fn seed_image(files: &Files) -> io::Result<Vec<u8>> {
        let (mut bytes, size) = image(LABEL, &contents(files))?;
        bytes.resize(size, 0);
        Ok(bytes)
    }

    #[test]
    fn only_the_used_part_of_a_disk_is_built() {
        let (used, size) = image(LABEL, &[("a/b/c", b"text".as_slice())]).expect("image");
        assert!(used.len() < size / 10, "{}", used.len());
        assert_eq!(read(used, "a/b/c"), "text");
    }

    #[test]
    fn seed_disk_holds_the_files_and_grows_with_them() {
        let vm = VmId(uuid::Uuid::from_u128(7));
        for (length, size) in [(3, MIB), (64 << 10, MIB), (2 * MIB, 3 * MIB)] {
            let user_data = "x".repeat(length);
            let seed = Seed { user_data: Some(user_data.clone()), ..Seed::default() };
            let files = files(&seed, vm, "web", &[]);
            let image = seed_image(&files).expect("image");
            assert_eq!(image.len(), size);
            assert_eq!(image, seed_image(&files).expect("again"), "the same bytes");
            assert_eq!(read(image.clone(), "user-data"), user_data);
            assert!(read(image, "meta-data").contains("\"local-hostname\": \"web\""));
        }
    }

    #[test]
    fn seed_disk_is_readable_by_its_owner_only() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let path = dir.path().join("seed.img");
        let vm = VmId(uuid::Uuid::from_u128(7));
        for _ in 0..2 {
            write(&path, &Seed::default(), vm, "web", &[]).expect("written");
        }
        assert_eq!(path.metadata().expect("seed").permissions().mode() & 0o777, 0o600);
        let expected = seed_image(&files(&Seed::default(), vm, "web", &[])).expect("image");
        assert!(std::fs::read(&path).expect("seed") == expected);
        assert_eq!(std::fs::read_dir(dir.path()).expect("list").count(), 1);
    }

    #[test]
    fn linux_finds_the_seed_disk_by_its_label() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let path = dir.path().join("seed.img");
        write(&path, &Seed::default(), VmId(uuid::Uuid::from_u128(7)), "web", &[]).expect("written");
        let output = std::process::Command::new("blkid").args(["-p", "-o", "export"]).arg(&path).output();
        let Ok(output) = output else {
            holm_testing::skip("label of the seed disk", "blkid is not installed");
            return;
        };
        let found = String::from_utf8_lossy(&output.stdout);
        assert!(found.contains("LABEL=CIDATA\n") && found.contains("TYPE=vfat\n"), "{found}");
    }
}
