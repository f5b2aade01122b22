//! qcow2: clusters through two levels of tables. By QEMU's `docs/interop/qcow2`.

use super::budget::Budget;
use super::part::{Part, number::*};
use super::run::{Data, Layout, Method, Run};
use super::{Format, Refusal};

const FORMAT: Format = Format::Qcow2;
/// QEMU's own limit of the first-level table.
const MAX_L1_BYTES: u64 = 32 << 20;
/// Longest name of a backing file.
const MAX_NAME: u32 = 1023;
/// Bits 9 to 55 of a table entry: where a table or cluster begins in the file.
const OFFSET: u64 = 0x00ff_ffff_ffff_fe00;
const COMPRESSED: u64 = 1 << 62;
const ZERO: u64 = 1;

/// Bits of the incompatible features.
const CORRUPT: u64 = 1 << 1;
const EXTERNAL_DATA: u64 = 1 << 2;
const COMPRESSION_TYPE: u64 = 1 << 3;
const EXTENDED_L2: u64 = 1 << 4;
const KNOWN: u64 = 0b1_1111;

fn damaged(why: &str) -> Refusal {
    Refusal::damaged(format!("{FORMAT} disk"), why)
}

fn unusable(why: impl Into<String>, advice: &'static str) -> Refusal {
    Refusal::Unusable { format: FORMAT, why: why.into(), advice }
}

/// Finds the disk's data in the file.
pub(super) fn open(part: &Part) -> Result<Layout<'_>, Refusal> {
    let header = Header::read(part)?;
    let mut budget = Budget::new(FORMAT, part.len());
    let (size_bytes, cluster) = (header.size_bytes, 1 << header.cluster_bits);
    let entry_bytes = if header.extended { 16 } else { 8 };
    let clusters_of_table = cluster / entry_bytes;
    let tables = size_bytes.div_ceil(cluster * clusters_of_table);
    let l1_bytes = tables.checked_mul(8).filter(|bytes| *bytes <= MAX_L1_BYTES);
    let l1_bytes = l1_bytes.filter(|_| tables <= u64::from(header.l1_entries));
    let l1_bytes = l1_bytes.ok_or_else(|| damaged("its first-level table does not match its size"))?;
    let l1 = part.bytes(FORMAT, header.l1_at, l1_bytes as usize)?;
    let of_table = move |index: u64| -> Result<Vec<Run>, Refusal> {
        let at = be64(&l1, index as usize * 8) & OFFSET;
        if at == 0 {
            return Ok(Vec::new());
        }
        if !at.is_multiple_of(cluster) {
            return Err(damaged("a second-level table is not aligned to a cluster"));
        }
        budget.take(cluster)?;
        let table = part.bytes(FORMAT, at, cluster as usize)?;
        let mut runs = Vec::new();
        for (n, entry) in table.chunks_exact(entry_bytes as usize).enumerate() {
            let guest = (index * clusters_of_table + n as u64) * cluster;
            if guest >= size_bytes {
                break;
            }
            header.runs_of(entry, guest, &mut runs, &mut budget)?;
        }
        Ok(runs)
    };
    let runs = (0..tables).map(of_table).flat_map(|runs| match runs {
        Ok(runs) => runs.into_iter().map(Ok).collect::<Vec<_>>(),
        Err(refusal) => vec![Err(refusal)],
    });
    Ok(Layout { size_bytes, runs: Box::new(runs) })
}

struct Header {
    cluster_bits: u32,
    size_bytes: u64,
    l1_entries: u32,
    l1_at: u64,
    extended: bool,
    method: Method,
}

impl Header {
    fn read(part: &Part) -> Result<Self, Refusal> {
        let mut header = part.bytes(FORMAT, 0, 72)?;
        let version = be32(&header, 4);
        if !matches!(version, 2 | 3) {
            return Err(damaged("its version is neither 2 nor 3"));
        }
        // Fields that version 2 does not have are zero.
        header.resize(112, 0);
        if version == 3 {
            header = part.bytes(FORMAT, 0, 104)?;
            if be32(&header, 100) > 104 {
                header = part.bytes(FORMAT, 0, 112)?;
            }
            header.resize(112, 0);
        }
        let features = be64(&header, 72);
        refuse_backing_file(part, &header)?;
        match be32(&header, 32) {
            0 => {}
            1 => {
                return Err(unusable(
                    "is encrypted (AES)",
                    "Decrypt it with `qemu-img convert`, and import the result",
                ));
            }
            _ => {
                return Err(unusable(
                    "is encrypted (LUKS)",
                    "Decrypt it with `qemu-img convert`, and import the result",
                ));
            }
        }
        if features & EXTERNAL_DATA != 0 {
            return Err(unusable(
                "stores its data in another file",
                "Merge both files with `qemu-img convert -O qcow2`",
            ));
        }
        if features & CORRUPT != 0 {
            return Err(unusable("is marked as corrupt", "Repair it with `qemu-img check -r all`"));
        }
        if features & !KNOWN != 0 {
            return Err(unusable(
                "uses features that Holm does not support",
                "Convert it with `qemu-img convert -O qcow2`",
            ));
        }
        let method = match (features & COMPRESSION_TYPE != 0, header[104]) {
            (false, _) | (true, 0) => Method::Deflate,
            (true, 1) => Method::Zstd,
            _ => return Err(damaged("its compression type is unknown")),
        };
        let cluster_bits = be32(&header, 20);
        if !(9..=21).contains(&cluster_bits) {
            return Err(damaged("its cluster size is invalid"));
        }
        Ok(Self {
            cluster_bits,
            size_bytes: be64(&header, 24),
            l1_entries: be32(&header, 36),
            l1_at: be64(&header, 40),
            extended: features & EXTENDED_L2 != 0,
            method,
        })
    }

    /// Adds to `runs` the data of the cluster at `guest`, as its entry in a second-level table says.
    fn runs_of(
        &self,
        entry: &[u8],
        guest: u64,
        runs: &mut Vec<Run>,
        budget: &mut Budget,
    ) -> Result<(), Refusal> {
        let cluster = 1u64 << self.cluster_bits;
        let len = cluster.min(self.size_bytes - guest);
        let word = be64(entry, 0);
        if word & COMPRESSED != 0 {
            let bits = 62 - (self.cluster_bits - 8);
            let at = word & ((1 << bits) - 1);
            let sectors = ((word & !(3 << 62)) >> bits) + 1;
            budget.take_packed()?;
            let data = Data::Packed { at, len: sectors * 512 - at % 512, by: self.method };
            runs.push(Run { at: guest, len, data });
            return Ok(());
        }
        let at = word & OFFSET;
        let allocated = at != 0 && (self.extended || word & ZERO == 0);
        if !allocated {
            return Ok(());
        }
        if !at.is_multiple_of(cluster) {
            return Err(damaged("a data cluster is not aligned"));
        }
        budget.take(cluster)?;
        if !self.extended {
            runs.push(Run { at: guest, len, data: Data::Plain(at) });
            return Ok(());
        }
        // Each of the cluster's 32 parts has a bit in both halves: allocated in the lower, zero in the upper.
        let (bitmap, part) = (be64(entry, 8), cluster / 32);
        for n in (0..32).filter(|n| bitmap >> n & 1 != 0) {
            let from = n * part;
            if from < len {
                let data = Data::Plain(at + from);
                runs.push(Run { at: guest + from, len: part.min(len - from), data });
            }
        }
        Ok(())
    }
}

fn refuse_backing_file(part: &Part, header: &[u8]) -> Result<(), Refusal> {
    let (at, len) = (be64(header, 8), be32(header, 16));
    if at == 0 {
        return Ok(());
    }
    let name = if len <= MAX_NAME { part.up_to(at, len as usize)? } else { Vec::new() };
    let name = String::from_utf8_lossy(&name);
    Err(unusable(
        format!("needs the backing file {name:?}, which is not included"),
        "Merge both files with `qemu-img convert -O qcow2`",
    ))
}
