//! Reads a repository without the records of its cluster. Each function passes the damage that it skips to `warn`.

use crate::error::Result;
use crate::id::Id;
use crate::log::Records;
use crate::reader::Reader;
use crate::repository::Repository;
use crate::snapshot::{STATE_FILE, STATE_TAG, Snapshot};
use crate::survey::Survey;

impl Repository {
    /// The snapshots whose ids begin with `prefix`, newest first.
    pub fn readable_snapshots(
        &self,
        prefix: &str,
        warn: &mut dyn FnMut(String),
    ) -> Result<Vec<(Id, Snapshot)>> {
        let (mut found, survey) = (Vec::new(), Survey::take(self, &Records::default(), &|| Ok(()))?);
        for id in survey.unlisted.iter().filter(|id| !survey.present.contains_key(id)) {
            warn(format!("the newest snapshot, {}, is missing from the store", id.short()));
        }
        for id in survey.present.into_keys().filter(|id| id.to_string().starts_with(prefix)) {
            match self.snapshot(id) {
                Ok(snapshot) => found.push((id, snapshot)),
                Err(error) if error.is_damage() => warn(format!("skipped a snapshot: {error}")),
                Err(error) => return Err(error),
            }
        }
        found.sort_by_key(|(_, snapshot)| std::cmp::Reverse((snapshot.sequence(), snapshot.taken_at())));
        Ok(found)
    }

    /// The first intact cluster state. None if `snapshots` has no cluster state at all.
    pub fn first_state<'a>(
        &self,
        snapshots: impl Iterator<Item = &'a (Id, Snapshot)>,
        warn: &mut dyn FnMut(String),
    ) -> Result<Option<(Id, &'a Snapshot, Vec<u8>)>> {
        let mut result = Ok(None);
        for (id, snapshot) in snapshots.filter(|(_, it)| it.tags.iter().any(|tag| tag == STATE_TAG)) {
            match Reader::new(self).and_then(|reader| reader.open(*id, STATE_FILE)?.read_to_end()) {
                Err(error) if error.is_damage() => {
                    warn(format!("skipped backup {} from {}: {error}", id.short(), snapshot.time));
                    result = Err(error);
                }
                read => return Ok(Some((*id, snapshot, read?))),
            }
        }
        result
    }
}
