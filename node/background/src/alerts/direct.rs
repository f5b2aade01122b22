//! Sends a message of this node to all targets, without the log.

use std::path::PathBuf;
use std::time::Duration;

use holm_api::AlertNotice;
use holm_model::State;
use holm_model::alert::AlertTarget;
use holm_node_base::notify::{Outgoing, Sent};
use holm_vmm::durable::{self, Sync};
use serde::Serialize;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::timing::{BACKOFF, SEND_TIMEOUT};

const STORE_TIMEOUT: Duration = Duration::from_secs(20);

/// Each task tries until its target accepts the message, or until its handle is dropped.
pub fn start(state: &State, notice: &AlertNotice) -> Vec<AbortOnDropHandle<()>> {
    let start = |target: &AlertTarget| tokio::spawn(send(target.clone(), Outgoing::new(notice.clone())));
    state.alerts.targets.values().map(start).map(AbortOnDropHandle::new).collect()
}

async fn send(target: AlertTarget, outgoing: Outgoing) {
    let mut backoff = BACKOFF;
    while let Sent::Failed(problem) = outgoing.send(&target.channel, SEND_TIMEOUT).await {
        tracing::warn!(target = target.name, problem, "cannot report a fault of this node. It keeps trying");
        backoff.wait().await;
    }
}

/// Writes or removes the record of such an alert. The wait is limited, because a disk that hangs can be its cause.
pub async fn remember(file: PathBuf, record: Option<impl Serialize + Send + 'static>) {
    let storing = holm_vmm::task::spawn_blocking(move || {
        let stored = match record {
            Some(record) => durable::write_json(&file, &record, Sync::Yes),
            None => std::fs::remove_file(&file),
        };
        if let Err(error) = stored {
            tracing::warn!(%error, file = %file.display(), "cannot update the record of an alert");
        }
    });
    if timeout(STORE_TIMEOUT, storing).await.is_err() {
        tracing::warn!("the disk has not stored the record of an alert yet. This node continues without it");
    }
}
