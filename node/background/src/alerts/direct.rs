//! Sends a message of this node to all targets, without the log.

use holm_api::AlertNotice;
use holm_model::State;
use holm_model::alert::AlertTarget;
use holm_node_base::notify::{Outgoing, Sent};
use tokio_util::task::AbortOnDropHandle;

use super::timing::{BACKOFF, SEND_TIMEOUT};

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
