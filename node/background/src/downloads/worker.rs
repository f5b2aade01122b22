//! This node's access to the record of one download.

use std::sync::Arc;

use holm_api::Code;
use holm_model::command::DownloadChange;
use holm_model::download::{Download, DownloadResult};
use holm_node_base::app::Shared;
use holm_node_base::tasks::Backoff;
use holm_node_ops::images::downloads;
use holm_node_ops::{Caller, Failure, Intent, Project, Result};
use tokio::sync::Semaphore;

pub struct Worker {
    pub app: Shared,
    pub download: Download,
    /// Limits the open downloads of this node.
    pub slots: Arc<Semaphore>,
}

/// A failure, and the result that it gives the download.
pub struct Fault {
    pub result: DownloadResult,
    pub failure: Box<Failure>,
}

impl Fault {
    pub fn new(result: DownloadResult, failure: Failure) -> Self {
        Self { result, failure: Box::new(failure) }
    }
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Self {
        Self::new(DownloadResult::ImportFailed, failure)
    }
}

impl Worker {
    /// Waits for an unavailable cluster, because a new attempt would download the file again.
    pub async fn report(&self, change: DownloadChange) -> Result<()> {
        let caller = Caller { name: format!("node/{}", self.app.raft.node_id()), ..Caller::root() };
        let (intent, mut backoff) = (Intent::new(caller, Project::default(), &[]), Backoff::STANDARD);
        loop {
            match downloads::change(&self.app, &intent, self.download.id, change.clone()).await {
                Err(failure) if is_transient(&failure) => backoff.wait().await,
                outcome => return outcome.map(drop),
            }
        }
    }

    /// Succeeds only if the download was not cancelled, and still belongs to this node.
    pub async fn commit(&self) -> Result<()> {
        self.report(DownloadChange::Commit(self.app.raft.node_id())).await
    }
}

pub fn is_transient(failure: &Failure) -> bool {
    matches!(failure.code, Code::Unavailable | Code::OutcomeUnknown)
}
