//! Reads and writes the markers in disk files and backups.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, ensure};
use nix::errno::Errno;
use nix::unistd::{Whence, lseek};
use serde_json::Value;

use super::cli::PASSPHRASE;
use crate::history::disks::{Content, Disk, GIB, Saved};

pub const BLOCK_BYTES: u64 = 4096;
const BLOCK: usize = BLOCK_BYTES as usize;
/// The most data in one frame of a backup.
const FRAME_BYTES: usize = 4 << 20;

/// The `vms/` directory of each node, at a path that stays available while the node lacks it.
#[derive(Clone, Debug)]
pub struct Storage(pub BTreeMap<String, PathBuf>);

impl Storage {
    /// The path of a file that is named `NODE/PATH`.
    pub fn path(&self, file: &str) -> PathBuf {
        let (node, below) = file.split_once('/').expect("the name of a file begins with its node");
        self.0[node].join(below)
    }

    /// The names and sizes of all files.
    pub fn list(&self) -> Vec<(String, u64)> {
        let files = self.0.iter().flat_map(|(node, dir)| list(dir, node));
        // A node removes these caches by itself, some seconds after their disks.
        files.filter(|(file, _)| !file.contains("/backup-baselines/")).collect()
    }

    /// All disk files with their contents, by name.
    ///
    /// # Errors
    /// If a file cannot be read, for example because it has just been moved.
    pub fn disks(&self) -> Result<BTreeMap<String, Disk>> {
        let read = |(file, file_bytes): (String, u64)| {
            let content = Some(read_disk(&self.path(&file)).with_context(|| file.clone())?);
            Ok((
                file.clone(),
                Disk { size_gib: file_bytes / GIB, file, file_bytes, content, ..Disk::default() },
            ))
        };
        self.list().into_iter().filter(|(file, bytes)| is_disk(file, *bytes)).map(read).collect()
    }
}

/// Whether a file holds a disk, or a temporary copy of one.
pub fn is_disk(file: &str, bytes: u64) -> bool {
    bytes >= GIB || file.ends_with(".img") && !file.ends_with("/seed.img")
}

/// The names and sizes of the files below `dir`, in ascending order. Each name begins with `prefix`.
pub fn list(dir: &Path, prefix: &str) -> Vec<(String, u64)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let name = format!("{prefix}/{}", entry.file_name().to_string_lossy());
        match entry.metadata() {
            Ok(found) if found.is_dir() => files.extend(list(&entry.path(), &name)),
            Ok(found) if found.is_file() => files.push((name, found.len())),
            _ => {}
        }
    }
    files.sort_unstable();
    files
}

/// The bytes of a block with this marker.
pub fn block_of(marker: u64) -> Vec<u8> {
    [*b"marker: ", marker.to_le_bytes()].concat().repeat(BLOCK / 16)
}

/// Writes a marker, or zeros, into an existing file.
pub(super) fn write_block(path: &Path, block: u64, marker: Option<u64>) -> Result<()> {
    let bytes = marker.map_or_else(|| vec![0; BLOCK], block_of);
    let written = File::options()
        .write(true)
        .open(path)
        .and_then(|file| file.write_all_at(&bytes, block * BLOCK_BYTES));
    written.with_context(|| format!("cannot write {}", path.display()))
}

pub(super) fn read_disk(path: &Path) -> Result<Content> {
    let (file, mut content, mut end) = (File::open(path)?, Content::new(), 0);
    loop {
        let start = match lseek(&file, end, Whence::SeekData) {
            Err(Errno::ENXIO) => return Ok(content),
            start => start?,
        };
        end = lseek(&file, start, Whence::SeekHole)?.min(start + FRAME_BYTES as i64);
        let mut bytes = vec![0; usize::try_from(end - start)?];
        file.read_exact_at(&mut bytes, start as u64)?;
        content.extend(markers(&bytes, start as u64));
    }
}

/// The markers in `bytes`, which begin at `offset` of their disk.
fn markers(bytes: &[u8], offset: u64) -> impl Iterator<Item = (u64, u64)> {
    static ZEROS: [u8; BLOCK] = [0; BLOCK];
    let blocks = (offset / BLOCK_BYTES..).zip(bytes.chunks(BLOCK));
    blocks.filter(|(_, block)| **block != ZEROS[..block.len()]).map(|(at, block)| {
        let marker = block.get(8..16).and_then(|bytes| bytes.try_into().ok()).map_or(0, u64::from_le_bytes);
        (at, if *block == *block_of(marker) { marker } else { 0 })
    })
}

/// The folder of the only backup in `place`.
pub(super) fn backup_folder(place: &Path) -> Result<PathBuf> {
    let files = list(place, ".");
    let folder = files.iter().find_map(|(file, _)| file.strip_prefix("./")?.strip_suffix("/vm.json"));
    Ok(place.join(folder.context("there is no vm.json")?))
}

/// Reads the only backup in `place`.
pub(super) fn read_backup(place: &Path) -> Result<Saved> {
    let folder = backup_folder(place)?;
    let key = String::from_utf8(decrypt(&folder.join("key.age"), PASSPHRASE)?)?;
    let read = |name: &str| decrypt(&folder.join(format!("{name}.age")), &key);
    let record: Value = serde_json::from_slice(&read("vm.json")?)?;
    let mut saved = Saved { root: unpack(&read("disk.raw.zst")?)?, ..Saved::default() };
    for (number, volume) in (1..).zip(record["volumes"].as_array().into_iter().flatten()) {
        let serial = volume["serial"].as_str().context("a volume has no serial number")?;
        saved.volumes.insert(serial.to_owned(), unpack(&read(&format!("volume-{number}.raw.zst"))?)?);
    }
    Ok(saved)
}

fn decrypt(path: &Path, passphrase: &str) -> Result<Vec<u8>> {
    let file = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    let mut identity = age::scrypt::Identity::new(passphrase.into());
    // The default depends on the load of the machine.
    identity.set_max_work_factor(20);
    age::decrypt(&identity, &file).with_context(|| format!("cannot decrypt {}", path.display()))
}

/// Reads a snapshot that restic has restored to `folder`.
pub(super) fn read_snapshot(folder: &Path) -> Result<Saved> {
    let record: Value = serde_json::from_slice(&fs::read(folder.join("vm.json"))?)?;
    let disk = |name: &str| {
        let path = folder.join("disks").join(name);
        anyhow::Ok(Disk::new(path.metadata()?.len() / GIB, Some(read_disk(&path)?)))
    };
    let mut saved = Saved { root: disk("root.raw")?, ..Saved::default() };
    for (number, volume) in (1..).zip(record["volumes"].as_array().into_iter().flatten()) {
        let serial = volume["serial"].as_str().context("a volume has no serial number")?;
        saved.volumes.insert(serial.to_owned(), disk(&format!("volume-{number}.raw"))?);
    }
    Ok(saved)
}

/// Holes are series of equal frames, of which only the first is decoded.
fn unpack(packed: &[u8]) -> Result<Disk> {
    let (mut rest, mut hole, mut content, mut offset) = (packed, (&[][..], 0), Content::new(), 0);
    while !rest.is_empty() {
        let length =
            zstd::zstd_safe::find_frame_compressed_size(rest).map_err(|_| anyhow!("a frame is damaged"))?;
        let frame;
        (frame, rest) = rest.split_at(length);
        if frame == hole.0 {
            offset += hole.1;
            continue;
        }
        let (bytes, known) = (zstd::bulk::decompress(frame, FRAME_BYTES)?, content.len());
        content.extend(markers(&bytes, offset));
        offset += bytes.len() as u64;
        if content.len() == known {
            hole = (frame, bytes.len() as u64);
        }
    }
    ensure!(offset.is_multiple_of(GIB), "a saved disk has {offset} bytes");
    Ok(Disk::new(offset / GIB, Some(content)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_are_read_back_and_damage_is_visible() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(GIB).unwrap();
        for (block, marker) in [(1, Some(7)), (2, Some(8)), (2, None), (300, Some(9)), (262_143, Some(10))] {
            write_block(file.path(), block, marker).unwrap();
        }
        file.as_file().write_all_at(b"x", 300 * BLOCK_BYTES + 4000).unwrap();
        assert_eq!(read_disk(file.path()).unwrap(), [(1, 7), (300, 0), (262_143, 10)]);
    }
}
