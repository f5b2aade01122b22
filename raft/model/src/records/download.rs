//! The download of an image by a node, which can end with the creation of a VM.
//!
//! ```text
//! downloading ─► committing: import the image, create the VM ─► ended
//!      └────────────────── cancelled or failed ───────────────────┘
//! ```

use serde::{Deserialize, Serialize};

use crate::records::operation::OperationState;
use crate::values::id::{ImageId, NodeId, OperationId, Revision, Timestamp, VmId};
use crate::values::secret::{Digest, Secret};

pub const RUNNING_MAX: usize = 64;
/// This includes the running downloads.
pub const KEPT_MAX: usize = 128;

/// The work that was requested.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DownloadJob {
    /// Identifies the request and its idempotency key. A download can outlast the idempotency window.
    pub request: Digest,
    /// The id that the image gets. It shows a later attempt that the import is done.
    pub image: ImageId,
    pub image_name: String,
    /// Without the login and the query of an address.
    pub source: String,
    /// Identifies the complete source and its checksum.
    pub content: Digest,
    pub vm_name: Option<String>,
    /// The request with its secrets, in the daemon's format. None when the download has ended.
    pub order: Option<Secret>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Download {
    pub id: OperationId,
    pub project: String,
    pub actor: String,
    pub job: DownloadJob,
    pub node: NodeId,
    /// Whether the image or the VM may exist, so that the download can no longer be cancelled.
    pub is_committing: bool,
    /// A dismissed download is listed only among the operations.
    pub is_dismissed: bool,
    pub end: Option<DownloadEnd>,
    pub started_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    pub began: Revision,
    pub revision: Revision,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DownloadEnd {
    pub result: DownloadResult,
    /// The node's reason for a failure, or the caller who cancelled.
    pub cause: String,
    pub size_bytes: u64,
    pub warnings: Vec<String>,
    /// The VMs that were created.
    pub vms: Vec<VmId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DownloadResult {
    Succeeded,
    /// The server did not send the whole file to the node.
    SourceUnavailable,
    ImportFailed,
    /// The image exists, but at least one VM was not created.
    VmRefused,
    Cancelled,
    ClusterRecovered,
}

impl DownloadEnd {
    pub fn new(result: DownloadResult, cause: String) -> Self {
        Self { result, cause, size_bytes: 0, warnings: Vec::new(), vms: Vec::new() }
    }
}

impl Download {
    pub fn is_running(&self) -> bool {
        self.end.is_none()
    }

    pub fn state(&self) -> OperationState {
        match self.end.as_ref().map(|end| end.result) {
            None => OperationState::Running,
            Some(DownloadResult::Succeeded) => OperationState::Succeeded,
            Some(DownloadResult::Cancelled) => OperationState::Cancelled,
            Some(_) => OperationState::Failed,
        }
    }

    pub(crate) fn finish(&mut self, end: DownloadEnd, at: Timestamp) {
        (self.end, self.ended_at, self.job.order) = (Some(end), Some(at), None);
    }
}
