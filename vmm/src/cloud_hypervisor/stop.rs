//! Ends a run. The shim does the work, and goes on with it when the daemon dies meanwhile; a shim that does
//! not answer is ended together with its VMM.

use std::io;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use holm_model::VmId;
use holm_model::vm::StopMode;

use super::CloudHypervisor;
use super::observe::lock_ends;
use crate::durable::FORMAT;
use crate::hypervisor::{Error, ExitCause};
use crate::shim::client::{Connection, TIMEOUT};
use crate::shim::protocol::Op;
use crate::vm_dir::{ExitRecord, ShimRecord, VmDir};
use crate::vm_files::io_error;
use crate::vmm_process::handle::Handle;
use crate::volume_links;

/// Longest time from the order to kill a VMM to its end: three seconds for SIGTERM, the rest for the kernel.
const END_PATIENCE: Duration = Duration::from_secs(10);

impl CloudHypervisor {
    pub(super) async fn stop_vm(&self, vm: VmId, mode: StopMode) -> Result<(), Error> {
        let dir = self.dir(vm);
        let unreadable = || io_error("cannot read", dir.path());
        if dir.epoch().map_err(unreadable())?.is_none() {
            return Err(Error::NotHere);
        }
        if !dir.is_locked().map_err(unreadable())? {
            return Ok(());
        }
        let Some(record) = dir.shim().map_err(unreadable())? else {
            return Err(Error::Unknown("the VM is starting".to_owned()));
        };
        // The guest of a stopped source must not continue in order to shut down.
        let stopped = self.stopped_source(&dir, &record).map_err(unreadable())?;
        let mode = if stopped.is_some() { StopMode::Force } else { mode };
        let (op, patience) = match mode {
            StopMode::Force => (Op::Kill, END_PATIENCE),
            StopMode::Graceful { timeout_s } => {
                (Op::Stop { timeout_s }, Duration::from_secs(timeout_s.into()) + END_PATIENCE)
            }
        };
        let asked = ask(&record, op, patience, stopped).await;
        if lock_ends(&dir).await.map_err(unreadable())? {
            return Ok(());
        }
        match (mode, asked) {
            (StopMode::Force, _) => self.end_without_shim(&dir, &record, ExitCause::Requested).await,
            (StopMode::Graceful { .. }, Ok(())) => {
                Err(Error::Unknown("the VM did not shut down in time. Stop it with --force".to_owned()))
            }
            (StopMode::Graceful { .. }, Err(e)) => Err(Error::Unknown(format!(
                "the VM's shim is not responding ({e}). Stop the VM with --force"
            ))),
        }
    }

    /// Ends a run with its lease from the daemon (FENCING.md, rule 16), for a shim that is stopped or hangs.
    pub(super) async fn enforce_lease(&self, vm: VmId) -> Result<(), Error> {
        let dir = self.dir(vm);
        let unreadable = || io_error("cannot read", dir.path());
        if !dir.is_locked().map_err(unreadable())? {
            return Ok(());
        }
        match dir.shim().map_err(unreadable())? {
            Some(record) => self.end_without_shim(&dir, &record, ExitCause::LeaseEnded).await,
            None => Err(Error::Unknown("the VM is starting".to_owned())),
        }
    }

    /// The last resort: kills the VMM by its recorded identity, then the shim.
    async fn end_without_shim(
        &self,
        dir: &VmDir,
        record: &ShimRecord,
        cause: ExitCause,
    ) -> Result<(), Error> {
        if record.boot_id != self.boot_id {
            return Err(Error::Unknown("the VM is starting".to_owned()));
        }
        let mut has_killed = false;
        for process in record.vmm.iter().chain([&record.shim]) {
            if let Ok(Some(process)) = Handle::open(*process) {
                has_killed |= process.kill().is_ok();
            }
        }
        let ended = lock_ends(dir).await.map_err(io_error("cannot read", dir.path()))?;
        let ended_at_ms = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX));
        let exit = ExitRecord {
            version: FORMAT,
            epoch: record.epoch,
            run: record.run,
            boot_id: record.boot_id,
            cause,
            ended_at_ms,
        };
        // A VMM whose I/O is held exits later, when no shim is left to record the cause.
        if ended || has_killed {
            dir.set_exit(&exit).map_err(io_error("cannot write the exit record in", dir.path()))?;
        }
        if !ended {
            return Err(Error::Unknown("Cloud Hypervisor was killed but has not exited yet".to_owned()));
        }
        volume_links::keep_only(dir, &[]).map_err(io_error("cannot remove the volume links in", dir.path()))
    }
}

/// Sends the order `op` and waits for the shim's end.
async fn ask(record: &ShimRecord, op: Op, patience: Duration, stopped: Option<Handle>) -> io::Result<()> {
    let mut connection = Connection::open(&record.control_socket, op).await?;
    let accepted = tokio::time::timeout(TIMEOUT, connection.next()).await;
    accepted.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))?;
    // A shim of an earlier release would first wait for the effect of SIGTERM.
    if let Some(vmm) = stopped {
        vmm.signal(libc::SIGKILL);
    }
    // If the shim outlasts `patience`, the caller learns it from the lock.
    let _ = tokio::time::timeout(patience, connection.gone()).await;
    Ok(())
}
