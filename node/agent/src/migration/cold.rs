//! Copies the disks of a VM that is off. Every step can be repeated, so the copy resumes after an interruption.

use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::operation::Step;
use holm_model::vm::StopMode;
use holm_model::{Message, codes};
use holm_node_base::app::transfers::Channel;
use holm_node_base::tasks::Backoff;
use holm_vmm::hypervisor::Observation;
use holm_vmm::storage::Progress;
use holm_wording::Worded;

use super::greeting::Request;
use super::reservation::until_observed;
use super::source::{CopyError, STALL_LIMIT, Source};
use crate::plan::alive;

/// The pauses before another connection.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));

/// Returns when the epoch is sealed, no VMM exists, and the destination has all disks.
pub async fn send(source: &Source) -> Result<(), Message> {
    source.step(Step::StoppingVm);
    source.until_unsealed().await?;
    until_off(source).await?;
    // The seal would create a directory for a VM that has lost its own.
    source.check_disks().await?;
    source.seal().await?;
    // Only this second look is final, because no run can begin after the seal.
    until_off(source).await?;
    let (mut most_bytes, mut advanced_at, mut backoff) = (0, Instant::now(), BACKOFF);
    loop {
        let progress = Arc::<Progress>::default();
        let reason = match copy(source, &progress).await {
            Ok(()) => return Ok(()),
            Err(CopyError::Failed(reason)) => return Err(reason),
            Err(CopyError::Interrupted(reason)) => reason,
        };
        // An attempt that ends where an earlier one ended is no progress.
        let (done_bytes, _) = progress.bytes();
        if done_bytes > most_bytes {
            (most_bytes, advanced_at, backoff) = (done_bytes, Instant::now(), BACKOFF);
        }
        if advanced_at.elapsed() >= STALL_LIMIT {
            return Err(reason);
        }
        tracing::warn!(
            vm = source.names.vm,
            reason = reason.worded(),
            "a migration was interrupted and will resume"
        );
        source.step(Step::Reconnecting);
        backoff.wait().await;
    }
}

async fn copy(source: &Source, progress: &Arc<Progress>) -> Result<(), CopyError> {
    let link = source.connect(Channel::Disks, Request::default(), &source.pacer()).await?;
    let mut disks = source.open_disks(link, progress).await?;
    source.copy_disks(progress, disks.finish()).await.map(drop)
}

/// Waits until the VM's worker has ended the guest, and the cluster has its report.
async fn until_off(source: &Source) -> Result<(), Message> {
    let Source { app, vm, names, .. } = source;
    let limit = STALL_LIMIT
        + match vm.power.stop {
            StopMode::Graceful { timeout_s } => Duration::from_secs(timeout_s.into()),
            StopMode::Force => Duration::ZERO,
        };
    let is_off = |observed: &Observation| {
        let is_settled = app.raft.state().state.vms.get(&vm.id).is_some_and(|vm| vm.task_state.is_none());
        match observed {
            Observation::Absent => is_settled,
            // A sealed epoch is no longer reported.
            Observation::Known(here) => !alive(&here.state) && (is_settled || here.sealed_for.is_some()),
            Observation::Unknown { .. } => false,
        }
    };
    match until_observed(app, vm.id, limit, is_off).await {
        true => Ok(()),
        false => Err(codes::transfer_vm_not_stopped(&names.vm, &names.source, &limit.as_secs())),
    }
}
