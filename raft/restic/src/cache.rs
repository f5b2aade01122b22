//! Local copies of a repository's metadata, still encrypted. Readers verify them, so a failure here only costs a download.

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

use crate::id::Id;

#[derive(Clone, Default)]
pub struct Cache(pub Option<PathBuf>);

impl Cache {
    pub fn get(&self, folder: &str, id: Id) -> Option<Vec<u8>> {
        fs::read(self.0.as_ref()?.join(folder).join(id.to_string())).ok()
    }

    pub fn put(&self, folder: &str, id: Id, bytes: &[u8]) {
        let Some(folder) = self.0.as_ref().map(|root| root.join(folder)) else { return };
        let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(&folder);
        let _ = created.and_then(|()| fs::write(folder.join(id.to_string()), bytes));
    }

    pub fn retain(&self, folder: &str, is_needed: impl Fn(Id) -> bool) {
        let Some(Ok(entries)) = self.0.as_ref().map(|root| fs::read_dir(root.join(folder))) else { return };
        for entry in entries.flatten() {
            if !entry.file_name().to_string_lossy().parse().is_ok_and(&is_needed) {
                let _ = fs::remove_file(entry.path());
            }
        }
    }
}
