//! Pauses a guest for its user. A request that the guest's process refuses is withdrawn, so that it cannot take effect later.

use holm_model::command::{Command, SetVmPaused};
use holm_model::vm::ObservedState;
use holm_model::{Epoch, VmId};
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::Error;

use super::executor::{Executor, Failure};
use super::plan::Report;

impl Executor {
    pub(super) async fn pause(&self, vm: VmId, epoch: Epoch, run: u64) -> Result<(), Failure> {
        let error = match self.app.hypervisor.set_paused(vm, true).await {
            Err(error @ (Error::Refused(_) | Error::PauseFailed(_))) => error,
            other => return Ok(other?),
        };
        let note = Some(format!("the VM was not paused: {}", chain(&error)));
        self.report(vm, Report { epoch, run, state: ObservedState::Running, armed_for: None, note }).await?;
        let withdrawal = Command::SetVmPaused(SetVmPaused { vm, paused: false, expected: None });
        propose(&self.app.raft, withdrawal).await.map(drop).ok_or(Failure::NotConfirmed)
    }
}
