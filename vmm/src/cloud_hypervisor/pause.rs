//! Pauses a guest through its shim, which resumes it when the connection is closed, also when this daemon is killed.
//! A user's pause does not depend on a connection.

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

/// How long a user's pause or resume is awaited. The shim continues afterwards.
const USER_PAUSE_PATIENCE: Duration = Duration::from_secs(10);
const OLD_SHIM: &str =
    "the VM was started by an earlier release of Holm that cannot pause it. Stop the VM and start it again";

impl CloudHypervisor {
    pub(super) async fn set_vm_paused(&self, vm: VmId, paused: bool) -> Result<(), Error> {
        let dir = self.dir(vm);
        let unreadable = || io_error("cannot read", dir.path());
        let record = dir.shim().map_err(unreadable())?.ok_or(Error::NotHere)?;
        if !dir.is_locked().map_err(unreadable())? {
            return Err(Error::Refused("the VM is not running".to_owned()));
        }
        self.refuse_migrating(vm, record.epoch)?;
        if paused {
            self.refuse_failed_device(vm).await?;
        }
        let changed = tokio::time::timeout(USER_PAUSE_PATIENCE, set_paused(&record.control_socket, paused));
        changed.await.unwrap_or_else(|_| Err(Error::Unknown("the pause is waiting for the disks".to_owned())))
    }

    pub(super) async fn pause_vm(&self, vm: VmId, limit: Duration) -> Result<Pause, Error> {
        let dir = self.dir(vm);
        let record = dir.shim().map_err(io_error("cannot read", dir.path()))?.ok_or(Error::NotHere)?;
        self.refuse_migrating(vm, record.epoch)?;
        self.refuse_failed_device(vm).await?;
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

async fn set_paused(socket: &Path, paused: bool) -> Result<(), Error> {
    let no_answer = |error: io::Error| Error::Unknown(format!("the VM's shim is not responding: {error}"));
    let mut connection = Connection::open(socket, Op::SetPaused { paused }).await.map_err(no_answer)?;
    while let Some(status) = connection.next().await.map_err(no_answer)? {
        if status.error_kind() == Some(ErrorKind::NotUnderstood) {
            // Such a shim holds no user's pause, so there is none to end.
            return if paused { Err(Error::Refused(OLD_SHIM.to_owned())) } else { Ok(()) };
        }
        match status {
            Status { error: Some(why), .. } => return Err(Error::Refused(why)),
            Status { paused_by_user: false, .. } if !paused => return Ok(()),
            Status { pause_failure: Some(why), .. } => return Err(Error::PauseFailed(why)),
            Status { paused_by_user: true, phase: Phase::Paused, .. } if paused => return Ok(()),
            _ => {}
        }
    }
    Err(Error::Refused("the VM is not running".to_owned()))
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
        (Some(_), _) if kind == Some(ErrorKind::NotUnderstood) => Err(Error::Refused(OLD_SHIM.to_owned())),
        (Some(why), _) => Err(Error::Refused(why)),
        // A shim of an earlier release reports the end of the time limit without an error.
        (None, Phase::Running) => {
            Err(Error::PauseFailed("vm.pause: no response within the time limit of the pause".to_owned()))
        }
        (None, _) => Err(Error::Refused("the VM is being stopped".to_owned())),
    }
}
