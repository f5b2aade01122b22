//! Creates a repository, and manages the keys that open it.

use std::sync::Arc;

use holm_passphrase::{normalised, stored_forms};
use holm_store::{Store, UNFINISHED, is_housekeeping};

use super::{CONFIG, Config, Folder, Repository, to_json};
use crate::cache::Cache;
use crate::crypto::{MasterKey, random};
use crate::error::{Error, Result};
use crate::id::Id;
use crate::key_file;

/// As in restic, no more key files are tried.
pub const KEYS_MAX: usize = 20;
/// An irreducible polynomial of degree 53. Only restic's own backups use it.
const POLYNOMIAL: &str = "3da3358b4dc173";

impl Repository {
    /// Creates a repository in an empty store. Also returns the id of its key file.
    pub fn create(store: Arc<dyn Store>, passphrase: &str) -> Result<(Self, Id)> {
        let this = Self { store, key: MasterKey(random()), cache: Cache::default() };
        if !this.is_empty()? {
            return Err(Error::NotEmpty(this.place()));
        }
        let key_file = this.add(Folder::Keys, &key_file::seal(&this.key, &normalised(passphrase)))?;
        let config = Config { version: 2, id: Id(random()), chunker_polynomial: POLYNOMIAL.to_owned() };
        this.write(CONFIG, &this.key.seal(&to_json(&config)))?;
        Ok((this, key_file))
    }

    /// An interrupted creation leaves at most a key, and file servers have folders of their own, which may be unreadable.
    fn is_empty(&self) -> Result<bool> {
        let is_harmless = |name: &str| {
            name.is_empty() || name.starts_with('.') || name.ends_with(UNFINISHED) || is_housekeeping(name)
        };
        for name in self.store.top_level().map_err(self.failure("list", ""))? {
            let has_data = match name.strip_suffix('/') {
                Some(folder) if folder == Folder::Keys.name() || is_harmless(folder) => false,
                Some(folder) => {
                    self.names_in(folder)?.any(|name| !name.ends_with('/') && !name.ends_with(UNFINISHED))
                }
                None => !is_harmless(&name),
            };
            if has_data {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) fn names_in(&self, folder: &str) -> Result<impl Iterator<Item = String>> {
        Ok(self.store.list(folder).map_err(self.failure("list", folder))?.into_iter().map(|file| file.name))
    }

    /// Opens a repository with a passphrase. Also returns the id of the key file that it fits.
    pub fn unlock(store: Arc<dyn Store>, passphrase: &str) -> Result<(Self, Id)> {
        let mut result = Err(Error::Passphrase(store.show("")));
        for form in stored_forms(passphrase) {
            if matches!(result, Err(Error::Passphrase(_))) {
                result = Self::unlock_exactly(Arc::clone(&store), &form);
            }
        }
        result
    }

    /// As [`Self::unlock`], but tries no other form of the passphrase.
    pub fn unlock_exactly(store: Arc<dyn Store>, passphrase: &str) -> Result<(Self, Id)> {
        let mut this = Self { store, key: MasterKey([0; 64]), cache: Cache::default() };
        let config = this.read_small(CONFIG)?.ok_or_else(|| Error::NoRepository(this.place()))?;
        let mut keys: Vec<_> = this.list(Folder::Keys)?.into_iter().collect();
        // Files that an intruder has added must not hide the real one.
        keys.sort_by_key(|(_, file)| file.modified);
        for (id, _) in keys.into_iter().take(KEYS_MAX) {
            let key =
                this.read_small(&Folder::Keys.path(id))?.and_then(|file| key_file::open(&file, passphrase));
            if let Some(key) = key.filter(|key| key.open(&config).is_some()) {
                this.key = key;
                return this.check_present().map(|()| (this, id));
            }
        }
        Err(Error::Passphrase(this.place()))
    }

    /// Lets another passphrase open the repository. Returns the id of its key file, which has been read back.
    pub fn add_key(&self, writer: &str, passphrase: &str) -> Result<Id> {
        self.check_owner(writer)?;
        let id = self.add(Folder::Keys, &key_file::seal(&self.key, &normalised(passphrase)))?;
        if Id::of(&self.download(Folder::Keys, id)?) == id {
            Ok(id)
        } else {
            Err(self.damaged(Folder::Keys, id))
        }
    }

    pub fn remove_key(&self, id: Id) -> Result<()> {
        self.remove(&Folder::Keys.path(id))
    }

    /// Writes, reads and removes a small file.
    pub fn test_writing(&self) -> Result<()> {
        let id = Id(random());
        let name = format!("holm/test-{}", id.short());
        self.write(&name, &id.0)?;
        let read = self.read_small(&name);
        self.remove(&name)?;
        match read?.is_some_and(|bytes| bytes == id.0) {
            true => Ok(()),
            false => {
                Err(self.failure("read", &name)(std::io::Error::other("it differs from the written file")))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use holm_store::Directory;

    use super::*;

    #[test]
    fn passphrase_is_normalised_and_earlier_keys_still_open() {
        let dir = tempfile::tempdir().unwrap();
        let store: Arc<dyn Store> = Arc::new(Directory::open(dir.path()).unwrap());
        let (repository, new) = Repository::create(store.clone(), "\u{feff}ne\u{301}w").unwrap();
        assert_eq!(Repository::unlock_exactly(store.clone(), "n\u{e9}w").map(|(_, key)| key).ok(), Some(new));

        let old =
            repository.add(Folder::Keys, &key_file::seal(&repository.key, "\u{feff}o\u{308}ld")).unwrap();
        for (given, key) in [("\u{feff}ne\u{301}w", new), ("\u{feff}o\u{308}ld", old), ("\u{f6}ld", old)] {
            assert_eq!(Repository::unlock(store.clone(), given).map(|(_, key)| key).ok(), Some(key));
        }
    }
}
