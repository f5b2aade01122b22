//! The changes of an image download.

use serde::{Deserialize, Serialize};

use crate::records::download::{DownloadEnd, DownloadJob};
use crate::values::id::{NodeId, OperationId, Revision};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeDownload {
    pub id: OperationId,
    pub change: DownloadChange,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DownloadChange {
    /// The outcome names another download if that already does the same work.
    Begin(NodeId, Box<DownloadJob>),
    /// This node replaces one that is down or was removed.
    TakeOver(NodeId),
    /// The node has the file. It creates no record before this is accepted.
    Commit(NodeId),
    End(NodeId, Box<DownloadEnd>),
    /// With the revision of `If-Match`.
    Cancel(Option<Revision>),
    /// Also cancels a running download.
    Dismiss,
}
