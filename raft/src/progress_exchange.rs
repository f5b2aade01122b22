//! Nodes send the progress of their operations to the leader with each heartbeat, and fetch it from there for a reader.
//!
//! The frame of a heartbeat cannot get another field, so the report is a call of its own. Operations exist only from cluster
//! version 6, whose members all serve these calls.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use holm_model::operation::Progress;
use holm_model::{NodeId, OperationId};

use crate::codec;
use crate::core::Core;
use crate::handle::Handle;
use crate::leadership::progress::{ProgressTracker, Report};
use crate::log_clock::boot_ms;
use crate::peers::Lane;

/// Time limit of both calls.
const TIMEOUT: Duration = Duration::from_secs(1);
/// A new leader has a report from every working node after this long.
const FIRST_REPORTS_MS: u64 = 3_000;

/// The progress of the cluster's operations at one moment.
#[derive(Debug, Default)]
pub struct ProgressView {
    reports: BTreeMap<NodeId, Report>,
    /// Whether a node without a report is idle.
    is_complete: bool,
}

impl ProgressView {
    /// The progress of `operation`, if `node` is working on it.
    pub fn get(&self, node: NodeId, operation: OperationId) -> Option<Progress> {
        self.reports.get(&node)?.get(&operation).copied()
    }

    /// Whether this view includes all work of `node`.
    pub fn covers(&self, node: NodeId) -> bool {
        self.is_complete || self.reports.contains_key(&node)
    }
}

impl Handle {
    /// Begins to report this node's progress with `operation`.
    pub fn track_progress(&self, operation: OperationId, progress: Progress) -> ProgressTracker {
        let tracker = self.core().progress.track(operation, progress);
        self.report_progress();
        tracker
    }

    /// Sends this node's progress to the leader in the background. An idle node sends nothing.
    pub fn report_progress(&self) {
        let core = Arc::clone(self.core());
        let Some(report) = core.progress.next_report() else { return };
        let Some(leader) = core.leader().filter(|leader| *leader != core.node()) else { return };
        let report = Bytes::from(codec::encode(&report));
        tokio::spawn(async move {
            let sent = core.peers.call(leader, Lane::Calls, TIMEOUT, |client, context, caller| async move {
                client.report_progress(context, caller, report).await
            });
            if let Err(error) = sent.await {
                tracing::debug!(%error, "cannot report the progress of operations");
            }
        });
    }

    /// The progress of all operations. If the leader does not respond, the view has only this node's own work.
    pub fn progress(&self) -> BoxFuture<'_, ProgressView> {
        Box::pin(async move {
            let core = self.core();
            let reports = reports_at_leader(core).await;
            let is_settled = core.state().state.leadership.is_some_and(|leadership| {
                let now = self.now();
                // The clock of the log may have been set back since.
                now < leadership.at || now.since_ms(leadership.at) >= FIRST_REPORTS_MS
            });
            let is_complete = is_settled && reports.is_some();
            let mut reports = reports.unwrap_or_default();
            reports.insert(core.node(), core.progress.own());
            ProgressView { reports, is_complete }
        })
    }
}

async fn reports_at_leader(core: &Core) -> Option<BTreeMap<NodeId, Report>> {
    let leader = core.leader()?;
    if leader == core.node() {
        return Some(core.progress.all(leader, boot_ms()));
    }
    let reports = core.peers.call(leader, Lane::Calls, TIMEOUT, |client, context, caller| async move {
        client.progress(context, caller).await
    });
    codec::decode("progress", &reports.await.ok()?).ok()
}
