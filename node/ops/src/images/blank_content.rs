//! The size and the digest of the image of an empty disk.

use holm_model::secret::Digest;

pub(super) const SIZE_BYTES: usize = 4096;

pub(super) fn sha256() -> String {
    Digest::of(&[0; SIZE_BYTES]).to_string()
}
