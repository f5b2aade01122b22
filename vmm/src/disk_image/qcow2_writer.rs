//! Writes the tables of a qcow2 file in one pass. The caller appends the data.

use std::collections::BTreeSet;
use std::io::{self, Write};

pub(super) const CLUSTER_BYTES: usize = 1 << CLUSTER_BITS;
const CLUSTER_BITS: u32 = 16;
const CLUSTER: u64 = CLUSTER_BYTES as u64;
const OFFSETS_PER_CLUSTER: u64 = CLUSTER / 8;
const COUNTS_PER_CLUSTER: u64 = CLUSTER / 2;
/// The flag of a cluster that has only one reference.
const UNSHARED: u64 = 1 << 63;

/// Writes everything that precedes the data. `clusters` are the sorted numbers of the guest's clusters that will follow.
pub(super) fn write_tables(target: &mut dyn Write, size_bytes: u64, clusters: &[u32]) -> io::Result<()> {
    let table_of = |cluster: &u32| u64::from(*cluster) / OFFSETS_PER_CLUSTER;
    let tables: BTreeSet<u64> = clusters.iter().map(table_of).collect();
    let l1_entries = size_bytes.div_ceil(CLUSTER * OFFSETS_PER_CLUSTER);
    let l1_clusters = l1_entries.div_ceil(OFFSETS_PER_CLUSTER);
    // The header and the table of reference counts take one cluster each, which is enough for 16 TiB.
    let others = 2 + l1_clusters + tables.len() as u64 + clusters.len() as u64;
    // The blocks of reference counts also count themselves.
    let count_blocks = others.div_ceil(COUNTS_PER_CLUSTER - 1);
    let l1_at = 2 + count_blocks;
    let (l2_at, data_at) = (l1_at + l1_clusters, l1_at + l1_clusters + tables.len() as u64);

    let mut header = b"QFI\xfb\0\0\0\x02".to_vec();
    header.extend([0; 12]);
    header.extend(CLUSTER_BITS.to_be_bytes());
    header.extend(size_bytes.next_multiple_of(512).to_be_bytes());
    header.extend([0; 4]);
    header.extend((l1_entries as u32).to_be_bytes());
    header.extend((l1_at * CLUSTER).to_be_bytes());
    header.extend(CLUSTER.to_be_bytes());
    header.extend(1_u32.to_be_bytes());
    write_padded(target, header, 1)?;
    write_padded(target, (2..l1_at).flat_map(|block| (block * CLUSTER).to_be_bytes()).collect(), 1)?;
    write_padded(target, [0, 1].repeat((others + count_blocks) as usize), count_blocks)?;

    let mut l1 = vec![0; l1_entries as usize];
    for (at, table) in (l2_at..).zip(&tables) {
        l1[*table as usize] = UNSHARED | (at * CLUSTER);
    }
    write_padded(target, l1.into_iter().flat_map(u64::to_be_bytes).collect(), l1_clusters)?;
    let mut positions = data_at..;
    for in_table in clusters.chunk_by(|a, b| table_of(a) == table_of(b)) {
        let mut l2 = vec![0; OFFSETS_PER_CLUSTER as usize];
        for (cluster, at) in in_table.iter().zip(&mut positions) {
            l2[(u64::from(*cluster) % OFFSETS_PER_CLUSTER) as usize] = UNSHARED | (at * CLUSTER);
        }
        write_padded(target, l2.into_iter().flat_map(u64::to_be_bytes).collect(), 1)?;
    }
    Ok(())
}

fn write_padded(target: &mut dyn Write, mut bytes: Vec<u8>, clusters: u64) -> io::Result<()> {
    bytes.resize(clusters as usize * CLUSTER_BYTES, 0);
    target.write_all(&bytes)
}
