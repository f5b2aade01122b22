//! Questions about the shutdown of the cluster.

use crate::records::mirror::record::CopyState;
use crate::records::shutdown::{Shutdown, ShutdownPhase};
use crate::records::vm::{TaskState, Vm, VmStatus, WantPower};
use crate::state::replicated::State;
use crate::values::message::Message;
use crate::values::version::Feature;

/// A VM that fails within this time after the end of a shutdown has not returned from it.
const RETURN_MS: u64 = 600_000;

impl Shutdown {
    /// The cause, if the VM has returned from this shutdown in `ERROR` and is still in that status.
    pub fn fault_at_return<'a>(&self, vm: &'a Vm) -> Option<&'a Message> {
        let fault = vm.fault.as_ref().filter(|_| vm.status == VmStatus::Error && !self.holds_guests())?;
        let is_later = self.phase == ShutdownPhase::Ended && fault.at.since_ms(self.since) > RETURN_MS;
        (fault.at >= self.started_at && !is_later).then_some(&fault.message)
    }
}

impl State {
    /// The shutdown, while it keeps guests off.
    pub fn holding_shutdown(&self) -> Option<&Shutdown> {
        self.shutdown.as_deref().filter(|shutdown| shutdown.holds_guests())
    }

    /// Whether a shutdown has stopped the VM, and a user can still cancel its start.
    pub fn is_off_for_shutdown(&self, vm: &Vm) -> bool {
        let is_listed = self.shutdown.as_ref().is_some_and(|it| it.stopped.contains_key(&vm.id));
        is_listed && vm.power.want == WantPower::Off && self.supports(Feature::ShutdownPerHost)
    }
}

impl Vm {
    /// Whether the VM has a node and should run there.
    pub fn is_on(&self) -> bool {
        self.power.want == WantPower::On && self.claim.is_some()
    }

    pub fn is_powering_off(&self) -> bool {
        self.task_state == Some(TaskState::PoweringOff)
    }

    /// Whether the VM has two copies, and could start only when both are back.
    pub fn needs_both_copies(&self) -> bool {
        let record = self.mirror.as_ref().map(|mirror| mirror.record);
        record
            .is_some_and(|it| !it.clean && it.members.iter().all(|member| member.state != CopyState::Dropped))
    }
}
