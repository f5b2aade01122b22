//! The images that this node downloads, and its latest finished downloads. A restart of the daemon ends and forgets them.

use std::sync::Arc;

use holm_api::image_download::{ImageDownload, ImageDownloadState, StartImageDownload};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

pub struct Job {
    pub shown: Mutex<ImageDownload>,
    /// The request with its secrets, which `shown` lacks.
    pub request: StartImageDownload,
    /// The idempotency key of the request that began it.
    pub key: holm_model::IdempotencyKey,
    /// A cancelled download is no longer listed, but counts against the limit until its connection has closed.
    pub cancelled: CancellationToken,
}

impl Job {
    pub fn is_running(&self) -> bool {
        matches!(self.shown.lock().state, ImageDownloadState::Downloading | ImageDownloadState::Importing)
    }
}

/// The oldest comes first.
pub type ImageDownloads = Mutex<Vec<Arc<Job>>>;
