//! The mark by which a node recognises the file system of its VMs.

use std::io;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Storage;
use crate::disposal;
use crate::durable::{self, FORMAT, Sync};

#[derive(Serialize, Deserialize)]
struct Mark {
    version: u32,
    id: Uuid,
}

impl Storage {
    /// The id in the mark. None if there is no mark, for example because the file system is not mounted.
    pub fn identity(&self) -> io::Result<Option<Uuid>> {
        Ok(durable::read_json::<Mark>(&self.identity_path())?.map(|mark| mark.id))
    }

    /// Writes the mark durably, and creates the ballast for deletions if that fits.
    pub fn set_identity(&self, id: Uuid) -> io::Result<()> {
        std::fs::create_dir_all(&self.root)?;
        durable::write_json(&self.identity_path(), &Mark { version: FORMAT, id }, Sync::Yes)?;
        let _ = disposal::keep_ballast(&self.root);
        Ok(())
    }

    fn identity_path(&self) -> PathBuf {
        self.root.join("storage.json")
    }
}
