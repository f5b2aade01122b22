//! The new daemon's side of a trial. It moves its deadline only while it is healthy, so any fault ends the trial.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use holm_model::command::UpgradeReport;
use holm_model::upgrade::{NodeStage, Upgrade, UpgradePhase};
use holm_node_base::app::App;
use holm_release::trial::{Moment, Renewal, Trial};
use holm_release::{Installation, launch};
use holm_vmm::task::spawn_blocking;

use super::actions::{has_long_lease, report, restart};
use crate::top_contact::still_has_top;

const PERIOD: Duration = Duration::from_millis(500);
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// Each probe of the top costs a TLS handshake on the link.
const TOP_PERIOD_MAX: Duration = Duration::from_secs(15);
/// How long a node that is to return waits for the longer lease. Its usual lease covers an ordinary restart.
const LEASE_PATIENCE: Duration = Duration::from_secs(10);

/// Returns when the release is committed. Otherwise the process ends.
pub async fn run(app: &App, installation: &Installation, trial: Trial) {
    tracing::info!(release = trial.release, "this release is on trial");
    let has_top = AtomicBool::new(!trial.needs_top);
    let probe = async {
        if trial.needs_top {
            probe_top(app, &has_top, TOP_PERIOD_MAX.min(Duration::from_millis(trial.timeout_ms / 4))).await;
        }
        std::future::pending().await
    };
    let end = tokio::select! {
        end = renew(app, installation, &trial, &has_top) => end,
        end = probe => end,
    };
    let Err(reason) = end else {
        return tracing::info!(release = trial.release, "this release is now permanent");
    };
    tracing::warn!(release = trial.release, reason, "returning to the old release. VMs keep running");
    // The old release starts even without this record.
    if let Err(error) = installation.put_trial(&Trial { failure: Some(reason), ..trial }) {
        tracing::warn!(%error, "cannot record the end of the trial");
    }
    restart().await
}

async fn probe_top(app: &App, has_top: &AtomicBool, period: Duration) {
    loop {
        let is_fine = still_has_top(app).await;
        has_top.store(is_fine, Relaxed);
        tokio::time::sleep(if is_fine { period } else { PERIOD }).await;
    }
}

/// The error is the reason for leaving the trial. It is empty if the cluster has requested that.
async fn renew(
    app: &App,
    installation: &Installation,
    trial: &Trial,
    has_top: &AtomicBool,
) -> Result<(), String> {
    // The daemon may have executed itself again.
    let earlier = installation.renewal().filter(|renewal| renewal.id == trial.id);
    let mut renewal =
        earlier.unwrap_or(Renewal { id: trial.id.clone(), healthy_ms: trial.began.ms, problem: None });
    loop {
        if !trial.guard.is_alive()
            && !installation.good().is_ok_and(|good| trial.is_committed(good.as_deref()))
        {
            return Err("the guard of the trial has ended".to_owned());
        }
        let began = Moment::now().map_err(|error| error.to_string())?;
        let current = app.raft.read(READ_TIMEOUT).await.ok();
        let mut problem = problem(app, current.is_some(), has_top.load(Relaxed)).map(str::to_owned);
        if let Some(published) = current {
            let run = published.state.running_upgrade().filter(|run| run.id.to_string() == trial.id);
            let (run, me) = (run.ok_or_else(String::new)?, app.raft.node_id());
            match (run.phase, run.stage(me)) {
                (_, stage) if !stage.is_on_trial() => return Err(String::new()),
                (UpgradePhase::Returning, _) if run.turn == Some(me) => {
                    await_lease(app, run).await;
                    return Err(problem
                        .map(|it| format!("holmd {} {it}", trial.release))
                        .unwrap_or_default());
                }
                (UpgradePhase::Committing, NodeStage::Passed) => match commit(app, installation, trial).await
                {
                    Ok(()) => return Ok(()),
                    Err(error) => problem = Some(format!("could not be made permanent ({error})")),
                },
                (UpgradePhase::Trying, NodeStage::Trying) if problem.is_none() => {
                    report(app, run, UpgradeReport::Ready).await
                }
                _ => {}
            }
        }
        renewal = Renewal {
            healthy_ms: if problem.is_none() { began.ms } else { renewal.healthy_ms },
            problem,
            ..renewal
        };
        let (own, record) = (installation.clone(), renewal.clone());
        if let Ok(Err(error)) = spawn_blocking(move || own.put_renewal(&record)).await {
            tracing::warn!(%error, "cannot move the deadline of the trial");
        }
        tokio::time::sleep(PERIOD).await;
    }
}

/// Continues the sentence "holmd VERSION …".
fn problem(app: &App, has_quorum: bool, has_top: bool) -> Option<&'static str> {
    let has_own_lease = app.lease.live().is_some_and(|lease| lease.read_index.is_some());
    [
        (has_quorum, "had no contact with its cluster"),
        (app.caught_up() && has_own_lease, "had no lease from its cluster"),
        (has_top, "had no contact with its top"),
    ]
    .into_iter()
    .find_map(|(is_fine, problem)| (!is_fine).then_some(problem))
}

async fn await_lease(app: &App, run: &Upgrade) {
    let began = Instant::now();
    let patience = LEASE_PATIENCE.min(Duration::from_secs(run.order.options.timeout_s.into()) / 2);
    while !has_long_lease(app, run) && began.elapsed() < patience {
        tokio::time::sleep(PERIOD / 5).await;
    }
}

async fn commit(app: &App, installation: &Installation, trial: &Trial) -> Result<(), String> {
    let can_use_hypervisor = app.hypervisor.selection().await.is_none_or(|it| it.obstacle.is_none());
    let (installation, release) = (installation.clone(), trial.release.clone());
    let committed =
        spawn_blocking(move || installation.commit(&release, &launch::packaged(), can_use_hypervisor)).await;
    committed.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    holm_raft::hold_version(None);
    Ok(())
}
