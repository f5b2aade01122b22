//! Takes this host through an update. Its own record decides each step, so the work continues after a power cut, and a return to
//! the old kernel needs neither the cluster nor the top.

use std::time::{Duration, Instant};

use holm_model::State;
use holm_model::host_update::{UpdateReport, UpdateStage};
use holm_model::reboot_guests::halted;
use holm_model::rebootable::check_now;
use holm_model::rolling_reboot::{RebootOptions, RebootStep};
use holm_model::switch_off::may_run;
use holm_node_agent::reboot::execute;
use holm_node_base::consensus::propose::PROPOSE_TIMEOUT;
use holm_updates::attempt::{Attempt, Boot, Cause, Effect, Failure, Task};
use holm_updates::steps::Record;
use holm_updates::{Error, apt, boot};
use holm_wording::Worded;

use super::context::Context;
use super::preparation;
use super::proof::{self, run_of};

const PERIOD: Duration = Duration::from_secs(1);
const RETRY: Duration = Duration::from_secs(30);
/// A host that must reboot waits this long for a quorum. Its update may have cut the network.
const QUORUM_PATIENCE: Duration = Duration::from_secs(30);

pub async fn run(cx: &Context) {
    if cx.is_simulated {
        return;
    }
    let mut states = cx.app.raft.watch_part(|before, now| {
        before.reboot.as_ref().map(|it| it.revision) == now.reboot.as_ref().map(|it| it.revision)
    });
    loop {
        match Box::pin(step(cx)).await {
            Ok(true) => {}
            Ok(false) => {
                tokio::time::sleep(PERIOD).await;
                let me = cx.app.raft.node_id();
                _ = states.wait_for(|it| is_expected(&it.state, me)).await;
            }
            Err(error) => {
                tracing::error!(%error, "cannot continue the update of this host");
                if let Some(run) = cx.app.raft.state().state.reboot.as_deref() {
                    // The guard will reboot a host that is on trial, so its guests must leave.
                    let report = if boot::is_guarded(&cx.host) {
                        UpdateReport::Rejected
                    } else {
                        UpdateReport::Failed
                    };
                    cx.report(run, report(error.to_string())).await;
                }
                tokio::time::sleep(RETRY).await;
            }
        }
    }
}

/// Whether the cluster waits for a report of this node.
fn is_expected(state: &State, me: holm_model::NodeId) -> bool {
    let failure = UpdateReport::Failed(String::new());
    state.reboot.as_deref().is_some_and(|run| {
        run.update.as_ref().is_some_and(|it| run.stage_after(me, it.order.id, &failure).is_some())
    })
}

async fn current(cx: &Context) -> Option<State> {
    Some(cx.app.raft.read(PROPOSE_TIMEOUT).await.ok()?.state.clone())
}

/// Returns whether the next step follows at once.
async fn step(cx: &Context) -> Result<bool, Error> {
    let record = cx.on_host(Record::read).await?;
    let mut state = cx.app.raft.state().state.clone();
    if !record.attempt.as_ref().is_some_and(Attempt::is_under_way) {
        if !is_expected(&state, cx.app.raft.node_id()) {
            return Ok(false);
        }
        let Some(read) = current(cx).await else { return Ok(false) };
        state = read;
        let Some(run) = state.reboot.as_deref() else { return Ok(false) };
        if run.stage(cx.app.raft.node_id()).is_none() {
            if let Some(order) = preparation::wanted(&cx.app, &state).filter(|_| cx.config.enabled)
                && let Some(report) = preparation::prepare(cx, order).await
            {
                cx.report(run, report).await;
                cx.changed.notify_one();
            }
            return Ok(false);
        }
        if record.attempt.as_ref().is_none_or(|it| run_of(&state, &it.id).is_none()) {
            cx.report(run, UpdateReport::Failed("the host has no record of this update".into())).await;
            return Ok(false);
        }
    }
    let (Some(attempt), id) = (record.attempt.clone(), cx.boot_id.to_string()) else { return Ok(false) };
    let boot = cx.on_host(|host| Boot::read(host, id)).await?;
    Step { cx, record, attempt, boot }.run(&state).await
}

struct Step<'a> {
    cx: &'a Context,
    record: Record,
    attempt: Attempt,
    boot: Boot,
}

fn of_host(reason: impl ToString) -> Failure {
    Failure { reason: reason.to_string(), cause: Cause::Host }
}

fn of_cluster(reason: impl ToString) -> Failure {
    Failure { reason: reason.to_string(), cause: Cause::Cluster }
}

impl Step<'_> {
    async fn run(mut self, state: &State) -> Result<bool, Error> {
        let result = match self.attempt.next(&self.boot) {
            Task::AwaitTurn if !is_expected(state, self.cx.app.raft.node_id()) => return Ok(false),
            Task::AwaitTurn => self.begin().await,
            Task::Apply(effects) => self.apply(effects).await.map_err(of_host),
            Task::Reboot => self.reboot().await,
            Task::Prove { is_on_trial } => {
                match proof::prove(self.cx, &self.attempt.id, &self.record, is_on_trial).await {
                    Ok(()) => self.apply(self.attempt.pass()).await.map_err(of_host),
                    Err(failure) => Err(failure),
                }
            }
            Task::Return(failure) => {
                self.return_to_old_kernel(failure).await;
                Ok(())
            }
            Task::Report(failure) => {
                self.report(
                    state,
                    failure.map_or(UpdateReport::Passed, |it| UpdateReport::Failed(it.reason)),
                )
                .await;
                return Ok(false);
            }
        };
        if let Err(Failure { reason, cause }) = result {
            tracing::warn!(reason, "the update of this host has failed");
            // The failure can have come after the new kernel became the default.
            let id = self.boot.id.clone();
            let boot = self.cx.on_host(|host| Boot::read(host, id)).await?;
            self.apply(self.attempt.fail(&boot, cause, &reason)).await?;
        }
        Ok(true)
    }

    async fn apply(&mut self, effects: Vec<Effect>) -> Result<(), Error> {
        for effect in effects {
            tracing::info!(step = ?effect, "updating this host");
            let (mut record, command) = (self.record.clone(), self.cx.config.command.clone());
            self.record =
                self.cx.on_host(move |host| record.apply(host, effect, &command).map(|()| record)).await?;
        }
        if !self.record.attempt.as_ref().is_some_and(Attempt::is_under_way) {
            self.cx.changed.notify_one();
        }
        Ok(())
    }

    async fn report(&self, state: &State, report: UpdateReport) {
        if let Some(run) = run_of(state, &self.attempt.id) {
            self.cx.report(run, report).await;
        }
    }

    /// Checks that the node has accepted its turn, has no guests, and may be away.
    fn check_turn(&self, state: &State) -> Result<RebootOptions, Failure> {
        let me = self.cx.app.raft.node_id();
        let run = run_of(state, &self.attempt.id).filter(|run| {
            run.running_turn_of(me).is_some_and(|turn| turn.step == RebootStep::Rebooting)
                && matches!(run.stage(me), Some(UpdateStage::Prepared | UpdateStage::Installed))
        });
        let (run, node) = run
            .zip(state.nodes.get(&me))
            .ok_or_else(|| of_cluster("the update was cancelled, or has passed its time limit"))?;
        check_now(state, node).map_err(|obstacle| of_cluster(obstacle.worded()))?;
        Ok(run.options)
    }

    /// After a power cut, the other nodes may still be booting.
    async fn await_turn(&self, needs_quorum: bool) -> Result<(State, RebootOptions), Failure> {
        let began = Instant::now();
        loop {
            let is_alone = !needs_quorum && began.elapsed() > QUORUM_PATIENCE && self.cx.app.caught_up();
            if let Some(state) =
                current(self.cx).await.or_else(|| is_alone.then(|| self.cx.app.raft.state().state.clone()))
            {
                match self.check_turn(&state) {
                    Err(_) if state.running_reboot().is_some() && began.elapsed() < QUORUM_PATIENCE * 4 => {}
                    checked => return checked.map(|options| (state, options)),
                }
            }
            tokio::time::sleep(PERIOD).await;
        }
    }

    async fn begin(&mut self) -> Result<(), Failure> {
        if !self.cx.config.enabled {
            return Err(of_cluster("the host no longer allows updates"));
        }
        while self.cx.on_host(apt::is_busy).await {
            self.await_turn(true).await.map_err(|it| {
                of_cluster(format!("another program kept the lock of dpkg, and {}", it.reason))
            })?;
            tokio::time::sleep(PERIOD).await;
        }
        let (state, options) = self.await_turn(true).await?;
        self.record.before = proof::baseline(self.cx, &state, &self.record).await;
        self.record.timeout_s = (options.timeout_s + 2 * options.settle_s).into();
        self.apply(self.attempt.begin()).await.map_err(of_host)?;
        // The alert of an earlier failure ends, so that another failure sends a new one.
        self.cx.software.send_modify(|software| software.iter_mut().for_each(|it| it.failure = None));
        Ok(())
    }

    /// Returns only if the host has not gone down.
    async fn reboot(&mut self) -> Result<(), Failure> {
        let (state, options) = self.await_turn(false).await.map_err(|it| of_host(it.reason))?;
        self.report(&state, UpdateReport::Installed).await;
        self.apply(self.attempt.before_reboot(&self.boot)).await.map_err(of_host)?;
        let failure =
            tokio::time::timeout(Duration::from_secs(options.timeout_s.into()), self.end_boot()).await;
        Err(of_host(failure.unwrap_or_else(|_| "the reboot command has had no effect".into())))
    }

    /// Returns only with a failure.
    async fn end_boot(&self) -> String {
        let Some(command) = &self.cx.reboot_command else {
            return "the host no longer allows reboots".into();
        };
        match execute(command).await {
            Ok(()) => std::future::pending().await,
            Err(why) => format!("the reboot command failed: {why}"),
        }
    }

    /// The guests leave or stop first, if the cluster can arrange that. The guard limits the wait.
    async fn return_to_old_kernel(&self, failure: Failure) {
        let (me, mut heard_at) = (self.cx.app.raft.node_id(), Instant::now());
        // A host that is about to power off must not boot instead.
        while heard_at.elapsed() < QUORUM_PATIENCE
            || self.cx.app.raft.state().state.holding_shutdown().is_some()
        {
            if let Some(state) = current(self.cx).await.filter(|it| it.holding_shutdown().is_none()) {
                let Some(run) = run_of(&state, &self.attempt.id).filter(|_| is_expected(&state, me)) else {
                    break;
                };
                let migrates =
                    state.migrations().into_iter().any(|(_, it)| it.from == me || it.to == Some(me));
                let is_empty = !migrates && !state.vms_on(me).chain(halted(&state)).any(may_run);
                if is_empty && run.stage(me) == Some(UpdateStage::Rejected) {
                    break;
                }
                self.cx.report(run, UpdateReport::Rejected(failure.reason.clone())).await;
                heard_at = Instant::now();
            }
            tokio::time::sleep(PERIOD).await;
        }
        let reason = self.end_boot().await;
        tracing::error!(
            reason,
            "cannot return to the old kernel. The guard of the trial will reboot this host"
        );
        tokio::time::sleep(RETRY).await;
    }
}
