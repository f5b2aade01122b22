//! The step before `holmd run` that ends the loop of a crashing release.
//!
//! The release takes it, because the package can be 0.5.0. A later package takes it too, for a release that never gets this far.

use std::io::Write;
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Parser;
use holm_node_base::config::Config;
use holm_node_base::host::release;
use holm_node_base::notify::failure;
use holm_release::trial::Moment;
use holm_release::{Installation, crashes, launch, version};

use crate::cli::{Cli, Command, Run};

const CHECK_TIMEOUT: Duration = Duration::from_secs(60);
/// A daemon can live long enough to resolve its alert, so only one in this many crashes sends it.
const CRASHES_PER_ALERT: u64 = 100;

/// Breaks if this process must end, so that the service manager starts the earlier release. `own` is its `--version`.
pub fn before_start(own: &str) -> ControlFlow<()> {
    // Other daemons on the host have other data, and must leave its releases alone.
    let installation = Installation::find().filter(|it| release::is_supervised() && it.dir().exists());
    let Some(installation) = installation else { return ControlFlow::Continue(()) };
    match Cli::try_parse().map(|cli| cli.command) {
        Ok(Command::Run(args)) if !args.development => {
            prepare(&installation, &args, own).unwrap_or_else(|error| {
                warn(&format!("{error:#}"));
                ControlFlow::Continue(())
            })
        }
        _ => ControlFlow::Continue(()),
    }
}

fn prepare(installation: &Installation, args: &Run, own: &str) -> Result<ControlFlow<()>> {
    if let Some(release) = launch::executed_release() {
        installation.count_own_crash(&release, holm_raft::ends_for_outside_cause)?;
        if installation.good()?.as_ref() == Some(&release) {
            if leave_if_crashing(installation, args, &release, &launch::packaged()) {
                crashes::end_in_order();
                return Ok(ControlFlow::Break(()));
            }
            installation.select_hypervisor(&release)?;
        }
        return Ok(ControlFlow::Continue(()));
    }
    let now = Moment::now()?;
    match installation.selected(own)? {
        _ if installation.trial().is_some_and(|it| it.may_start(&now) && it.guard.is_alive()) => {}
        // A release without a fallback can be 0.5.0, which would not confirm its start.
        Some(good) if installation.fallback_from(&good, own).is_none() => {}
        Some(good) => {
            installation.note_start(&good)?;
            leave_if_crashing(installation, args, &good, own);
        }
        None => installation.select_hypervisor(version::of_program(own))?,
    }
    Ok(ControlFlow::Continue(()))
}

/// Returns whether the host has selected the earlier release.
fn leave_if_crashing(installation: &Installation, args: &Run, release: &str, packaged: &str) -> bool {
    let count = installation.crashes(release);
    if count < crashes::LIMIT {
        return false;
    }
    let result = fall_back(installation, &args.data_dir, release, packaged);
    let outcome = match &result {
        Ok(earlier) => format!("so the host returns to {earlier}"),
        Err(error) => format!("and the host cannot fall back ({error:#})"),
    };
    let cause =
        format!("release {release} has crashed {count} times, {outcome}. Install a corrected release");
    warn(&cause);
    // The earlier release can be 0.5.0, which reports no fallback.
    if (result.is_ok() || count % CRASHES_PER_ALERT == crashes::LIMIT)
        && let Some(run_dir) =
            args.run_dir.clone().or_else(|| Config::read(&args.data_dir).ok().map(|it| it.run_dir))
    {
        if result.is_ok()
            && let Err(error) = failure::rearm(&run_dir)
        {
            warn(&format!("cannot repeat the alert: {error}"));
        }
        failure::report_start(&args.data_dir, &run_dir, &cause);
    }
    result.is_ok()
}

/// Returns the earlier release, which itself decides whether it can read the data and the settings.
fn fall_back(installation: &Installation, data_dir: &Path, release: &str, packaged: &str) -> Result<String> {
    let fallback = installation.fallback_from(release, packaged).context("no earlier release is left")?;
    let needed = holm_raft::stored_version(data_dir).context("the version of the data is unknown")?;
    let mut check =
        installation.earlier_daemon(&fallback, packaged).context("the packaged holmd was not found")?;
    check.args(["check-release", "--cluster-version", &needed.to_string(), "--data-dir"]).arg(data_dir);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let checked = runtime.block_on(release::run_check(check, &[], CHECK_TIMEOUT));
    checked.map_err(|why| anyhow!("release {} has failed its check: {why}", fallback.to))?;
    installation.fall_back(&fallback)?;
    Ok(fallback.to)
}

fn warn(text: &str) {
    // The log has not started yet, and standard error may be closed.
    let _ = writeln!(std::io::stderr(), "warning: {text}");
}
