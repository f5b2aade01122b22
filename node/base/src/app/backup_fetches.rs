//! The restores whose disks this node reads from a backup repository. A client polls each one, and receives its failure once.

use std::collections::BTreeMap;

use holm_api::Code;
use holm_api::backups::FetchProgress;
use holm_model::OperationId;
use parking_lot::Mutex;
use tokio::sync::watch;

/// The progress, or the code and the text of the failure.
pub type FetchState = Result<FetchProgress, (Code, String)>;

#[derive(Default)]
pub struct BackupFetches(Mutex<BTreeMap<OperationId, watch::Receiver<FetchState>>>);

impl BackupFetches {
    /// Watches the fetch of `operation`. If there is none, the caller also gets the sender, and must do the work.
    pub fn watch(
        &self,
        operation: OperationId,
    ) -> (watch::Receiver<FetchState>, Option<watch::Sender<FetchState>>) {
        let mut sender = None;
        let begin = || sender.insert(watch::Sender::new(Ok(FetchProgress::default()))).subscribe();
        let receiver = self.0.lock().entry(operation).or_insert_with(begin).clone();
        (receiver, sender)
    }

    pub fn retain(&self, is_needed: impl Fn(OperationId) -> bool) {
        self.0.lock().retain(|operation, _| is_needed(*operation));
    }
}
