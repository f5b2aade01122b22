//! The size of the parts of an object, and the buffer that holds one part until the store has confirmed it.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest, Md5};

/// Scaleway accepts no more parts for one object.
pub const COUNT_MAX: u16 = 1000;
const MIB: u64 = 1 << 20;
const SIZE_MIN: u64 = 16 * MIB;
/// Below the limit of every common store, which is about 5 GiB.
const SIZE_MAX: u64 = 4096 * MIB;
/// A part that grows beyond this moves to a temporary file, because the host's memory belongs to its VMs.
const MEMORY_MAX: usize = 128 << 20;

/// The size of all parts but the last, for an object of at most `max_bytes`. Cloudflare R2 requires equal parts.
pub fn size_for(max_bytes: u64) -> u64 {
    max_bytes.div_ceil(COUNT_MAX.into()).next_multiple_of(MIB).clamp(SIZE_MIN, SIZE_MAX)
}

#[derive(Default)]
pub struct Part {
    memory: Vec<u8>,
    file: Option<File>,
    bytes: u64,
    digest: Md5,
}

impl Part {
    pub fn push(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.file.is_none() && self.memory.len() + bytes.len() <= MEMORY_MAX {
            self.memory.extend_from_slice(bytes);
        } else {
            // /tmp is often in memory.
            let dir = PathBuf::from(std::env::var_os("TMPDIR").unwrap_or_else(|| "/var/tmp".into()));
            self.push_to_file(&dir, bytes).map_err(|error| {
                io::Error::other(format!(
                    "cannot buffer a part in {}: {error}. Set TMPDIR to another directory",
                    dir.display()
                ))
            })?;
        }
        self.digest.update(bytes);
        self.bytes += bytes.len() as u64;
        Ok(())
    }

    fn push_to_file(&mut self, dir: &std::path::Path, bytes: &[u8]) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(tempfile::tempfile_in(dir)?),
        };
        file.write_all(&std::mem::take(&mut self.memory))?;
        file.write_all(bytes)
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The value of `Content-MD5`, the only checksum that all S3-compatible stores verify.
    pub fn content_md5(&self) -> String {
        STANDARD.encode(self.digest.clone().finalize())
    }

    /// Reads the part from its beginning.
    pub fn reader(&self) -> io::Result<Box<dyn Read + '_>> {
        let Some(mut file) = self.file.as_ref() else { return Ok(Box::new(&self.memory[..])) };
        file.rewind()?;
        Ok(Box::new(file))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn part_size_allows_the_whole_object_in_1000_parts() {
        let sizes = [0, 16_000 * MIB, 16_000 * MIB + 1, 200 << 30, 3 << 40, u64::MAX]
            .map(|bytes| size_for(bytes) / MIB);
        assert_eq!(sizes, [16, 16, 17, 205, 3146, 4096]);
    }

    #[test]
    fn part_in_a_file_can_be_read_again_for_a_retry() {
        let (dir, mut part) = (tempfile::tempdir().unwrap(), Part::default());
        part.push(b"memory, ").unwrap();
        part.push_to_file(dir.path(), b"file").unwrap();
        for _ in 0..2 {
            assert_eq!(io::read_to_string(part.reader().unwrap()).unwrap(), "memory, file");
        }
    }
}
