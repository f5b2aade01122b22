//! The release of this daemon, and whether its host can install others.

use std::process::Stdio;
use std::time::Duration;

use holm_model::limits::clip;
use holm_model::upgrade::{ABANDONED, OBSTACLE, REBOOT_PENDING, RELEASE};
use holm_release::trial::{Moment, Process, Trial};
use holm_release::{Installation, launch};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::AsyncWriteExt;

/// States that a service manager other than systemd starts the daemon again whenever it ends.
const SUPERVISED: &str = "HOLMD_SUPERVISED";

/// The trial in which this process is the new daemon.
pub fn own_trial() -> Option<(Installation, Trial)> {
    let installation = Installation::find()?;
    let trial = installation.trial()?;
    let is_own = trial.daemon == Process::current()
        && launch::executed_release().as_ref() == Some(&trial.release)
        && Moment::now().is_ok_and(|now| now.boot == trial.began.boot);
    let is_committed = installation.good().is_ok_and(|good| trial.is_committed(good.as_deref()));
    (is_own && !is_committed).then_some((installation, trial))
}

/// Call this before Raft starts. The cluster must never get a version that the release after a power cut cannot read.
///
/// # Errors
/// When the link to the present release cannot be made durable.
pub fn limit_cluster_version() -> Result<(), holm_release::Error> {
    match (own_trial(), launch::executed_release()) {
        (Some((_, trial)), _) => holm_raft::hold_version(Some(trial.cluster_version)),
        (None, Some(_)) => Installation::any().sync_links()?,
        (None, None) => {}
    }
    Ok(())
}

/// Whether a service manager starts the daemon again whenever it ends.
pub fn is_supervised() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some() || std::env::var_os(SUPERVISED).is_some_and(|it| it == "true")
}

/// The installation of a host that can try a release.
///
/// # Errors
/// Why it cannot, with the remedy.
pub fn upgradable() -> Result<Installation, String> {
    let installation = Installation::find()
        .ok_or("holmd does not run from /usr/bin or /usr/local/bin. Install the Holm package")?;
    installation.keys().and_then(|keys| keys.require_any()).map_err(|error| error.to_string())?;
    if !is_supervised() {
        return Err(format!(
            "no service manager would start holmd again. Run it as holmd.service, or set {SUPERVISED}=true if another program restarts it"
        ));
    }
    Ok(installation)
}

/// The entries for the node's report.
pub fn capabilities() -> impl Iterator<Item = (String, String)> {
    let found = [
        (RELEASE, launch::executed_release()),
        (
            ABANDONED,
            Installation::find()
                .filter(|_| is_supervised())
                .and_then(|it| it.abandoned_release(&launch::running_release())),
        ),
        // A build that is not installed has no use for this advice.
        (OBSTACLE, Installation::find().and_then(|_| upgradable().err()).map(|why| clip(&why))),
        (REBOOT_PENDING, Installation::any().is_reboot_pending().then(|| "yes".to_owned())),
    ];
    found.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)))
}

/// Runs a check of a release that may not work at all, and returns its output.
///
/// # Errors
/// The last line of its errors. After `limit`, the check and its children are killed.
pub async fn run_check(
    command: std::process::Command,
    input: &[u8],
    limit: Duration,
) -> Result<Vec<u8>, String> {
    struct Group(Option<Pid>);
    impl Drop for Group {
        fn drop(&mut self) {
            // The group may have ended by itself.
            _ = self.0.map(|group| killpg(group, Signal::SIGKILL));
        }
    }
    let mut command = tokio::process::Command::from(command);
    command.process_group(0).env_remove("NOTIFY_SOCKET");
    let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = started.map_err(|error| format!("its holmd cannot be executed ({error})"))?;
    let mut group = Group(child.id().map(|id| Pid::from_raw(id.cast_signed())));
    let work = async {
        if let Some(mut stdin) = child.stdin.take() {
            // A program that has failed early reads nothing, and its status explains more.
            _ = stdin.write_all(input).await;
        }
        child.wait_with_output().await
    };
    let output =
        tokio::time::timeout(limit, work).await.map_err(|_| format!("it hung for {} s", limit.as_secs()))?;
    group.0 = None;
    let output = output.map_err(|error| error.to_string())?;
    let errors = String::from_utf8_lossy(&output.stderr);
    match errors.lines().rfind(|line| !line.trim().is_empty()) {
        _ if output.status.success() => Ok(output.stdout),
        Some(line) => Err(line.trim_start_matches("holmd: ").to_owned()),
        None => Err(format!("its holmd ended with {}", output.status)),
    }
}
