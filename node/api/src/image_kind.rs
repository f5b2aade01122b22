//! Guesses by its first bytes whether a file is a kernel or a disk. The node then inspects the whole file.

use crate::image::ImageKind;

/// Number of bytes at a file's start that [`guess`] needs.
pub const LOOKED_AT: usize = 0x206;

/// ELF and bzImage are kernels, `QFI\xfb` is qcow2, anything else is a raw disk.
pub fn guess(start: &[u8]) -> ImageKind {
    // The Linux/x86 boot protocol puts this magic at 0x202 of a bzImage.
    let is_bzimage = start.get(0x202..0x206) == Some(b"HdrS");
    if start.starts_with(b"\x7fELF") || is_bzimage {
        ImageKind::Kernel
    } else if start.starts_with(b"QFI\xfb") {
        ImageKind::Qcow2Disk
    } else {
        ImageKind::RawDisk
    }
}
