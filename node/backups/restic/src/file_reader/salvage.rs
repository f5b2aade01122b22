//! Reads past damage. Data counts as lost only if the store responds, and no copy of it is intact.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::error::{Error, Result};
use crate::id::Id;
use crate::reader::Reader;

#[derive(Default)]
pub(super) struct Salvage {
    /// The sizes that the chunks of a file may have.
    pub chunk_sizes: Vec<u32>,
    /// The lost parts of the current file, in the order of reading.
    pub lost: Vec<Range<u64>>,
    pub first_damage: Option<Error>,
    /// The packs whose data was searched for in the store, and whether they were missing.
    /// None stands for the chunks that no index lists.
    searched: BTreeSet<Option<(Id, bool)>>,
}

impl Salvage {
    pub fn new(chunk_sizes: Vec<u32>) -> Self {
        Self { chunk_sizes, ..Self::default() }
    }

    /// None if the data is lost. A prune may have moved it, so the store is listed again, but only once for each bad pack.
    pub fn attempt<T>(
        &mut self,
        reader: &mut Reader,
        read: impl Fn(&mut Reader) -> Result<T>,
    ) -> Result<Option<T>> {
        let recovers = std::mem::replace(&mut reader.recovers, false);
        let result = read(reader);
        reader.recovers = recovers;
        let pack = match result {
            Err(Error::Missing { file, .. }) => Some((file, true)),
            Err(Error::Damaged { file, .. }) => Some((file, false)),
            Err(Error::NoChunk(_)) => None,
            other => return other.map(Some),
        };
        if self.searched.contains(&pack) {
            return Ok(None);
        }
        match read(reader) {
            Err(error) if error.is_damage() => {
                // A share that was unmounted lists no files.
                reader.repository.check_present()?;
                self.searched.insert(pack);
                self.first_damage.get_or_insert(error);
                Ok(None)
            }
            other => other.map(Some),
        }
    }

    pub fn lose(&mut self, range: Range<u64>) {
        match self.lost.last_mut() {
            Some(last) if last.end == range.start => last.end = range.end,
            _ => self.lost.push(range),
        }
    }

    /// Corrects `offsets`, in which the chunks that no index lists are empty. Only the last chunk of a file is short, so the
    /// size of the file shows which chunk size it has.
    pub fn fill_lengths(&self, offsets: &[u64], file_bytes: u64) -> Option<Vec<u64>> {
        self.chunk_sizes.iter().find_map(|chunk_bytes| {
            let (mut filled, mut end) = (vec![0], 0);
            for pair in offsets.windows(2) {
                let rest = file_bytes.checked_sub(end).filter(|rest| *rest > 0)?;
                end += if pair[0] == pair[1] { rest.min(u64::from(*chunk_bytes)) } else { pair[1] - pair[0] };
                filled.push(end);
            }
            (end == file_bytes).then_some(filled)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Salvage;

    #[test]
    fn unlisted_chunks_get_the_size_that_fits_the_file() {
        let salvage = Salvage::new(vec![256, 64]);
        assert_eq!(salvage.fill_lengths(&[0, 0, 512, 512], 581), Some(vec![0, 64, 576, 581]));
        assert_eq!(salvage.fill_lengths(&[0, 0, 0], 128), Some(vec![0, 64, 128]));
        assert_eq!(salvage.fill_lengths(&[0, 0, 512], 768), Some(vec![0, 256, 768]));
        assert_eq!(salvage.fill_lengths(&[0, 0, 512], 600), None);
    }
}
