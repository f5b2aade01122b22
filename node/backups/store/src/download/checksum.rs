//! The checksum that a file must have, and the checksums of bytes that were read.

use std::fmt;

use sha2::{Digest, Sha256, Sha512};

use super::failure::Error;

/// The checksum that a file must have, in lower-case hex.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expected {
    Sha256(String),
    Sha512(String),
}

impl Expected {
    /// Recognises the kind of checksum by its length.
    pub fn new(hex: &str) -> Option<Self> {
        let hex = hex.to_ascii_lowercase();
        let is_hex = hex.bytes().all(|byte| byte.is_ascii_hexdigit());
        match hex.len() {
            64 if is_hex => Some(Self::Sha256(hex)),
            128 if is_hex => Some(Self::Sha512(hex)),
            _ => None,
        }
    }
}

/// Checksums of the bytes that were read so far.
pub struct Checksums {
    read_bytes: u64,
    sha256: Sha256,
    sha512: Option<Sha512>,
}

impl Checksums {
    /// SHA-512 takes long, so it is computed only if it is expected.
    pub fn new(expected: Option<&Expected>) -> Self {
        let sha512 = matches!(expected, Some(Expected::Sha512(_))).then(Sha512::new);
        Self { read_bytes: 0, sha256: Sha256::new(), sha512 }
    }

    /// Number of bytes that were read so far.
    pub fn read_bytes(&self) -> u64 {
        self.read_bytes
    }

    /// Adds `bytes`, which were read at offset `at`; bytes that are read again do not count twice.
    pub fn add(&mut self, at: u64, bytes: &[u8]) {
        let known = usize::try_from(self.read_bytes.saturating_sub(at)).unwrap_or(usize::MAX);
        let new = bytes.get(known..).unwrap_or_default();
        self.sha256.update(new);
        if let Some(sha512) = &mut self.sha512 {
            sha512.update(new);
        }
        self.read_bytes += new.len() as u64;
    }

    /// The SHA-256 of all bytes.
    pub fn sha256(&self) -> String {
        hex::encode(self.sha256.clone().finalize())
    }

    /// Compares the checksum with the expected one.
    ///
    /// # Errors
    /// When they differ.
    pub fn compare(&self, expected: &Expected) -> Result<(), Error> {
        let (name, expected, got) = match (expected, &self.sha512) {
            (Expected::Sha512(expected), Some(sha512)) => {
                ("SHA-512", expected, hex::encode(sha512.clone().finalize()))
            }
            (Expected::Sha256(expected) | Expected::Sha512(expected), _) => {
                ("SHA-256", expected, self.sha256())
            }
        };
        if *expected == got {
            return Ok(());
        }
        Err(Error::new(
            format!(
                "the {name} of the file is {got}, but {expected} was expected. The image was not imported"
            ),
            "download the file and its checksum again, because both may have changed",
        ))
    }
}

impl fmt::Debug for Checksums {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Checksums of {} bytes", self.read_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checksum_counts_bytes_that_are_read_again_once() {
        let mut sums = Checksums::new(None);
        sums.add(0, b"hello");
        sums.add(2, b"llo wor");
        sums.add(0, b"he");
        sums.add(9, b"ld");
        assert_eq!(sums.sha256(), "b94d27b9934d3e08a52e52d7da7dabfac484efe37a5380ee9088f7ace2efcde9");
        sums.compare(&Expected::new(&sums.sha256().to_uppercase()).unwrap()).unwrap();
        assert!(sums.compare(&Expected::Sha256("0".repeat(64))).is_err());
    }
}
