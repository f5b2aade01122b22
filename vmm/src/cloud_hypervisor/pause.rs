//! Pauses a guest through its shim, which resumes it when the connection is closed, also when this daemon is killed.

use std::io;
use std::path::Path;
use std::time::Duration;

use holm_model::VmId;

use super::CloudHypervisor;
use crate::hypervisor::{Error, Pause};
use crate::shim::client::{self, Connection, TIMEOUT};
use crate::shim::protocol::{ErrorKind, Op, Status};
use crate::vm_files::io_error;
use crate::vm_state::Phase;

impl CloudHypervisor {
    pub(super) async fn pause_vm(&self, vm: VmId, limit: Duration) -> Result<Pause, Error> {
        let dir = self.dir(vm);
        let record = dir.shim().map_err(io_error("cannot read", dir.path()))?.ok_or(Error::NotHere)?;
        let no_answer = |error: io::Error| {
            Error::Unknown(format!("the VM's shim (process {}) is not responding: {error}", record.shim.pid))
        };
        // The first line of a watch comes at once, whereas a status request waits for the VMM.
        let status = client::call(&record.control_socket, Op::Watch, TIMEOUT).await.map_err(no_answer)?;
        let attempt = match status.phase {
            Phase::Running if !status.recovers_pause => {
                Some(self.pause_recovery.attempt(vm, &self.run_dir(vm))?)
            }
            _ => None,
        };
        // Cloud Hypervisor may drain each disk for 30 s. The shim responds at the end of `limit` at the latest.
        let answered =
            tokio::time::timeout(limit.saturating_add(TIMEOUT), request(&record.control_socket, limit));
        let answered = answered.await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        let (connection, status) = answered.map_err(no_answer)?;
        let outcome = outcome(status);
        if let Some(attempt) = attempt.filter(|_| !matches!(outcome, Err(Error::PauseFailed(_)))) {
            attempt.needs_no_recovery();
        }
        outcome?;
        let ended = || Error::Refused("the pause ended immediately".to_owned());
        connection.into_stream().map(Pause::until_closed).ok_or_else(ended)
    }
}

/// Requests a pause and waits for the shim's first response, which is `None` if the shim has ended.
pub(super) async fn request(socket: &Path, limit: Duration) -> io::Result<(Connection, Option<Status>)> {
    let limit_ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
    let mut connection = Connection::open(socket, Op::Pause { limit_ms }).await?;
    let status = connection.next().await?;
    Ok((connection, status))
}

/// Interprets the response of a shim of any release.
fn outcome(status: Option<Status>) -> Result<(), Error> {
    let Some(status) = status else { return Err(Error::Refused("the VM is not running".to_owned())) };
    let kind = status.error_kind();
    match (status.error, status.phase) {
        (None, Phase::Paused) => Ok(()),
        (Some(why), _) if kind == Some(ErrorKind::PauseFailed) => Err(Error::PauseFailed(why)),
        (Some(_), _) if kind == Some(ErrorKind::NotUnderstood) => Err(Error::Refused(
            "the VM was started by an earlier release of Holm that cannot pause it. Stop the VM and start \
             it again"
                .to_owned(),
        )),
        (Some(why), _) => Err(Error::Refused(why)),
        // A shim of an earlier release reports the end of the time limit without an error.
        (None, Phase::Running) => {
            Err(Error::PauseFailed("vm.pause: no response within the time limit of the pause".to_owned()))
        }
        (None, _) => Err(Error::Refused("the VM is being stopped".to_owned())),
    }
}
