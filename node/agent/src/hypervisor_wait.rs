//! Delays a start while the hypervisor does not work. A failed start would use up the VM's restarts and leave it off.
//! The leader's controller `stranded` decides whether the VM moves meanwhile.

use holm_model::node::HypervisorKind;
use holm_model::vm::{ObservedState, Vm, VmStatus};
use holm_model::{Epoch, hypervisors, limits};
use holm_vmm::hypervisor::Error;

use super::executor::{Executor, Failure};

impl Executor {
    /// Fails while `vm` must wait, and reports the reason once. A VM in BUILD is given back by its failed start instead.
    pub(super) async fn require_hypervisor(&self, vm: &Vm, epoch: Epoch) -> Result<(), Failure> {
        if vm.status == VmStatus::Build {
            return Ok(());
        }
        let Some(reason) = self.hypervisor_fault().await else { return Ok(()) };
        let step = limits::clip(&format!("waiting for the hypervisor: {reason}"));
        let (run, state) = (vm.power.run, ObservedState::Progress { step: step.clone() });
        if vm.observed.as_ref().is_none_or(|seen| seen.run != run || seen.state != state) {
            self.report_state(vm.id, epoch, run, state).await?;
        }
        Err(Error::NotYet(step).into())
    }

    async fn hypervisor_fault(&self) -> Option<String> {
        let facts = self.app.hypervisor.facts().await;
        if facts.kind == HypervisorKind::CloudHypervisor && !facts.reason.is_empty() {
            return Some(facts.reason);
        }
        // Until the end of the fault is reported, the leader would move a VM that is starting.
        let published = self.app.raft.state();
        let node = published.state.nodes.get(&self.app.raft.node_id()).filter(|_| self.app.caught_up())?;
        hypervisors::fault(node).map(str::to_owned)
    }
}
