//! Reads the archives of Proxmox's `vzdump`. A header lists the VM's configuration and its disks. Extents follow, each with up to
//! 59 clusters of any disk in any order. Every cluster of a disk appears exactly once, so a truncated archive is always noticed.
//!
//! The format has checksums for the header and for the list of each extent, but not for the data.

use std::collections::BTreeMap;
use std::io;

use md5::{Digest, Md5};

use super::assemble::LIMIT_BYTES;
use super::part::{Part, number::*};
use super::{Format, Refusal, qcow2_writer};

const WHAT: &str = "vzdump archive";
const MAGIC: &[u8] = b"VMA\0";
const BLOCK_BYTES: usize = 4096;
const CLUSTER_BYTES: u64 = qcow2_writer::CLUSTER_BYTES as u64;
const EXTENT_HEADER_BYTES: u64 = 512;
const CLUSTERS_PER_EXTENT: u64 = 59;
/// The positions of the header's tables. The strings that they refer to follow them.
const CONFIG_NAMES: usize = 2044;
const CONFIG_DATA: usize = 3068;
const DEVICES: usize = 4096;
const TABLES_END: usize = 12288;
const HEADER_BYTES_MAX: usize = 32 << 20;
/// The index takes 16 bytes of memory for each cluster with data. This allows 1 TiB of data.
const CLUSTERS_MAX: usize = 1 << 24;
/// The guest's memory, which has no fixed size.
const MEMORY_STREAM: &str = "vmstate";

pub(super) struct Archive {
    /// The file `qemu-server.conf`.
    pub config: Option<String>,
    pub disks: Vec<Disk>,
    /// The names of everything else, such as the firewall's rules.
    pub other_files: Vec<String>,
}

pub(super) struct Disk {
    /// The key of the disk in the configuration, such as `scsi0`.
    pub name: String,
    size_bytes: u64,
    clusters: Vec<Cluster>,
    archive: Part,
}

/// A cluster with data. The blocks whose bit is set in `mask` are stored in a row, and the others are zero.
struct Cluster {
    number: u32,
    mask: u16,
    at: u64,
}

/// A disk while the extents are read.
struct Stream {
    disk: Disk,
    /// One bit for each cluster.
    seen: Vec<u8>,
    missing: u64,
}

pub(super) fn is_archive(part: &Part) -> Result<bool, Refusal> {
    Ok(part.up_to(0, MAGIC.len())? == MAGIC)
}

/// Reads the header and the lists of all extents.
pub(super) fn open(part: &Part) -> Result<Archive, Refusal> {
    let header = read_header(part)?;
    let mut streams = streams(part, &header)?;
    let (mut at, mut indexed) = (header.len() as u64, 0);
    while at < part.len() {
        at = read_extent(part, at, &header[8..24], &mut streams, &mut indexed)?;
    }
    let mut disks = Vec::new();
    let mut other_files =
        Vec::from_iter(streams.values().any(Option::is_none).then(|| MEMORY_STREAM.to_owned()));
    for Stream { mut disk, missing, .. } in streams.into_values().flatten() {
        if missing > 0 {
            return Err(incomplete(&disk.name));
        }
        disk.clusters.sort_unstable_by_key(|cluster| cluster.number);
        disks.push(disk);
    }
    let text = |table: usize, index: usize| string(&header, be32(&header, table + 4 * index));
    let index = (0..256).find(|index| text(CONFIG_NAMES, *index).as_deref() == Some("qemu-server.conf"));
    other_files
        .extend((0..256).filter(|other| Some(*other) != index).filter_map(|other| text(CONFIG_NAMES, other)));
    Ok(Archive { config: index.and_then(|index| text(CONFIG_DATA, index)), disks, other_files })
}

impl Disk {
    /// Writes the disk as a qcow2 file, whose size follows that of the data.
    pub fn write_to(&self, target: &mut dyn io::Write) -> io::Result<()> {
        let numbers: Vec<u32> = self.clusters.iter().map(|cluster| cluster.number).collect();
        qcow2_writer::write_tables(target, self.size_bytes, &numbers)?;
        for Cluster { mask, at, .. } in &self.clusters {
            let stored = self.archive.bytes(Format::Raw, *at, mask.count_ones() as usize * BLOCK_BYTES);
            let stored = stored.map_err(io::Error::other)?;
            let mut blocks = stored.as_chunks::<BLOCK_BYTES>().0.iter();
            for bit in 0..u16::BITS {
                let block = if mask >> bit & 1 == 1 { blocks.next() } else { None };
                target.write_all(block.unwrap_or(&[0; BLOCK_BYTES]))?;
            }
        }
        Ok(())
    }
}

fn read_header(part: &Part) -> Result<Vec<u8>, Refusal> {
    let tables = read(part, 0, TABLES_END)?;
    let size_bytes = be32(&tables, 56) as usize;
    if !(TABLES_END..=HEADER_BYTES_MAX).contains(&size_bytes) {
        return Err(Refusal::damaged(WHAT, "its header has an invalid size"));
    }
    let mut header = read(part, 0, size_bytes)?;
    if !has_valid_checksum(&mut header, 32) {
        return Err(Refusal::damaged(WHAT, "its header has a wrong checksum"));
    }
    match be32(&header, 4) {
        1 => Ok(header),
        version => Err(Refusal::Archive {
            what: format!("{WHAT} has version {version}, but Holm reads only version 1"),
            advice: "Unpack it with `vma extract` on Proxmox, and import its disks",
        }),
    }
}

/// The devices by their number. The guest's memory is `None`.
fn streams(part: &Part, header: &[u8]) -> Result<BTreeMap<u8, Option<Stream>>, Refusal> {
    let mut streams = BTreeMap::new();
    // This limits the memory that a short file can claim.
    let mut possible_clusters = part.len() / EXTENT_HEADER_BYTES * CLUSTERS_PER_EXTENT;
    for device in 1..=u8::MAX {
        let entry = DEVICES + 32 * usize::from(device);
        let size_bytes = be64(header, entry + 8);
        if size_bytes == 0 {
            continue;
        }
        let name = string(header, be32(header, entry))
            .ok_or_else(|| Refusal::damaged(WHAT, "a disk has no name"))?;
        if name == MEMORY_STREAM {
            streams.insert(device, None);
            continue;
        }
        if size_bytes > LIMIT_BYTES {
            return Err(Refusal::TooLarge { size_bytes, limit_bytes: LIMIT_BYTES });
        }
        let name: String =
            name.trim_start_matches("drive-").chars().filter(char::is_ascii_alphanumeric).take(32).collect();
        let missing = size_bytes.div_ceil(CLUSTER_BYTES);
        possible_clusters = possible_clusters.checked_sub(missing).ok_or_else(|| incomplete(&name))?;
        let disk = Disk { name, size_bytes, clusters: Vec::new(), archive: part.clone() };
        streams.insert(device, Some(Stream { disk, seen: vec![0; missing.div_ceil(8) as usize], missing }));
    }
    Ok(streams)
}

/// Adds the clusters of the extent at `at` to their disks. Returns the position of the next extent.
fn read_extent(
    part: &Part,
    at: u64,
    archive_id: &[u8],
    streams: &mut BTreeMap<u8, Option<Stream>>,
    indexed: &mut usize,
) -> Result<u64, Refusal> {
    let damaged = |why: &str| Refusal::damaged(WHAT, format!("the extent at byte {at} {why}"));
    let mut header = read(part, at, EXTENT_HEADER_BYTES as usize)?;
    if !header.starts_with(b"VMAE") || !has_valid_checksum(&mut header, 24) {
        return Err(damaged("has a wrong checksum"));
    }
    if &header[8..24] != archive_id {
        return Err(damaged("belongs to another archive"));
    }
    let mut data_at = at + EXTENT_HEADER_BYTES;
    let end = data_at + u64::from(u16::from_be_bytes([header[6], header[7]])) * BLOCK_BYTES as u64;
    if end > part.len() {
        return Err(cut_short(part, end));
    }
    for entry in header[40..].as_chunks::<8>().0.iter().filter(|entry| entry[3] != 0) {
        let (mask, number) = (u16::from_be_bytes([entry[0], entry[1]]), be32(entry, 4));
        let stream = streams.get_mut(&entry[3]).ok_or_else(|| damaged("refers to an unknown disk"))?;
        if let Some(Stream { disk, seen, missing }) = stream {
            if u64::from(number) * CLUSTER_BYTES >= disk.size_bytes {
                return Err(damaged("has data beyond the end of a disk"));
            }
            let (byte, bit) = (&mut seen[number as usize / 8], 1 << (number % 8));
            if *byte & bit != 0 {
                return Err(damaged("repeats a part of a disk"));
            }
            *byte |= bit;
            *missing -= 1;
            if mask != 0 {
                disk.clusters.push(Cluster { number, mask, at: data_at });
                *indexed += 1;
            }
        }
        data_at += u64::from(mask.count_ones()) * BLOCK_BYTES as u64;
    }
    if *indexed > CLUSTERS_MAX {
        return Err(Refusal::Archive {
            what: format!("{WHAT} has more than 1 TiB of data"),
            advice: "Unpack it with `vma extract` on Proxmox, and import its disks",
        });
    }
    if data_at == end { Ok(end) } else { Err(damaged("has a wrong length")) }
}

/// The MD5 digest at `at` is computed with zeros in its place.
fn has_valid_checksum(bytes: &mut [u8], at: usize) -> bool {
    let stated = bytes[at..at + 16].to_vec();
    bytes[at..at + 16].fill(0);
    Md5::digest(bytes)[..] == stated[..]
}

/// The string at `offset` in the header's buffer. Its length precedes it.
fn string(header: &[u8], offset: u32) -> Option<String> {
    let rest = header
        .get(be32(header, 48) as usize + offset as usize..)
        .filter(|rest| offset > 0 && rest.len() >= 2)?;
    let bytes = rest[2..].get(..usize::from(le16(rest, 0)))?;
    Some(String::from_utf8_lossy(bytes).trim_end_matches('\0').to_owned())
}

fn read(part: &Part, at: u64, len: usize) -> Result<Vec<u8>, Refusal> {
    let bytes = part.up_to(at, len)?;
    if bytes.len() == len { Ok(bytes) } else { Err(cut_short(part, at + len as u64)) }
}

fn cut_short(part: &Part, needed_bytes: u64) -> Refusal {
    Refusal::CutShort { what: WHAT.to_owned(), needed_bytes, got_bytes: part.len() }
}

fn incomplete(disk: &str) -> Refusal {
    Refusal::Archive {
        what: format!("{WHAT} is truncated, because a part of its disk {disk} is missing"),
        advice: "Copy it again, or make a new backup",
    }
}
