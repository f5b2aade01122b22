//! The first step of `holm` and `holmd`: a packaged program executes the release that the host has selected.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::OnceLock;

use crate::error::Error;
use crate::installation::{Installation, RELEASE_VARIABLE};
use crate::trial::{Moment, Process};
use crate::version;

/// The `--version` of the packaged program that has executed the release.
const PACKAGED_VARIABLE: &str = "HOLM_PACKAGED";

/// Only `main.rs` is compiled with the version, so that another one rebuilds no library.
static OWN: OnceLock<&str> = OnceLock::new();

/// The version of this program.
pub fn own_version() -> &'static str {
    version::of_program(own_build())
}

/// The `--version` of this program, which also names its commit.
pub fn own_build() -> &'static str {
    OWN.get().copied().unwrap_or(env!("CARGO_PKG_VERSION"))
}

/// The release that was executed in place of the packaged program.
pub fn executed_release() -> Option<String> {
    std::env::var(RELEASE_VARIABLE).ok().filter(|release| version::is_valid(release))
}

/// The release that this process belongs to.
pub fn running_release() -> String {
    executed_release().unwrap_or_else(|| own_version().to_owned())
}

/// The `--version` of the packaged program. Empty unless that program has executed a release.
pub fn packaged() -> String {
    std::env::var(PACKAGED_VARIABLE).unwrap_or_default()
}

/// Returns only if this program is the one to run. `own` is its `--version`. Only the daemon can begin a trial.
pub fn execute_selected(program: &str, own: &'static str, is_daemon: bool) {
    OWN.get_or_init(|| own);
    let Some(installation) = Installation::find().filter(|_| executed_release().is_none()) else { return };
    let good = installation.good().unwrap_or_else(|error| warned(&error));
    let trial = match is_daemon {
        true => take_trial(&installation, good.as_deref()).unwrap_or_else(|error| warned(&error)),
        false => None,
    };
    let good = good.filter(|good| !installation.is_replaced(good, own));
    for release in trial.into_iter().chain(good) {
        let path = installation.file(&release, program);
        let cause = command(&installation, &release, program, own).args(std::env::args_os().skip(1)).exec();
        warned::<()>(&Error::File { action: "execute", path, cause });
    }
}

/// A program of an unpacked release, which then executes no other. `packaged` is the `--version` of the packaged one.
pub fn command(installation: &Installation, release: &str, program: &str, packaged: &str) -> Command {
    let mut command = Command::new(installation.file(release, program));
    command.arg0(program).env(RELEASE_VARIABLE, release).env(PACKAGED_VARIABLE, packaged);
    command
}

fn warned<T>(error: &Error) -> Option<T> {
    // Standard error may be closed.
    let _ = writeln!(std::io::stderr(), "warning: {error}. An earlier release runs instead");
    None
}

/// Records this process as the daemon of a trial that has begun, and returns its release. Records the failure of any other.
fn take_trial(installation: &Installation, good: Option<&str>) -> Result<Option<String>, Error> {
    let Some(mut trial) = installation.trial().filter(|it| !it.is_committed(good) && it.failure.is_none())
    else {
        return Ok(None);
    };
    let now = Moment::now()?;
    if trial.may_start(&now) && trial.guard.is_alive() {
        trial.daemon = Process::current();
        installation.put_trial(&trial)?;
        if trial.daemon.is_some() && !trial.has_expired(&Moment::now()?, None) {
            return Ok(Some(trial.release));
        }
        trial.daemon = None;
    } else if now.boot == trial.began.boot && trial.daemon.is_some_and(Process::is_alive) {
        // This is a second daemon, which the lock of the data directory will refuse.
        return Ok(None);
    }
    trial.failure = Some(trial.reason(&Moment::now()?, installation.renewal().as_ref()));
    installation.put_trial(&trial).map(|()| None)
}
