//! Questions about the shutdown of the cluster.

use crate::records::mirror::record::CopyState;
use crate::records::shutdown::Shutdown;
use crate::records::vm::{TaskState, Vm, WantPower};
use crate::state::replicated::State;

impl State {
    /// The shutdown, while it keeps guests off.
    pub fn holding_shutdown(&self) -> Option<&Shutdown> {
        self.shutdown.as_deref().filter(|shutdown| shutdown.holds_guests())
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
