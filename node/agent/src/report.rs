//! Sends the workers' reports to the cluster: reports that wait at the same time share one proposal, so a host with
//! many busy VMs adds few entries to the log.

use std::collections::BTreeMap;

use holm_model::command::{Command, ReportVms, VmReport};
use holm_model::{BootId, Reply, VmId};
use holm_node_base::consensus::propose::propose;
use holm_node_base::host::clock;
use holm_raft::Handle;
use tokio::sync::{mpsc, oneshot};

/// Most reports in one proposal.
const BATCH: usize = 256;

/// Accepts reports from the workers.
#[derive(Clone)]
pub struct Reporter {
    queue: mpsc::Sender<(VmReport, oneshot::Sender<bool>)>,
}

impl Reporter {
    /// Starts the task; it ends when the last handle is dropped.
    pub fn start(raft: Handle, boot_id: BootId) -> Self {
        let (queue, receiver) = mpsc::channel(BATCH);
        holm_vmm::task::spawn(holm_raft::essential("VM reports", || true, carry(raft, boot_id, receiver)));
        Self { queue }
    }

    /// True once the cluster has applied the report; false when it must be tried again.
    pub async fn report(&self, report: VmReport) -> bool {
        let (done, answer) = oneshot::channel();
        self.queue.send((report, done)).await.is_ok() && answer.await.unwrap_or(false)
    }
}

async fn carry(raft: Handle, boot_id: BootId, mut queue: mpsc::Receiver<(VmReport, oneshot::Sender<bool>)>) {
    let mut batch = Vec::with_capacity(BATCH);
    while queue.recv_many(&mut batch, BATCH).await > 0 {
        let mut reports: BTreeMap<VmId, VmReport> = BTreeMap::new();
        let mut waiting = Vec::with_capacity(batch.len());
        for (report, done) in batch.drain(..) {
            reports.insert(report.vm, report);
            waiting.push(done);
        }
        let command = Command::ReportVms(ReportVms {
            node: raft.node_id(),
            boot_id,
            sequence: clock::boot_ns(),
            reports: reports.into_values().collect(),
        });
        let done = matches!(propose(&raft, command).await, Some(Reply::Done(_)));
        for waiting in waiting {
            // The worker was cancelled and no longer waits.
            let _ = waiting.send(done);
        }
    }
}
