//! Stops the VMM of a guest that was sent, and lets it continue if the hand-over fails.
//!
//! The VMM waits for the response to `Complete`, and resumes the guest when its socket closes. SIGSTOP prevents that.
//! Other programs send SIGCONT too, for example systemd at a shutdown, so the socket also stays open in this process and
//! in the shim. Shims of earlier releases cannot hold it.

use std::collections::{HashMap, HashSet};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;

use holm_model::{Epoch, VmId};
use parking_lot::Mutex;

use super::CloudHypervisor;
use crate::hypervisor::Error;
use crate::migration::channel::{STEP_PATIENCE, failure, within};
use crate::seal;
use crate::shim::client::{self, Connection, TIMEOUT};
use crate::shim::protocol::Op;
use crate::vm_dir::{ShimRecord, VmDir};
use crate::vm_files::io_error;
use crate::vmm_process::handle::Handle;
use crate::vmm_process::migration_stream::Stream;

/// The guests that this process sends.
#[derive(Default)]
pub struct Departures {
    sending: Mutex<HashSet<VmId>>,
    stopped: Mutex<HashMap<VmId, OwnedFd>>,
}

/// Marks a guest as being sent until it is dropped.
pub struct Sending(Arc<Departures>, VmId);

impl Departures {
    pub fn begin(self: &Arc<Self>, vm: VmId) -> Result<Sending, Error> {
        let is_new = self.sending.lock().insert(vm);
        is_new.then(|| Sending(self.clone(), vm)).ok_or_else(migrating)
    }

    /// Closes this process's copy of the socket of a stopped VMM.
    pub fn forget(&self, vm: VmId) {
        self.stopped.lock().remove(&vm);
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        self.0.sending.lock().remove(&self.1);
    }
}

fn migrating() -> Error {
    Error::Refused("the VM is migrating".to_owned())
}

impl CloudHypervisor {
    /// Refuses a VM that is being sent or is sealed. Its VMM would fail a pause, which the shim takes for a frozen guest.
    pub(super) fn refuse_migrating(&self, vm: VmId, epoch: Epoch) -> Result<(), Error> {
        let is_sending = self.departures.sending.lock().contains(&vm);
        if is_sending || seal::of(&self.dir(vm), epoch)?.is_some() { Err(migrating()) } else { Ok(()) }
    }

    /// Stops a VMM that has sent `Complete` on `stream`, and returns when none of its threads runs.
    pub(super) async fn stop_source(
        &self,
        vm: VmId,
        record: &ShimRecord,
        vmm: &Handle,
        stream: Stream,
    ) -> Result<(), Error> {
        let not_stopped = |error: io::Error| failure(format!("cannot stop Cloud Hypervisor: {error}"));
        seal::require(&self.dir(vm), record.epoch)?;
        let socket = stream.into_socket();
        self.departures.stopped.lock().insert(vm, socket.as_fd().try_clone_to_owned().map_err(not_stopped)?);
        vmm.signal(libc::SIGSTOP);
        let held = async {
            Connection::open_with(&record.control_socket, Op::HoldSource, Some(socket.as_fd()))
                .await?
                .next()
                .await
        };
        within(TIMEOUT, held).await.map_err(|e| failure(format!("the VM's shim is not responding: {e}")))?;
        within(STEP_PATIENCE, vmm.until_stopped()).await.map_err(not_stopped)
    }

    pub(super) async fn unseal_vm(&self, vm: VmId, epoch: Epoch, to: Epoch) -> Result<(), Error> {
        let dir = self.dir(vm);
        let unreadable = || io_error("cannot read", dir.path());
        seal::await_writes().await;
        if seal::of(&dir, epoch)? != Some(to) {
            return Ok(());
        }
        if let Some(record) = dir.shim().map_err(unreadable())?.filter(|record| record.epoch == epoch)
            && let Some(vmm) = self.vmm_of(&record).map_err(unreadable())?
        {
            let released = client::call(&record.control_socket, Op::ReleaseSource, TIMEOUT).await;
            released.map_err(|e| Error::Unknown(format!("the VM's shim is not responding: {e}")))?;
            vmm.signal(libc::SIGCONT);
        }
        self.departures.forget(vm);
        // The seal goes last, so that an interrupted call is repeated.
        seal::remove(&dir)
    }

    /// The VMM of a sealed epoch, if it is stopped. It responds to no call, and only SIGKILL ends it.
    pub(super) fn stopped_source(&self, dir: &VmDir, record: &ShimRecord) -> io::Result<Option<Handle>> {
        if dir.sealed_for(record.epoch)?.is_none() {
            return Ok(None);
        }
        Ok(self.vmm_of(record)?.filter(Handle::is_stopped))
    }

    /// The VMM of a run, if it is alive.
    pub(super) fn vmm_of(&self, record: &ShimRecord) -> io::Result<Option<Handle>> {
        record.vmm.filter(|_| record.boot_id == self.boot_id).map_or(Ok(None), Handle::open)
    }
}
