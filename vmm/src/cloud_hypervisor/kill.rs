//! Kills a VMM without waiting for its shim or for its exit (FENCING.md, rule 33a). A VMM whose I/O is held by DRBD stays
//! in the kernel until that I/O is resumed, but runs no guest code after SIGKILL.

use std::io;
use std::time::Duration;

use holm_model::VmId;
use tokio::time::Instant;

use super::CloudHypervisor;
use crate::host::{self, ProcessId};
use crate::hypervisor::Error;
use crate::lease::ArmedRecord;
use crate::shim::KILL_MARK;
use crate::vm_dir::ShimRecord;
use crate::vm_files::io_error;
use crate::vmm_process::handle::Handle;

/// How long to wait for a starting shim to record its VMM.
const START_PATIENCE: Duration = Duration::from_secs(1);
const START_POLL: Duration = Duration::from_millis(5);

impl CloudHypervisor {
    pub(super) async fn kill_vmm(&self, vm: VmId) -> Result<(), Error> {
        let deadline = Instant::now() + START_PATIENCE;
        while !self.try_to_kill(vm).map_err(io_error("cannot kill the VMM of", self.dir(vm).path()))? {
            if Instant::now() >= deadline {
                return Err(Error::Unknown("the VM is starting, and its VMM is not known yet".to_owned()));
            }
            tokio::time::sleep(START_POLL).await;
        }
        Ok(())
    }

    /// Returns whether it is certain that no guest runs.
    fn try_to_kill(&self, vm: VmId) -> io::Result<bool> {
        let dir = self.dir(vm);
        if !dir.has_processes()? {
            return Ok(true);
        }
        let Some(record) = dir.shim()?.filter(|record| record.boot_id == self.boot_id) else {
            return Ok(false);
        };
        let Some(vmm) = self.recorded_vmm(vm, &record)? else { return Ok(false) };
        if let Some(handle) = Handle::open(vmm)? {
            // Without the mark, the run only gets another cause. That must not prevent the kill.
            let _ = std::fs::write(self.run_dir(vm).join(KILL_MARK), "");
            return handle.kill().map(|()| true);
        }
        // The lock belongs to a newer run, unless a process of the recorded one still holds it.
        Ok(host::process_start_ticks(record.shim.pid) == Some(record.shim.start_ticks) || is_exiting(vmm))
    }

    /// A shim whose disk is full cannot add its VMM to `shim.json`.
    fn recorded_vmm(&self, vm: VmId, record: &ShimRecord) -> io::Result<Option<ProcessId>> {
        if record.vmm.is_some() {
            return Ok(record.vmm);
        }
        let armed = ArmedRecord::read(&self.run_dir(vm))?;
        Ok(armed.filter(|armed| armed.shim == record.shim).map(|armed| armed.vmm))
    }
}

/// Whether the main thread has ended while other threads still wait in the kernel. For a VMM, this follows only a fatal
/// signal or the exit of the whole process.
fn is_exiting(process: ProcessId) -> bool {
    let stat = procfs::process::Process::new(process.pid as i32).and_then(|process| process.stat());
    stat.is_ok_and(|stat| stat.starttime == process.start_ticks && stat.state == 'Z' && stat.num_threads > 1)
}
