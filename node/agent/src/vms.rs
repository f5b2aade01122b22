//! Runs a worker for every VM that is claimed by this node, migrates to it or has files here, and wakes it when its
//! record or its host state changes. Workers that wait for a lease, or for their turn, are woken when either may have
//! changed.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;
use holm_model::trash::Source;
use holm_model::{BootId, State, VmId};
use holm_node_base::app::Shared;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::tasks::{Backoff, Supervisor};
use holm_raft::cadence;
use tokio::sync::{Notify, Semaphore};
use tokio_util::sync::CancellationToken;

use super::executor::Executor;
use super::images::Images;
use super::orphans::Orphans;
use super::report::Reporter;
use super::worker::{WorkerContext, is_expected, task_name, work};

/// Every VM is observed at least this often, even without a change.
const PERIOD: Duration = Duration::from_secs(5);
/// Number of VMs that start at the same time.
const PARALLEL_STARTS: usize = 8;
/// The pauses before a worker that has panicked is replaced.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), PERIOD);

/// Supervises the workers, until cancelled. Running VMs are left alone when it ends.
pub async fn run(app: Shared, images: Images, orphans: Arc<Orphans>, boot: BootId, stop: CancellationToken) {
    let reporter = Reporter::start(app.raft.clone(), boot);
    let starts = Arc::new(Semaphore::new(PARALLEL_STARTS));
    let executor = Executor { app: app.clone(), reporter, images, starts };
    let context = Arc::new(WorkerContext::new(executor, boot, orphans));
    let mut workers = Workers {
        context,
        wakers: HashMap::new(),
        tasks: Supervisor::new(&app.tasks, BACKOFF),
        may_start: false,
        seen: State::default(),
    };
    let mut state = app.raft.watch_part(|before, now| {
        before.vms.ptr_eq(&now.vms) && before.nodes.ptr_eq(&now.nodes) && before.trash.ptr_eq(&now.trash)
    });
    let mut changes = app.hypervisor.changes();
    let mut transfers = app.transfers.watch_ends();
    let mut caught_up = app.watch_caught_up();
    let mut lease = app.lease.watch();
    let mut storage = app.storage.watch();
    let mut period = tokio::time::interval(PERIOD);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            changed = state.changed() => {
                if changed.is_err() {
                    return;
                }
                state.mark_unchanged();
                workers.state_changed();
            }
            Some(vm) = changes.recv() => workers.wake(vm),
            Ok(vm) = transfers.recv() => workers.wake(vm),
            _ = period.tick() => {
                period.reset_after(cadence::pause(PERIOD));
                workers.look_at_all().await;
            }
            // VMs that a rebooted host had before wait for exactly this.
            Ok(()) = caught_up.changed() => workers.look_at_all().await,
            Ok(()) = lease.changed() => workers.look_at_all().await,
            Ok(()) = storage.changed() => workers.look_at_all().await,
            vm = workers.tasks.changed() => workers.ended(vm),
        }
    }
}

struct Workers {
    context: Arc<WorkerContext>,
    wakers: HashMap<VmId, Arc<Notify>>,
    tasks: Supervisor<VmId>,
    /// Whether failover VMs could start here at the last check.
    may_start: bool,
    /// The state for whose records the workers were last woken.
    seen: State,
}

impl Workers {
    fn app(&self) -> &Shared {
        &self.context.executor.app
    }

    fn state_changed(&mut self) {
        let published = self.app().raft.state();
        let me = self.app().raft.node_id();
        let before = std::mem::replace(&mut self.seen, published.state.clone());
        for vm in published.state.vms.changes_since(&before.vms).filter_map(|(before, now)| now.or(before)) {
            if self.wakers.contains_key(&vm.id) || is_expected(&published.state, me, vm.id) {
                self.wake(vm.id);
            }
        }
        for (_, item) in published.state.trash.changes_since(&before.trash) {
            if let Some(Source::Placement { vm, .. }) =
                item.filter(|item| item.node == me).map(|item| item.source)
            {
                self.wakers.get(&vm).into_iter().for_each(|wake| wake.notify_one());
            }
        }
        let lease = self.app().lease.status(published.log_index);
        let may_start = lease.is_ready() && !self.app().is_fenced(&published.state);
        if may_start && !self.may_start {
            self.context.ask_again();
        }
        self.may_start = may_start;
    }

    async fn look_at_all(&mut self) {
        match self.app().hypervisor.vms().await {
            Ok(found) => {
                self.context.adoption.found(&found);
                let (published, me) = (self.app().raft.state(), self.app().raft.node_id());
                self.tasks.forget_unless(|vm| found.contains(vm) || is_expected(&published.state, me, *vm));
                found.into_iter().for_each(|vm| self.wake(vm));
            }
            Err(error) => {
                tracing::error!(error = %chain(&error), "cannot list the VMs of this host")
            }
        }
        let published = self.app().raft.state();
        published.state.vms_on(self.app().raft.node_id()).for_each(|vm| self.wake(vm.id));
        self.wakers.values().for_each(|wake| wake.notify_one());
        self.state_changed();
    }

    fn wake(&mut self, vm: VmId) {
        if self.tasks.is_due(&vm) {
            let (wake, name) = (Arc::new(Notify::new()), task_name(&self.app().raft.state().state, vm));
            self.tasks.start(vm, name, work(self.context.clone(), vm, wake.clone()).map(Ok).boxed());
            self.wakers.insert(vm, wake);
        }
        if let Some(wake) = self.wakers.get(&vm) {
            wake.notify_one();
        }
    }

    fn ended(&mut self, vm: VmId) {
        self.wakers.remove(&vm);
        // The worker has panicked, or the state may have changed since its last look.
        if is_expected(&self.app().raft.state().state, self.app().raft.node_id(), vm) {
            self.wake(vm);
        }
    }
}

/// Finds out, once, when the replica has caught up with the cluster since this process started. The cluster must first
/// have recognised this host as the only one with its identity, or a copy would start VMs that run elsewhere
/// (FENCING.md, rule 24).
pub async fn catch_up(app: Shared, stop: CancellationToken) {
    let began = Instant::now();
    let mut recognised = app.watch_recognised();
    while !app.caught_up() && !stop.is_cancelled() {
        let is_recognised = *recognised.borrow_and_update();
        match app.raft.read(Duration::from_secs(3)).await {
            Ok(_) if is_recognised => {
                app.set_caught_up();
                tracing::info!(
                    after_ms = began.elapsed().as_millis() as u64,
                    "this node has caught up with the cluster state"
                );
            }
            Ok(_) => {
                app.heard_quorum();
                // Ask again whether there is a quorum, at the latest after a second.
                let _ = tokio::time::timeout(Duration::from_secs(1), recognised.changed()).await;
            }
            Err(error) => {
                if error.lags {
                    app.heard_quorum();
                }
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        }
    }
}
