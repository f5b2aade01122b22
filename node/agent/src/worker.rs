//! One worker a VM: observes, plans and performs one step at a time, in parallel with the workers of other VMs.

use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::names::qualified_name;
use holm_model::reboot_guests;
use holm_model::{BootId, Epoch, NodeId, State, VmId};
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::host::clock;
use holm_node_base::lease;
use holm_node_base::tasks::{Backoff, Retry, Setback};
use holm_raft::Published;
use holm_vmm::hypervisor::{Error, ExitCause, InstanceState, Observation};
use tokio::sync::{Notify, watch};

use super::adopt::Adoption;
use super::executor::{Executor, Failure, RetryState};
use super::orphans::{Orphans, is_discarded, stray};
use super::plan::{Migrating, PlanContext, Step, alive, plan, with_hardware};
use super::start_order::{StartOrder, epoch_of};

/// The longest wait without a wake-up.
const WAIT_MAX: Duration = Duration::from_secs(15);
/// How often a VM that waits for its turn asks again.
const TURN: Duration = Duration::from_millis(500);
/// A VM whose state cannot be observed for longer than this is reported as unknown.
const UNKNOWN_AFTER: Duration = Duration::from_secs(15);

/// Data that the workers of a host share.
pub struct WorkerContext {
    pub executor: Executor,
    boot: BootId,
    order: StartOrder,
    pub adoption: Adoption,
    orphans: Arc<Orphans>,
    /// Wakes workers that wait for a lease or a turn.
    again: watch::Sender<()>,
}

impl WorkerContext {
    /// Makes the context of a host whose current boot is `boot`.
    pub fn new(executor: Executor, boot: BootId, orphans: Arc<Orphans>) -> Self {
        let (order, again) = (StartOrder::new(), watch::Sender::new(()));
        Self { executor, boot, order, adoption: Adoption::begin(), orphans, again }
    }

    /// Wakes all workers that wait for a lease or a turn.
    pub fn ask_again(&self) {
        self.again.send_replace(());
    }

    /// Waits until the replica has the entries that the lease requires, which may be about anything. False if Raft has stopped.
    async fn until_lease_is_ready(&self) -> bool {
        let app = &self.executor.app;
        app.raft.watch().wait_for(|published| app.lease.status(published.log_index).is_ready()).await.is_ok()
    }

    fn plan_context(&self, published: &Published, vm: VmId, observed: &Observation) -> PlanContext {
        let app = &self.executor.app;
        let state = &published.state;
        let me = app.raft.node_id();
        let allowed_again = self.is_allowed_again(vm, observed);
        let other_boot = matches!(observed, Observation::Known(here) if here.boot_id != Some(self.boot));
        let record = state.vms.get(&vm);
        let claim = record.and_then(|record| record.claim.as_ref());
        let is_uncertain = claim.is_some_and(|claim| state.is_uncertain(claim.epoch));
        let sealed_for = if let Observation::Known(here) = observed { here.sealed_for } else { None };
        let is_seal_uncertain = sealed_for.is_some_and(|to| state.is_lost(to))
            && record.is_some_and(|record| state.second_run_risk(record, None).is_some());
        let migration = record.and_then(|record| Migrating::of(state, record));
        let record = record.filter(|it| other_boot || allowed_again || it.recovery.failing_over);
        PlanContext {
            me,
            cluster: app.raft.identity().cluster,
            boot: self.boot,
            applied: state.revision,
            caught_up: app.caught_up(),
            waited: app.without_quorum_for() >= Duration::from_millis(state.policy.autostart_wait_ms),
            // Another host has reported as this node since, and is the node now; this host only has its identity.
            removed: app.removed()
                || state.nodes.get(&me).is_some_and(|node| node.past_boots.contains(&self.boot)),
            held: app.held(),
            allowed_again,
            fenced: app.is_fenced(state),
            lease: app.lease.status(published.log_index),
            overdue: self.is_overdue(observed),
            is_stray: stray(state, me, vm, observed).is_some() || self.keeps_files(state, vm, observed),
            is_discarded: is_discarded(state, me, vm, observed),
            is_uncertain,
            is_seal_uncertain,
            migration,
            has_booted_again: migration.is_some_and(|it| it.is_handed_over)
                && app.hypervisor.storage().guest_lost_path(vm).exists(),
            was_stopped_for_reboot: reboot_guests::starts_in_order(state, vm, app.raft.now_in(state)),
            turn: record.is_none_or(|record| self.order.is_turn(record, state, me)),
        }
    }

    /// Whether the placement that is here has ended, and no record permits the removal of its disks.
    fn keeps_files(&self, state: &State, vm: VmId, observed: &Observation) -> bool {
        let (app, Observation::Known(here)) = (&self.executor.app, observed) else { return false };
        let mut claims = state.vms.get(&vm).into_iter().flat_map(|record| &record.claim);
        here.released
            && !alive(&here.state)
            && !claims.any(|claim| claim.epoch == here.epoch)
            && state.disposal_of_placement(vm, app.raft.node_id(), here.epoch).is_none()
            && app.hypervisor.storage().has_guest_data(vm)
    }

    /// Whether the VM still runs although the lease to which it is bound ended a while ago.
    fn is_overdue(&self, observed: &Observation) -> bool {
        let Observation::Known(here) = observed else { return false };
        here.armed.is_some_and(|lease| self.executor.app.lease.is_overdue(lease, clock::boot_ns()))
    }

    /// Records an observation for the parts of the daemon that need it.
    fn note(&self, vm: VmId, observed: &Observation) {
        self.adoption.seen(vm, observed);
        let app = &self.executor.app;
        let stray = stray(&app.raft.state().state, app.raft.node_id(), vm, observed);
        if self.orphans.note(app.raft.identity().cluster, stray, vm, observed) {
            tracing::warn!(%vm, "found a VM on this host that is missing from the cluster state. Holm will not stop or delete it");
            app.storage.compare_files.notify_one();
        }
        if app.held() {
            self.order.reset();
        }
    }

    /// Records that VMs of higher start order need not wait for `vm`, if it runs or is not to start.
    fn note_turn(&self, vm: VmId, epoch: Option<Epoch>, observed: &Observation, next: &Step) {
        let runs = matches!(observed, Observation::Known(here) if alive(&here.state));
        let is_to_start = matches!(
            next,
            Step::Start { .. }
                | Step::Wait(_)
                | Step::WaitForTurn
                | Step::Bind { .. }
                | Step::Release(_)
                | Step::Forget
        );
        if runs || !is_to_start {
            self.had_turn(vm, epoch);
        }
    }

    /// Whether the run was ended for a shutdown of the host that was then called off.
    fn is_allowed_again(&self, vm: VmId, observed: &Observation) -> bool {
        let Observation::Known(here) = observed else { return false };
        here.state == InstanceState::Ended(ExitCause::Requested)
            && self.executor.app.is_allowed_again(vm, here.run)
    }

    /// Delays a start while the host may lose its power.
    fn unless_power_is_unsafe(&self, step: Step, state: &State) -> Step {
        if matches!(step, Step::Start { .. }) && super::power::holds_starts(&self.executor.app, state) {
            self.order.postpone();
            return Step::WaitForTurn;
        }
        step
    }

    fn had_turn(&self, vm: VmId, epoch: Option<Epoch>) {
        if self.order.had_turn(vm, epoch) {
            self.ask_again();
        }
    }
}

/// Works on one VM until nothing of it is left here and nothing of it should be.
pub async fn work(context: Arc<WorkerContext>, vm: VmId, wake: Arc<Notify>) {
    let executor = &context.executor;
    let app = &executor.app;
    let mut again = context.again.subscribe();
    let mut retry = RetryState::default();
    let mut last: Option<Step> = None;
    let mut attempts = Retry::new(&app.tasks, task_name(&app.raft.state().state, vm), Backoff::STANDARD);
    let mut unknown_since: Option<Instant> = None;
    loop {
        let observed = super::vm_directory::observe(app, vm).await;
        context.note(vm, &observed);
        if !matches!(observed, Observation::Unknown { .. }) {
            unknown_since = None;
        }
        again.mark_unchanged();
        let published = app.raft.state();
        let on = context.plan_context(&published, vm, &observed);
        let tried = retry.hardware.and_then(|attempt| attempt.tried(Instant::now()));
        let decide = |on: PlanContext, published: &Published| {
            let record = published.state.vms.get(&vm);
            with_hardware(plan(on, record, &observed), on, record, &observed, tried)
        };
        let step = context.unless_power_is_unsafe(decide(on, &published), &published.state);
        let epoch = published.state.vms.get(&vm).and_then(epoch_of);
        let is_held_off = published.state.vms.get(&vm).is_some_and(|it| it.recovery.stopped_for.is_some());
        drop(published);
        match is_held_off {
            // Its turn comes when its node returns to service.
            true => context.order.forget(vm),
            false => context.note_turn(vm, epoch, &observed, &step),
        }
        match step {
            Step::Nothing => {
                let gone = matches!(observed, Observation::Absent);
                if gone && !is_expected(&app.raft.state().state, app.raft.node_id(), vm) {
                    context.order.forget(vm);
                    return;
                }
                last = None;
                attempts.record(Ok(()));
                tokio::select! {
                    () = wake.notified() => {}
                    () = Box::pin(executor.tend_devices(vm, &observed)) => wake.notified().await,
                }
                continue;
            }
            step @ (Step::Wait(_) | Step::WaitForTurn) => {
                tracing::debug!(%vm, ?step, "waiting");
                attempts.forget_old_failures();
                if let Observation::Unknown { reason } = &observed {
                    let since = *unknown_since.get_or_insert_with(Instant::now);
                    if since.elapsed() >= UNKNOWN_AFTER {
                        executor.report_unknown(vm, reason.clone()).await;
                    }
                }
                let pause = if step == Step::WaitForTurn { TURN } else { WAIT_MAX };
                tokio::select! {
                    () = wake.notified() => {}
                    _ = again.changed() => {}
                    true = context.until_lease_is_ready(), if matches!(on.lease, lease::Status::Behind(_)) => {}
                    () = tokio::time::sleep(pause) => {}
                }
                continue;
            }
            _ => {}
        }
        let repeated = last.as_ref() == Some(&step);
        let next = || {
            let published = app.raft.state();
            // Lease and turn stay as they were decided: a start checks its lease itself right before it begins, and the
            // shim does after that.
            let on = PlanContext {
                lease: on.lease,
                turn: on.turn,
                ..context.plan_context(&published, vm, &observed)
            };
            decide(on, &published)
        };
        let performed = tokio::select! {
            performed = executor.perform(vm, &step, &mut retry) => performed,
            // The record asks for something else now: the step is cancelled where it is.
            () = superseded(&wake, &step, next) => Ok(()),
        };
        if let Step::Start { .. } = step
            && was_tried(&performed, &retry)
        {
            context.had_turn(vm, epoch);
        }
        let pause = match performed {
            Ok(()) if repeated => attempts.next_pause(),
            Ok(()) => attempts.record(Ok(())),
            Err(failure) => attempts.record(Err(setback(&app.raft.state().state, vm, &step, &failure))),
        };
        if !pause.is_zero() {
            let _ = tokio::time::timeout(pause, wake.notified()).await;
        }
        last = Some(step);
    }
}

pub fn task_name(state: &State, vm: VmId) -> String {
    let name = state.vms.get(&vm).map_or_else(|| vm.to_string(), |it| qualified_name(&it.project, &it.name));
    format!("the management of VM {name}")
}

/// A requested step has a deadline, after which the VM is reported as stuck. Other work on files has none.
fn setback(state: &State, vm: VmId, step: &Step, failure: &Failure) -> Setback {
    let has_deadline = state.vms.get(&vm).is_some_and(|it| it.task_state.is_some());
    match failure {
        Failure::Hypervisor(Error::Io { .. }) if !has_deadline => Setback::Failed(chain(failure)),
        _ => Setback::Explained(format!("{step:?}: {}", chain(failure))),
    }
}

/// Whether `node` has a claim or a reservation for `vm`.
pub fn is_expected(state: &State, node: NodeId, vm: VmId) -> bool {
    let Some(vm) = state.vms.get(&vm) else { return false };
    vm.claim.iter().chain(vm.destination.as_deref()).any(|claim| claim.node == node)
}

/// Whether the VM has had its turn: it was started, or failed to start. A VM that waits for its network, image or
/// storage has not, and [`StartOrder`] bounds the time for which others wait for it.
fn was_tried(performed: &Result<(), Failure>, retry: &RetryState) -> bool {
    retry.waits.is_none() && !matches!(performed, Err(Failure::NotConfirmed))
}

/// Returns when the plan, with the observation from before the step, asks for another step.
async fn superseded(wake: &Notify, step: &Step, next: impl Fn() -> Step) {
    loop {
        wake.notified().await;
        if next() != *step {
            // Keep the wake-up for the worker's loop.
            wake.notify_one();
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vm_that_waits_for_its_network_has_not_had_its_turn() {
        let failed = |error: Error| Err(Failure::Hypervisor(error));
        let waiting = RetryState { waits: Some((1, Instant::now())), ..RetryState::default() };
        assert!(!was_tried(&failed(Error::NotYet("its bridge is being made".to_owned())), &waiting));
        assert!(
            !was_tried(&Err(Failure::NotConfirmed), &RetryState::default()),
            "the cluster did not confirm the start"
        );
        assert!(was_tried(&failed(Error::BuildFailed("no such disk".to_owned())), &RetryState::default()));
        assert!(was_tried(&Ok(()), &RetryState::default()));
    }
}
