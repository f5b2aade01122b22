//! A run and its lease: the run begins under a lease, is bound to one or freed while it goes on, and ends
//! with it. At the end of the lease the VMM is killed first, and the rest comes after.

use std::time::Instant;

use super::KILL_MARK;
use super::run::Run;
use super::setup::{self, note};
use crate::lease::{ArmedRecord, Lease};
use crate::vm_state::{Input, Phase};

impl Run {
    /// Ends the run if its lease has ended.
    pub(super) fn end_with_lease(&mut self) {
        if self.lease.has_ended() {
            self.step(Input::LeaseEnded);
            note("killed Cloud Hypervisor because the lease expired");
            self.step_down_at = self.replicated_vm.map(|_| Instant::now());
        }
    }

    /// Ends the run as with its lease if the daemon has killed the VMM. The lease stays armed, in case the daemon dies.
    pub(super) fn notice_kill(&mut self) {
        if !matches!(self.phase, Phase::Ending(_) | Phase::Ended(_)) && self.run_dir.join(KILL_MARK).exists()
        {
            self.step(Input::LeaseEnded);
            note("the daemon killed Cloud Hypervisor");
        }
    }

    /// Binds the run to `lease`, unless it is bound to it already.
    pub(super) fn arm(&mut self, lease: Lease) -> Result<(), String> {
        // If the run's lease ended while this order waited, that counts first.
        self.end_with_lease();
        if matches!(self.phase, Phase::Ending(_) | Phase::Ended(_)) {
            return Err("the VM is shutting down".to_owned());
        }
        if self.lease.armed() == Some(lease.id) {
            return Ok(());
        }
        let Some(vmm) = self.record.vmm else { return Err("the VM is starting".to_owned()) };
        if self.lock_memory_at.take().is_some() {
            setup::lock_memory();
        }
        self.lease.arm(&lease)?;
        let record = ArmedRecord::new(self.record.boot_id, lease, self.record.shim, vmm);
        record.write(&self.run_dir).map_err(|e| {
            // Without the record, daemon and watchdog would not know that the run is bound.
            self.lease.disarm();
            format!("cannot write armed.json: {e}")
        })
    }

    /// Frees the run from its lease.
    pub(super) fn disarm(&mut self) -> Result<(), String> {
        self.end_with_lease();
        if matches!(self.phase, Phase::Ending(_) | Phase::Ended(_)) {
            return Err("the VM is shutting down".to_owned());
        }
        // The record goes first, so that the watchdog never sees a freed VM as bound.
        ArmedRecord::remove(&self.run_dir).map_err(|e| format!("cannot remove armed.json: {e}"))?;
        self.lease.disarm();
        Ok(())
    }
}
