//! The detection of an image's kind.

use holm_api::ImageKind;
use holm_api::image_kind::*;

#[test]
fn image_files_are_recognised_by_their_first_bytes() {
    let mut bzimage = vec![0; 0x202];
    bzimage.extend_from_slice(b"HdrS");
    let cases: [(&[u8], ImageKind); 6] = [
        (b"\x7fELF\x02\x01", ImageKind::Kernel),
        (&bzimage, ImageKind::Kernel),
        (b"QFI\xfb\0\0\0\x03", ImageKind::Qcow2Disk),
        (&bzimage[..0x205], ImageKind::RawDisk),
        (b"\xeb\x63\x90", ImageKind::RawDisk),
        (b"", ImageKind::RawDisk),
    ];
    for (start, kind) in cases {
        assert_eq!(guess(start), kind);
    }
}
