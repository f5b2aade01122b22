//! Uploads that go on after their link was cut, by the id that their sender gave them. They are kept while the daemon
//! runs, and only for a while.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, watch};

use super::{Error, ImageStore, Upload};

#[derive(Debug, Default)]
pub(super) struct Uploads(Mutex<HashMap<String, Entry>>);

#[derive(Clone)]
struct Entry {
    /// `None` once the upload was taken to be stored.
    upload: Arc<AsyncMutex<Option<Upload>>>,
    /// Number of requests so far to write to the upload.
    turns: Arc<watch::Sender<u64>>,
    last_used: Arc<Mutex<Instant>>,
}

impl Entry {
    fn new(upload: Upload) -> Self {
        Self {
            upload: Arc::new(AsyncMutex::new(Some(upload))),
            turns: Arc::new(watch::Sender::new(0)),
            last_used: Arc::new(Mutex::new(Instant::now())),
        }
    }
}

impl std::fmt::Debug for Entry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Entry").finish_non_exhaustive()
    }
}

/// The right to write to an upload, until another request asks for it: a sender whose link was cut comes back before
/// this node notices the cut.
pub struct UploadLock {
    upload: OwnedMutexGuard<Option<Upload>>,
    turns: watch::Receiver<u64>,
    last_used: Arc<Mutex<Instant>>,
}

impl Drop for UploadLock {
    fn drop(&mut self) {
        *self.last_used.lock() = Instant::now();
    }
}

impl UploadLock {
    /// The upload, unless it was taken.
    pub fn upload(&mut self) -> Option<&mut Upload> {
        self.upload.as_mut()
    }

    /// Takes the upload, to store it. Other requests wait for their turn as long as this one lasts.
    pub fn take(&mut self) -> Option<Upload> {
        self.upload.take()
    }

    /// Ends when another request asks for a turn.
    pub fn over(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut turns = self.turns.clone();
        async move {
            // An error means that the upload was given up.
            let _ = turns.changed().await;
        }
    }
}

impl ImageStore {
    /// The upload `id`, as soon as no other request writes to it; `None` if there is no such upload.
    pub async fn resume(&self, id: &str) -> Option<UploadLock> {
        let entry = self.interrupted.0.lock().get(id).cloned()?;
        entry.turns.send_modify(|turns| *turns += 1);
        let turns = entry.turns.subscribe();
        Some(UploadLock { upload: entry.upload.lock_owned().await, turns, last_used: entry.last_used })
    }

    /// As [`resume`](Self::resume), but begins the upload if there is none.
    pub async fn begin_or_resume(&self, id: &str) -> Result<UploadLock, Error> {
        if let Some(turn) = self.resume(id).await {
            return Ok(turn);
        }
        let entry = Entry::new(self.begin().await?);
        self.interrupted.0.lock().entry(id.to_owned()).or_insert(entry);
        let turn = self.resume(id).await;
        turn.ok_or_else(|| Error::Transfer { at_bytes: 0, why: "the upload was abandoned".to_owned() })
    }

    /// Gives up the upload `id`, and removes the bytes that came.
    pub fn abandon(&self, id: &str) {
        self.interrupted.0.lock().remove(id);
    }

    /// Gives up uploads to which nothing was written for `age`.
    pub fn abandon_older_than(&self, age: Duration) {
        let is_used = |entry: &Entry| entry.upload.try_lock().is_err();
        self.interrupted.0.lock().retain(|_, entry| entry.last_used.lock().elapsed() < age || is_used(entry));
    }
}
