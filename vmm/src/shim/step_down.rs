//! Demotes the disks of a replicated run whose lease has ended (FENCING.md, rule 33). This needs no daemon, and it lets a
//! VMM exit whose I/O is held.
//!
//! These calls block, which is acceptable only because the guest is dead by then.

use std::time::{Duration, Instant};

use holm_model::VmId;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};

use super::run::Run;
use super::setup::note;
use crate::drbd;

const RETRY_PERIOD: Duration = Duration::from_secs(1);

impl Run {
    /// Tries to step down if that is pending. After a failure, the next attempt is scheduled.
    pub(super) fn step_down(&mut self) {
        let (Some(vm), Some(_)) = (self.replicated_vm, self.step_down_at.take()) else { return };
        match self.kill_and_demote(vm) {
            Ok(()) => note("demoted the replicated disks because the lease expired"),
            Err(error) => {
                note(&format!("cannot demote the replicated disks: {error}"));
                self.step_down_at = Some(Instant::now() + RETRY_PERIOD);
            }
        }
    }

    fn kill_and_demote(&self, vm: VmId) -> Result<(), Box<dyn std::error::Error>> {
        // No guest may see the completion of a held write.
        self.vmm.kill()?;
        // DRBD's programs inherit the VM's lock, so no new run can begin under them even if this process is killed.
        fcntl(&self.lock, FcntlArg::F_SETFD(FdFlag::empty()))?;
        let run_dir = self.run_dir.parent().ok_or("the VM's run directory has no parent")?;
        Ok(drbd::step_down_after_kill(run_dir, vm)?)
    }
}
