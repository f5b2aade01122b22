//! Image imports in progress. Their data must not be removed although no record refers to it yet.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

/// Imports that store bytes here before a record names them, counted by digest. An image with the same bytes may be
/// deleted meanwhile.
#[derive(Debug, Default)]
pub struct Imports(Mutex<BTreeMap<String, usize>>);

/// An import under way; its bytes are kept until it is dropped.
#[derive(Debug)]
pub struct Import {
    imports: Arc<Imports>,
    sha256: String,
}

impl Imports {
    /// Begins before the import looks for the bytes, and ends when its record is applied here.
    pub fn begin(self: &Arc<Self>, sha256: &str) -> Import {
        *self.counts().entry(sha256.to_owned()).or_default() += 1;
        Import { imports: Arc::clone(self), sha256: sha256.to_owned() }
    }

    /// The number of imports by digest. No import can begin while the guard is held.
    pub fn counts(&self) -> MutexGuard<'_, BTreeMap<String, usize>> {
        self.0.lock()
    }
}

impl Drop for Import {
    fn drop(&mut self) {
        let mut counts = self.imports.counts();
        if let Some(count) = counts.get_mut(&self.sha256) {
            *count -= 1;
        }
        counts.retain(|_, count| *count > 0);
    }
}
