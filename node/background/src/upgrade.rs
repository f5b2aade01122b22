//! This node's part in an [upgrade](holm_model::upgrade). `holm_release` selects the programs, and undoes a failed trial.

mod actions;
mod staging;
mod trial;

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command as Program, Stdio};
use std::time::Duration;

use holm_model::command::{RaiseVersion, UpgradeReport};
use holm_model::upgrade::{NodeStage, Upgrade, UpgradePhase};
use holm_model::version::CLUSTER_VERSION;
use holm_model::{Actor, Command, NodeId, Proposal};
use holm_node_agent::images::Images;
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::PROPOSE_TIMEOUT;
use holm_node_base::host::release;
use holm_release::trial::{Moment, Process, Trial};
use holm_release::{Installation, launch};
use holm_vmm::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use self::actions::{has_long_lease, report, restart};

const RETRY: Duration = Duration::from_millis(250);
/// Guests keep the programs of an old release in use, so its removal is tried again.
const CLEAN_PERIOD: Duration = Duration::from_secs(3_600);

/// The next step of a daemon that is not on trial.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Rest,
    Stage,
    BeginTrial,
    Report(UpgradeReport),
    RaiseVersion,
}

/// `failure` is the reason why this host's trial for `run` has failed, if it has had one.
fn next_step(run: &Upgrade, me: NodeId, release: &str, failure: Option<String>) -> Step {
    let (stage, has_release) = (run.stage(me), release == run.order.release);
    let is_in = |phase| run.is_running() && run.phase == phase;
    match stage {
        NodeStage::Pending if !run.is_running() || run.stop.is_some() => Step::Rest,
        NodeStage::Pending if has_release => Step::Report(UpgradeReport::Committed),
        NodeStage::Pending => Step::Stage,
        NodeStage::Passed if has_release && is_in(UpgradePhase::Committing) => {
            Step::Report(UpgradeReport::Committed)
        }
        NodeStage::Committed if is_in(UpgradePhase::Finishing) && !run.order.options.keeps_version => {
            Step::RaiseVersion
        }
        // A package has brought the release meanwhile.
        NodeStage::Staged | NodeStage::Trying
            if has_release && failure.is_none() && run.is_running() && run.stop.is_none() =>
        {
            Step::Report(UpgradeReport::Committed)
        }
        NodeStage::Staged | NodeStage::Committed | NodeStage::Undone => Step::Rest,
        _ if has_release => Step::Rest,
        NodeStage::Trying if failure.is_none() && is_in(UpgradePhase::Trying) => Step::BeginTrial,
        NodeStage::Trying | NodeStage::Ready | NodeStage::Passed | NodeStage::Unconfirmed => {
            let unexplained =
                run.stop.is_none().then(|| "the host has lost the record of its trial".to_owned());
            Step::Report(UpgradeReport::Undone(failure.or(unexplained).unwrap_or_default()))
        }
    }
}

/// Runs until cancelled.
pub async fn run(app: Shared, images: Images, data_dir: PathBuf, stop: CancellationToken) {
    let work = async {
        if let Some((installation, trial)) = release::own_trial() {
            Box::pin(trial::run(&app, &installation, trial)).await;
        }
        let mut states = app.raft.watch_part(|before, now| before.upgrade == now.upgrade);
        loop {
            let known = states.borrow_and_update().state.upgrade.clone();
            if known.as_deref().is_some_and(|run| step_here(&app, run) != Step::Rest) {
                Box::pin(take_step(&app, &images, &data_dir)).await;
                tokio::time::sleep(RETRY).await;
                continue;
            }
            if known.is_some_and(|run| !run.is_running()) {
                clean(&app).await;
            }
            if let Ok(Err(_)) = tokio::time::timeout(CLEAN_PERIOD, states.changed()).await {
                std::future::pending::<()>().await;
            }
        }
    };
    stop.run_until_cancelled(work).await;
}

fn step_here(app: &App, run: &Upgrade) -> Step {
    let me = app.raft.node_id();
    let failure = || {
        let installation = Installation::find()?;
        let trial = installation.trial().filter(|trial| trial.id == run.id.to_string())?;
        Some(Moment::now().map_or_else(
            |error| error.to_string(),
            |now| trial.reason(&now, installation.renewal().as_ref()),
        ))
    };
    next_step(run, me, &launch::running_release(), failure())
}

/// Acts only on a current state, because a daemon that has just started has an old one.
async fn take_step(app: &Shared, images: &Images, data_dir: &std::path::Path) {
    let Ok(published) = app.raft.read(PROPOSE_TIMEOUT).await else { return };
    let Some(run) = published.state.upgrade.as_deref() else { return };
    let outcome = match step_here(app, run) {
        Step::Rest => None,
        Step::Stage => staging::stage(app, images, data_dir, &published.state, run).await,
        Step::BeginTrial => begin_trial(app, run).await.err().map(UpgradeReport::Undone),
        Step::Report(report) => Some(report),
        Step::RaiseVersion => return raise_version(app, run).await,
    };
    if let Some(outcome) = outcome {
        report(app, run, outcome).await;
    }
}

/// The administrator who began the upgrade has asked for this. A daemon, whose name has a slash, never raises the version by itself.
async fn raise_version(app: &App, run: &Upgrade) {
    let (published, leads) = (app.raft.state(), app.raft.status().borrow().leading);
    if leads && published.state.version() < CLUSTER_VERSION {
        let actor =
            Actor { name: run.actor.replace('/', ":"), project: holm_model::project::DEFAULT.to_owned() };
        let command = Command::RaiseVersion(RaiseVersion { to: CLUSTER_VERSION });
        let proposal = Proposal { key: None, seen: published.state.revision, actor, command };
        if let Err(error) = app.raft.propose(proposal, PROPOSE_TIMEOUT).await {
            tracing::debug!(%error, "cannot raise the cluster version yet");
        }
    }
}

/// Returns only if the trial cannot begin yet, or at all.
async fn begin_trial(app: &App, run: &Upgrade) -> Result<(), String> {
    let installation = release::upgradable()?;
    // A package may have brought a newer release since the archive was unpacked.
    staging::refuse_downgrade(run)?;
    let needs_top = crate::top_contact::reaches_top(app).await;
    // The probe can take long, and the cluster may have given up meanwhile.
    let Ok(published) = app.raft.read(PROPOSE_TIMEOUT).await else { return Ok(()) };
    if published.state.upgrade.as_deref() != Some(run) || !has_long_lease(app, run) {
        return Ok(());
    }
    let (id, version, timeout_s) =
        (run.id.to_string(), run.order.release.clone(), run.order.options.timeout_s);
    let begun = spawn_blocking(move || {
        if launch::executed_release().is_none() {
            installation.forget_good().map_err(|error| error.to_string())?;
        }
        // An earlier release may not know these files. If its trial fails, this one installs them again.
        installation.restore_host_files_for(&version).map_err(|error| error.to_string())?;
        let began = Moment::now().map_err(|error| error.to_string())?;
        let mut program = Program::new("/proc/self/exe");
        program.arg0("holmd").args(["guard", &id]).process_group(0).env_remove("NOTIFY_SOCKET");
        let started = program.stdin(Stdio::null()).stdout(Stdio::null()).spawn();
        let mut child = started.map_err(|error| format!("cannot start the guard of the trial: {error}"))?;
        let recorded = Process::find(child.id())
            .ok_or_else(|| "the guard of the trial has ended".to_owned())
            .and_then(|guard| {
                let (timeout_ms, cluster_version) = (u64::from(timeout_s) * 1_000, CLUSTER_VERSION);
                let trial = Trial {
                    id,
                    release: version,
                    began,
                    timeout_ms,
                    cluster_version,
                    needs_top,
                    guard,
                    daemon: None,
                    failure: None,
                };
                installation
                    .put_trial(&trial)
                    .and_then(|()| {
                        installation.restore_hypervisor(&launch::running_release(), &trial.release)
                    })
                    .map_err(|error| error.to_string())
            });
        // Without its guard, no trial starts, even if the record has reached the disk.
        recorded.inspect_err(|_| _ = child.kill().and_then(|()| child.wait()))
    });
    begun.await.map_err(|error| error.to_string())??;
    tracing::info!(release = run.order.release, "restarting for the trial of a release. VMs keep running");
    restart().await
}

async fn clean(app: &App) {
    // A development cluster must leave the releases of its host alone.
    let Ok(installation) = release::upgradable() else { return };
    if !app
        .raft
        .read(PROPOSE_TIMEOUT)
        .await
        .is_ok_and(|published| published.state.running_upgrade().is_none())
    {
        return;
    }
    if let Ok(Err(error)) = spawn_blocking(move || installation.remove_unused()).await {
        tracing::warn!(%error, "cannot remove the releases that are no longer used");
    }
}

#[cfg(test)]
mod tests {
    use holm_model::upgrade::{NodeUpgrade, UpgradeOptions, UpgradeOrder};

    use super::*;

    fn trying(stage: NodeStage) -> Upgrade {
        let options = UpgradeOptions {
            timeout_s: 5,
            settle_s: 0,
            soak_s: 0,
            allows_downgrade: false,
            keeps_version: false,
        };
        let image = holm_model::ImageId(uuid::Uuid::nil());
        Upgrade {
            id: uuid::Uuid::nil(),
            order: UpgradeOrder {
                release: "2.0.0".into(),
                image,
                options,
                ticket: None,
                window: None,
                is_held: false,
            },
            began: Default::default(),
            started_at: Default::default(),
            actor: String::new(),
            phase: UpgradePhase::Trying,
            since: Default::default(),
            turn: Some(NodeId(1)),
            healthy_since: None,
            nodes: [(NodeId(1), NodeUpgrade { stage, ..NodeUpgrade::default() })].into(),
            stop: None,
            is_dismissed: false,
            ended_at: None,
            revision: Default::default(),
        }
    }

    #[test]
    fn host_makes_one_trial_for_each_upgrade() {
        let step = |failure: Option<&str>| {
            next_step(&trying(NodeStage::Trying), NodeId(1), "1.0.0", failure.map(Into::into))
        };
        assert_eq!(step(None), Step::BeginTrial);
        assert_eq!(step(Some("it crashed")), Step::Report(UpgradeReport::Undone("it crashed".into())));
    }

    #[test]
    fn release_from_a_package_needs_no_trial() {
        for stage in [NodeStage::Pending, NodeStage::Staged, NodeStage::Trying] {
            assert_eq!(
                next_step(&trying(stage), NodeId(1), "2.0.0", None),
                Step::Report(UpgradeReport::Committed)
            );
        }
    }
}
