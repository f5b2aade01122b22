//! Begins the scheduled snapshots of this node's VMs. Apply checks again that each is due, so an old replica does no harm.

use std::time::Duration;

use holm_model::command::RunSnapshotSchedule;
use holm_model::snapshot_schedule::next_due;
use holm_model::{Command, Reply, SnapshotId};
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose;
use holm_raft::cadence;
use tokio_util::sync::CancellationToken;

/// The clock can jump, so this task looks regularly instead of sleeping until the next snapshot.
const PERIOD: Duration = Duration::from_secs(2);
/// The delay after a refusal, which usually means that the leader's clock is behind.
const RETRY: Duration = Duration::from_secs(15);

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    let work = async {
        loop {
            cadence::tick(PERIOD).await;
            if app.caught_up() && matches!(begin_next(&app).await, Some(Reply::Rejected(_))) {
                tokio::time::sleep(RETRY).await;
            }
        }
    };
    stop.run_until_cancelled(work).await;
}

async fn begin_next(app: &App) -> Option<Reply> {
    let (published, node) = (app.raft.state(), app.raft.node_id());
    let record = next_due(&published.state, node, app.raft.now_in(&published.state))?;
    let disks: Vec<_> = published.state.local_disks_of(record).iter().map(|disk| disk.id).collect();
    let (vm, storage) = (record.id, app.hypervisor.storage());
    let cost = holm_vmm::task::spawn_blocking(move || storage.cost(vm, &disks)).await.ok()?;
    // If the disks cannot be read, the job fails and records the reason.
    let data_bytes = cost.map_or(0, |cost| cost.data_bytes);
    let id = SnapshotId(uuid::Uuid::now_v7());
    propose(&app.raft, Command::RunSnapshotSchedule(RunSnapshotSchedule { id, vm, node, data_bytes })).await
}
