//! Keeps the snapshots of a replicated VM on both of its members.
//!
//! Each member reports the snapshots that it has, and deletes those that the cluster has deleted. It sends a snapshot that the
//! other member lacks, because only the node that opens a connection can pace it. A node sends one snapshot at a time.

mod plan;
mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::FutureExt;
use holm_model::{SnapshotId, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::tasks::{Attempt, Backoff, Setback, Supervisor};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub use self::plan::sender_of;
use self::plan::{Delivery, Step, View};
pub use self::transfer::receive;
use self::transfer::report;

/// The files are compared with the state at least this often.
const PERIOD: Duration = Duration::from_secs(10);
/// Finding the mirrors reads all VMs, so one pass serves all changes of this period.
const BURST: Duration = Duration::from_millis(200);
/// The pauses after failed deliveries.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(300));

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    tokio::select! {
        () = stop.cancelled() => {}
        () = Box::pin(keep(&app)) => {}
    }
}

async fn keep(app: &Shared) {
    if app.watch_caught_up().wait_for(|has| *has).await.is_err() {
        return;
    }
    let mut states = app.raft.watch();
    let mut files = Files::default();
    let mut outbox = Outbox { wanted: Vec::new(), tasks: Supervisor::new(&app.tasks, BACKOFF), latest: None };
    let mut due = Instant::now();
    loop {
        states.mark_unchanged();
        let views = plan::views(&app.raft.state().state, app.raft.node_id());
        if views != files.views || Instant::now() >= due {
            outbox.set_wanted(files.check(app, views).await);
            due = Instant::now() + PERIOD;
        }
        outbox.begin_next(app);
        let earliest = Instant::now() + BURST;
        tokio::select! {
            () = tokio::time::sleep_until(due) => {}
            _ = outbox.tasks.changed() => {}
            Ok(()) = states.changed() => tokio::time::sleep_until(earliest).await,
        }
    }
}

/// This node's files of snapshots.
#[derive(Default)]
struct Files {
    /// The state at the latest check.
    views: BTreeMap<VmId, View>,
    /// The snapshots that have had a record since the latest recovery, and may still have files.
    once_recorded: BTreeSet<SnapshotId>,
    recoveries: usize,
}

impl Files {
    /// Reports and deletes files, and returns the snapshots that other members lack.
    async fn check(&mut self, app: &Shared, views: BTreeMap<VmId, View>) -> Vec<Delivery> {
        let found = list(app, views.keys().copied().collect()).await;
        let (published, me) = (app.raft.state(), app.raft.node_id());
        let recoveries = published.state.generations.len();
        if std::mem::replace(&mut self.recoveries, recoveries) != recoveries {
            self.once_recorded.clear();
        }
        let now = plan::views(&published.state, me);
        self.once_recorded.extend(now.values().flat_map(|view| view.snapshots.keys()));
        let mut deliveries = Vec::new();
        for (&vm, files) in &found {
            let Some(view) = views.get(&vm) else { continue };
            // A list proves nothing about a snapshot that was created or deleted while it was read.
            let is_current = now.get(&vm) == Some(view);
            for step in plan::steps(vm, view, files, &self.once_recorded) {
                match step {
                    Step::Deliver(delivery) => deliveries.push(delivery),
                    Step::Report(change) if is_current => report(app, vm, change).await,
                    Step::Delete(snapshot) if is_current => delete(app, vm, snapshot).await,
                    Step::Report(_) | Step::Delete(_) => {}
                }
            }
        }
        let with_files: BTreeSet<&SnapshotId> = found.values().flatten().collect();
        self.once_recorded.retain(|id| with_files.contains(id) || published.state.snapshots.contains_key(id));
        self.views = views;
        deliveries
    }
}

/// The snapshots of each VM that has a copy here. A VM whose files cannot be listed is left out.
async fn list(app: &App, vms: Vec<VmId>) -> BTreeMap<VmId, Vec<SnapshotId>> {
    if vms.is_empty() {
        return BTreeMap::new();
    }
    let storage = app.hypervisor.storage();
    let of_vm = move |vm: VmId| {
        let files = storage.has_copy(vm).then(|| storage.snapshots(vm))?;
        let files =
            files.inspect_err(|error| tracing::warn!(%vm, error = chain(error), "cannot list snapshots"));
        Some((vm, files.ok().filter(|_| storage.has_copy(vm))?))
    };
    let listed = holm_vmm::task::spawn_blocking(move || vms.into_iter().filter_map(of_vm).collect());
    listed.await.unwrap_or_default()
}

async fn delete(app: &App, vm: VmId, snapshot: SnapshotId) {
    let disposal = app.raft.state().state.disposal_of_second_snapshot(vm, snapshot);
    let Some(disposal) = disposal.filter(|_| app.storage_problem().is_none()) else { return };
    let storage = app.hypervisor.storage();
    if let Ok(Err(error)) =
        holm_vmm::task::spawn_blocking(move || storage.delete_snapshot(vm, snapshot, &disposal)).await
    {
        tracing::warn!(%vm, %snapshot, error = chain(&error), "cannot delete the copy of a snapshot");
    }
}

/// The snapshots that this node has to send.
struct Outbox {
    wanted: Vec<Delivery>,
    tasks: Supervisor<Delivery>,
    latest: Option<Delivery>,
}

impl Outbox {
    fn set_wanted(&mut self, deliveries: Vec<Delivery>) {
        self.tasks.cancel_unless(|delivery| deliveries.contains(delivery));
        self.wanted = deliveries;
    }

    /// The deliveries take turns, so that failing ones do not block the others.
    fn begin_next(&mut self, app: &Shared) {
        let is_idle = self.tasks.running().next().is_none();
        let due = self.wanted.iter().copied().filter(|it| is_idle && self.tasks.is_due(it));
        let Some(next) = due.min_by_key(|it| (Some(*it) <= self.latest, *it)) else { return };
        let vm = app
            .raft
            .state()
            .state
            .vms
            .get(&next.vm)
            .map_or_else(|| next.vm.to_string(), |vm| vm.name.clone());
        let name = format!("the transfer of a snapshot of VM {vm} to its other node");
        self.tasks.start(next, name, deliver(app.clone(), next).boxed());
        self.latest = Some(next);
    }
}

async fn deliver(app: Shared, delivery: Delivery) -> Attempt {
    let sent = transfer::send(app.clone(), delivery).await;
    let published = app.raft.state();
    let receiver = published.state.nodes.get(&delivery.to);
    Err(match sent {
        // The replica may not show the report of the other member yet.
        Ok(()) => Setback::Unfinished(PERIOD),
        Err(cause)
            if receiver.is_some_and(|it| it.up && it.refusing_condition().is_none())
                && app.lease.live().is_some() =>
        {
            Setback::Failed(cause)
        }
        // Without a lease, this node is probably cut off, and its record of the receiver is outdated.
        Err(cause) => Setback::Explained(cause),
    })
}
