//! A file that holds space for a prune, which must write before it may delete.

use crate::error::Result;
use crate::repository::{Folder, Repository};

pub const RESERVE: &str = "holm/reserve";
/// The space for the lock and the list of removed snapshots.
const BYTES_MIN: u64 = 512 << 10;
const BYTES_MAX: u64 = 64 << 20;

impl Repository {
    /// The size that the reserve should have, unless it has it.
    pub(crate) fn lacking_reserve(&self) -> Result<Option<u64>> {
        let index_bytes: u64 = self.list(Folder::Index)?.values().map(|file| file.bytes).sum();
        let bytes = (index_bytes + BYTES_MIN + 1).min(BYTES_MAX).next_power_of_two();
        Ok(self.store.read_range(RESERVE, bytes - 1, 1).is_err().then_some(bytes))
    }

    /// Makes the reserve as large as the index.
    pub fn keep_reserve(&self, writer: &str) -> Result<()> {
        let Some(bytes) = self.lacking_reserve()? else { return Ok(()) };
        self.check_owner(writer)?;
        // A file system cannot compress encrypted data.
        self.write(RESERVE, &self.key.seal(&vec![0; bytes as usize]))
    }
}
