//! Writes a qcow2 file from data that arrives in order. The tables follow the data, so the file needs no temporary copy.
//!
//! ```text
//! header │ data, its L2 table │ … │ L1 table │ blocks of reference counts │ their table
//! ```

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

const CLUSTER_BITS: u32 = 16;
const CLUSTER: u64 = 1 << CLUSTER_BITS;
const OFFSETS_PER_CLUSTER: u64 = CLUSTER / 8;
const COUNTS_PER_CLUSTER: u64 = CLUSTER / 2;
/// The flag of a cluster that has only one reference.
const UNSHARED: u64 = 1 << 63;

pub struct Writer {
    file: File,
    size_bytes: u64,
    /// The offset of the next free cluster in the file.
    end: u64,
    l1: Vec<u64>,
    /// The table that is being filled, and its position in `l1`.
    l2: Vec<u64>,
    l2_index: usize,
}

impl Writer {
    /// `file` must be empty.
    pub fn new(file: File, size_bytes: u64) -> Self {
        let l1 = vec![0; size_bytes.div_ceil(CLUSTER * OFFSETS_PER_CLUSTER) as usize];
        Self { file, size_bytes, end: CLUSTER, l1, l2: vec![0; OFFSETS_PER_CLUSTER as usize], l2_index: 0 }
    }

    /// Writes `bytes` at the disk's offset `at`. They must follow all earlier data, and end within the disk.
    pub fn write(&mut self, mut at: u64, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let (cluster, within) = (at / CLUSTER, at % CLUSTER);
            let l2_index = (cluster / OFFSETS_PER_CLUSTER) as usize;
            if l2_index != self.l2_index {
                self.end_l2()?;
                self.l2_index = l2_index;
            }
            let entry = &mut self.l2[(cluster % OFFSETS_PER_CLUSTER) as usize];
            if *entry == 0 {
                *entry = UNSHARED | self.end;
                self.end += CLUSTER;
            }
            let (piece, rest) = bytes.split_at(bytes.len().min((CLUSTER - within) as usize));
            self.file.write_all_at(piece, (*entry & !UNSHARED) + within)?;
            at += piece.len() as u64;
            bytes = rest;
        }
        Ok(())
    }

    /// Writes the tables, and then the header that makes the file valid.
    pub fn finish(mut self) -> io::Result<()> {
        self.end_l2()?;
        let l1_at = self.append(&encoded(&self.l1))?;
        // The blocks of reference counts also count themselves and their table.
        let others = self.end / CLUSTER;
        let clusters_with = |blocks: u64| others + blocks + blocks.div_ceil(OFFSETS_PER_CLUSTER);
        let mut blocks = others.div_ceil(COUNTS_PER_CLUSTER);
        while clusters_with(blocks) > blocks * COUNTS_PER_CLUSTER {
            blocks += 1;
        }
        let blocks_at = self.append(&1_u16.to_be_bytes().repeat(clusters_with(blocks) as usize))?;
        let table: Vec<u64> = (0..blocks).map(|block| blocks_at + block * CLUSTER).collect();
        self.end = blocks_at + blocks * CLUSTER;
        let table_at = self.append(&encoded(&table))?;
        self.file.set_len(self.end)?;

        // Version 3, without a backing file.
        let mut header = b"QFI\xfb\0\0\0\x03".to_vec();
        header.extend([0_u8; 12]);
        header.extend(CLUSTER_BITS.to_be_bytes());
        header.extend(self.size_bytes.next_multiple_of(512).to_be_bytes());
        // No encryption.
        header.extend([0_u8; 4]);
        header.extend((self.l1.len() as u32).to_be_bytes());
        header.extend(l1_at.to_be_bytes());
        header.extend(table_at.to_be_bytes());
        header.extend((blocks.div_ceil(OFFSETS_PER_CLUSTER) as u32).to_be_bytes());
        // No snapshots and no optional features.
        header.extend([0_u8; 36]);
        // Reference counts have 2^4 bits, and the header has 104 bytes.
        header.extend(4_u32.to_be_bytes());
        header.extend(104_u32.to_be_bytes());
        self.file.write_all_at(&header, 0)
    }

    fn end_l2(&mut self) -> io::Result<()> {
        if self.l2.iter().any(|entry| *entry != 0) {
            let at = self.append(&encoded(&self.l2))?;
            self.l1[self.l2_index] = UNSHARED | at;
            self.l2.fill(0);
        }
        Ok(())
    }

    /// Writes `bytes` to new clusters, and returns their offset.
    fn append(&mut self, bytes: &[u8]) -> io::Result<u64> {
        let at = self.end;
        self.file.write_all_at(bytes, at)?;
        self.end += (bytes.len() as u64).next_multiple_of(CLUSTER);
        Ok(at)
    }
}

fn encoded(table: &[u64]) -> Vec<u8> {
    table.iter().flat_map(|entry| entry.to_be_bytes()).collect()
}
