//! The guard of a trial. It runs the old program, and only ever kills the new daemon. The service manager then starts the packaged
//! program, which returns to the good release.

use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::error::Error;
use crate::installation::Installation;
use crate::trial::{Moment, Process, Trial, Watch};

const PERIOD: Duration = Duration::from_millis(250);
/// The old daemon writes the record after it has started the guard. A daemon on trial gives up if the guard has ended.
const RECORD_PATIENCE_MS: u64 = 600_000;

/// Watches the trial `id` until it is over.
pub fn run(installation: &Installation, id: &str) -> Result<(), Error> {
    let (started, parent) = (Moment::now()?, nix::unistd::getppid());
    // The guard must still act if the disk fails, so it keeps the last record that it could read.
    let mut known: Option<Trial> = None;
    loop {
        let now = Moment::now()?;
        let is_abandoned = nix::unistd::getppid() != parent || now.ms > started.ms + RECORD_PATIENCE_MS;
        known = installation.trial().filter(|trial| trial.id == id).or(known);
        let step = match &known {
            Some(trial) => {
                let (renewal, good) = (installation.renewal(), installation.good().unwrap_or_default());
                trial.watch(
                    &now,
                    renewal.as_ref(),
                    good.as_deref(),
                    trial.daemon.is_some_and(Process::is_alive),
                )
            }
            None if is_abandoned => Watch::Done,
            None => Watch::Wait,
        };
        match step {
            Watch::Done => return Ok(()),
            // The next round finds out whether the daemon has ended.
            Watch::Kill(daemon) => _ = kill(Pid::from_raw(daemon.pid), Signal::SIGKILL),
            Watch::Wait => {}
        }
        std::thread::sleep(PERIOD);
    }
}
