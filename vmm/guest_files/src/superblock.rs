//! Recognises the content of a partition, and refuses the features that cannot be read exactly.

use crate::error::{Error, Result};

pub(crate) const HEAD_BYTES: usize = 4096;
const COMPAT_AT: usize = 0x45c;
const INCOMPAT_AT: usize = 0x460;
const JOURNAL_INODE_AT: usize = 0x4e0;
const FAST_COMMIT: u32 = 0x400;
const NEEDS_RECOVERY: u32 = 0x4;
/// `filetype`, `needs_recovery`, `meta_bg`, `extent`, `64bit`, `mmp`, `flex_bg`, `ea_inode`, `metadata_csum_seed`,
/// `large_dir`, `inline_data`, `encrypt` and `casefold`. Encrypted files are refused one by one.
const KNOWN_INCOMPAT: u32 = 0x3_e7d6;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Also ext2 and ext3.
    Ext4,
    Swap,
    Fat,
    Xfs,
    Lvm,
    Luks,
    Unknown,
}

impl Format {
    pub(crate) fn of(head: &[u8; HEAD_BYTES]) -> Self {
        let signatures: [(usize, &[u8], Self); 7] = [
            (0, b"LUKS\xba\xbe", Self::Luks),
            (0, b"XFSB", Self::Xfs),
            (512, b"LABELONE", Self::Lvm),
            (0x438, b"\x53\xef", Self::Ext4),
            (4086, b"SWAPSPACE2", Self::Swap),
            (54, b"FAT1", Self::Fat),
            (82, b"FAT32", Self::Fat),
        ];
        let found = signatures.into_iter().find(|(at, magic, _)| head[*at..].starts_with(magic));
        found.map_or(Self::Unknown, |(_, _, format)| format)
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Ext4 => "ext4",
            Self::Swap => "swap",
            Self::Fat => "FAT",
            Self::Xfs => "XFS",
            Self::Lvm => "LVM",
            Self::Luks => "LUKS encryption",
            Self::Unknown => "unknown content",
        }
    }
}

pub(crate) fn needs_recovery(head: &[u8; HEAD_BYTES]) -> Result<bool> {
    let incompat = le32(head, INCOMPAT_AT);
    let (needs_recovery, unknown) = (incompat & NEEDS_RECOVERY != 0, incompat & !KNOWN_INCOMPAT);
    Err(Error::Unsupported(if unknown != 0 {
        format!("ext4 with the unknown features {unknown:#x}")
    } else if needs_recovery && le32(head, COMPAT_AT) & FAST_COMMIT != 0 {
        "ext4 with fast_commit that was mounted during the backup".to_owned()
    } else if needs_recovery && le32(head, JOURNAL_INODE_AT) == 0 {
        "ext4 with an external journal that was mounted during the backup".to_owned()
    } else {
        return Ok(needs_recovery);
    }))
}

pub(crate) fn le32(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}
