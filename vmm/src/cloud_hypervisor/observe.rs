//! Observes a VM: reads its marks and its lock, and asks its shim. Changes nothing.

use std::io;

use holm_model::VmId;

use super::CloudHypervisor;
use crate::hypervisor::{Instance, InstanceState, Observation};
use crate::last_run;
use crate::lease::{ArmedRecord, LeaseId};
use crate::shim::client::{self, TIMEOUT};
use crate::shim::protocol::{Op, Status};
use crate::vm_dir::{EpochRecord, ShimRecord, VmDir};
pub(super) use crate::vm_files::lock_ends;
use crate::vm_state::Phase;
use crate::vmm_process::client::Call;

impl CloudHypervisor {
    pub(super) async fn observe_vm(&self, vm: VmId) -> Observation {
        let dir = self.dir(vm);
        match self.look(vm, &dir).await {
            Ok(observation) => observation,
            Err(e) => Observation::Unknown { reason: format!("cannot read {}: {e}", dir.path().display()) },
        }
    }

    async fn look(&self, vm: VmId, dir: &VmDir) -> io::Result<Observation> {
        let Some(mark) = dir.epoch()? else { return Ok(Observation::Absent) };
        if dir.is_locked()? {
            if let Some(observation) = self.ask_shim(vm, dir, &mark).await? {
                return Ok(observation);
            }
            // The shim's socket is closed: the shim is about to end, or has just begun.
            if !lock_ends(dir).await? {
                return Ok(Observation::Unknown { reason: "the VM is starting".to_owned() });
            }
        }
        Ok(Observation::Known(last_run::at_rest(dir, &mark, self.boot_id)?))
    }

    /// The state that the shim reports; `None` when no shim runs.
    async fn ask_shim(&self, vm: VmId, dir: &VmDir, mark: &EpochRecord) -> io::Result<Option<Observation>> {
        let Some(record) = dir.shim()? else { return Ok(None) };
        // Begun before the question, so that no change after the answer is missed.
        self.watches.begin(vm, &record.control_socket);
        // The first line of a watch comes at once, whereas a status request waits for the VMM.
        let is_stopped = self.stopped_source(dir, &record)?.is_some();
        let op = if is_stopped { Op::Watch } else { Op::Status };
        let (state, armed, paused_by_user) = match client::call(&record.control_socket, op, TIMEOUT).await {
            Ok(status) if is_stopped => (InstanceState::Paused, status.armed, status.paused_by_user),
            Ok(status) => match running_state(&self.with_pause_recovery(vm, &record, status.clone())) {
                Ok(state) => (state, status.armed, status.paused_by_user),
                Err(reason) => return Ok(Some(Observation::Unknown { reason })),
            },
            // The backlog of the shim's socket is full, or the shim took the request and does not answer.
            Err(e) if matches!(e.kind(), io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock) => {
                let state = InstanceState::Unresponsive {
                    reason: format!("the VM's shim (process {}) is not responding", record.shim.pid),
                };
                (state, ArmedRecord::read(&self.run_dir(vm))?.map(|armed| armed.lease.id), false)
            }
            Err(_) => return Ok(None),
        };
        let sealed_for = dir.sealed_for(record.epoch)?;
        Ok(Some(Observation::Known(Instance {
            paused_by_user,
            sealed_for,
            ..instance(mark, &record, armed, state)
        })))
    }

    pub(super) async fn boot_of_guest(&self, vm: VmId) -> Option<String> {
        let record = self.dir(vm).shim().ok()??;
        let status = client::call(&record.control_socket, Op::Status, TIMEOUT).await.ok()?;
        let runs = status.phase == Phase::Running && running_state(&status) == Ok(InstanceState::Running);
        (runs && !status.awaits_thaw)
            .then(|| format!("{}/{}/{}", record.boot_id, status.vmm_pid, status.resets))
    }

    /// Continues the recovery from a failed pause for a shim that does not do so itself, and adds it to the status.
    fn with_pause_recovery(&self, vm: VmId, record: &ShimRecord, mut status: Status) -> Status {
        if !status.recovers_pause
            && self.pause_recovery.continue_if_needed(vm, &self.run_dir(vm), &record.control_socket)
        {
            status.pause_failure = Some("vm.pause did not succeed".to_owned());
        }
        status
    }
}

fn instance(
    mark: &EpochRecord,
    record: &ShimRecord,
    armed: Option<LeaseId>,
    state: InstanceState,
) -> Instance {
    // A run of an older epoch that still goes on is reported under the epoch it belongs to.
    Instance {
        epoch: record.epoch,
        released: mark.released && mark.epoch == record.epoch,
        cluster: mark.cluster,
        bound: mark.bound && mark.epoch == record.epoch,
        run: record.run,
        boot_id: Some(record.boot_id),
        armed,
        can_arm: record.can_arm,
        paused_by_user: false,
        sealed_for: None,
        state,
    }
}

/// The VM's state by the shim's phase; an error text for a phase in which the state is unknown.
fn running_state(status: &Status) -> Result<InstanceState, String> {
    if let Some(reason) = frozen_reason(status) {
        return Ok(InstanceState::Frozen { reason });
    }
    // The call that receives a guest lasts for the whole migration.
    let is_receiver = matches!(status.phase, Phase::Receiving | Phase::Incoming);
    if let Some(unanswered) = status.unanswered.as_ref().filter(|_| !is_receiver) {
        // The text leaves out how long the call has taken: each new text would be one more report to the
        // cluster.
        return Ok(InstanceState::Unresponsive {
            reason: format!("Cloud Hypervisor has not responded to {}. It may be busy", unanswered.call),
        });
    }
    match &status.phase {
        Phase::Starting => Err("the guest is starting".to_owned()),
        Phase::Receiving | Phase::Incoming => Ok(InstanceState::Incoming),
        Phase::Running | Phase::Stopping(_) => Ok(InstanceState::Running),
        Phase::Paused => Ok(InstanceState::Paused),
        Phase::Ending(_) => Err("Cloud Hypervisor is shutting down".to_owned()),
        Phase::Ended(cause) => Ok(InstanceState::Ended(cause.clone().refined())),
    }
}

/// Why the guest does not run, if a pause has failed or takes long. Cloud Hypervisor parks the vCPUs first.
fn frozen_reason(status: &Status) -> Option<String> {
    if !matches!(status.phase, Phase::Running | Phase::Paused | Phase::Stopping(_)) {
        return None;
    }
    let is_slow = status.unanswered.as_ref().is_some_and(|waiting| waiting.call == Call::Pause.name());
    let purpose = if status.paused_by_user { "at a user's request" } else { "for a backup or snapshot" };
    match &status.pause_failure {
        Some(failure) if status.paused_by_user => Some(format!(
            "the pause failed and left the guest frozen. Holm keeps trying to complete it. Check the storage \
             of its disk and volumes. Cause: {failure}"
        )),
        Some(failure) => Some(format!(
            "the pause for a backup failed and left the guest frozen. Holm keeps trying to resume it. \
             Check the storage of its disk and volumes. Cause: {failure}"
        )),
        None => is_slow
            .then(|| format!("the guest is being paused {purpose}, and the pause is waiting for its disks")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shim::protocol::{PendingCall, VERSION};

    #[test]
    fn reason_of_a_hanging_vmm_stays_the_same_while_it_hangs() {
        let told = |for_ms| {
            let unanswered = Some(PendingCall { call: "vm.info".to_owned(), for_ms });
            running_state(&Status {
                v: VERSION,
                epoch: holm_model::Epoch(holm_model::Revision(1)),
                run: 1,
                phase: Phase::Running,
                vmm_pid: 1,
                resets: 0,
                unanswered,
                armed: None,
                recovers_pause: true,
                screen: None,
                pause_failure: None,
                paused_by_user: false,
                awaits_thaw: false,
                migration: Default::default(),
                reply: None,
                error: None,
                usb: Default::default(),
            })
        };
        let reason = "Cloud Hypervisor has not responded to vm.info. It may be busy".to_owned();
        assert_eq!(told(2_000), Ok(InstanceState::Unresponsive { reason }));
        assert_eq!(told(2_000), told(7_000));
    }
}
