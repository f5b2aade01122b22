//! Recognises a file system by its superblock, and reads the size that it records there.

use super::Refusal;
use super::part::{Part, number::*};

const BTRFS: usize = 0x10000;
const ISO: usize = 0x8000;

/// Whether `part` is a btrfs that mounts a subvolume instead of its top, as with SUSE's snapshots.
pub(super) fn has_default_subvolume(part: &Part) -> Result<bool, Refusal> {
    let superblock = part.up_to(BTRFS as u64, 4096)?;
    // This is the incompatible feature `DEFAULT_SUBVOL`.
    Ok(superblock.len() == 4096
        && superblock[0x40..].starts_with(b"_BHRfS_M")
        && le64(&superblock, 0xbc) & 2 != 0)
}

/// The size in bytes of the file system that begins at the start of `part`, if there is one.
pub(super) fn find(part: &Part) -> Result<Option<u64>, Refusal> {
    let mut head = part.up_to(0, BTRFS + 4096)?;
    head.resize(BTRFS + 4096, 0);
    let has = |at: usize, magic: &[u8]| head[at..].starts_with(magic);
    let (blocks, block_bytes) = if has(0, b"XFSB") {
        (be64(&head, 8), be32(&head, 4))
    } else if has(0, b"hsqs") {
        (le64(&head, 40), 1)
    } else if has(BTRFS + 0x40, b"_BHRfS_M") {
        // The size of this device, which may be one of several.
        (le64(&head, BTRFS + 0xd1), 1)
    } else if has(ISO, b"\x01CD001") {
        (le32(&head, ISO + 80).into(), 2048)
    } else if has(1024, &0xe0f5_e1e2_u32.to_le_bytes()) && head[1036] <= 16 {
        // EROFS
        (le32(&head, 1060).into(), 1 << head[1036])
    } else if has(1080, &[0x53, 0xef]) && le32(&head, 1048) <= 6 {
        // ext2, ext3 and ext4, where the feature `64bit` adds the upper half of the count.
        let upper = if le32(&head, 1120) & 0x80 == 0 { 0 } else { le32(&head, 1360) };
        (u64::from(upper) << 32 | u64::from(le32(&head, 1028)), 1024 << le32(&head, 1048))
    } else if has(3, b"NTFS    ") {
        (le64(&head, 40), le16(&head, 11).into())
    } else if has(510, &[0x55, 0xaa]) && (has(54, b"FAT1") || has(82, b"FAT32")) {
        (le32(&head, 32).max(le16(&head, 19).into()).into(), le16(&head, 11).into())
    } else {
        return Ok(None);
    };
    Ok(Some(blocks.saturating_mul(block_bytes.into())))
}
