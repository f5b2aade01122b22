//! Lookups and waits that both nodes of a migration need.

use std::time::Duration;

use holm_model::names::qualified_name;
use holm_model::vm::{Claim, Vm};
use holm_model::{Epoch, Message, State, VmId, codes};
use holm_node_base::app::App;
use holm_vmm::hypervisor::Observation;

/// The time between two looks at a VM's directory, or at the progress of a copy.
pub const POLL: Duration = Duration::from_millis(50);

/// The VM's record and its reservation `to`, while that exists.
pub fn find(state: &State, vm: VmId, to: Epoch) -> Option<(&Vm, &Claim)> {
    let record = state.vms.get(&vm)?;
    Some((record, record.destination.as_deref().filter(|reservation| reservation.epoch == to)?))
}

/// Does `work` until the replica shows that the reservation has ended, by a hand-over or otherwise. The VM's worker waits for
/// this before it unseals or removes the directory.
pub async fn during(app: &App, vm: VmId, to: Epoch, work: impl Future<Output = ()>) {
    let _registration = app.transfers.register(vm, to);
    let mut states = app.raft.watch();
    tokio::select! {
        biased;
        () = async { drop(states.wait_for(|now| find(&now.state, vm, to).is_none()).await) } => {}
        () = work => {}
    }
}

/// Observes the VM until `is_met`. Returns false if that takes longer than `limit`.
pub async fn until_observed(
    app: &App,
    vm: VmId,
    limit: Duration,
    is_met: impl Fn(&Observation) -> bool,
) -> bool {
    let met = async {
        while !is_met(&app.hypervisor.observe(vm).await) {
            tokio::time::sleep(POLL).await;
        }
    };
    tokio::time::timeout(limit, met).await.is_ok()
}

/// The names for the messages about one migration.
pub struct Names {
    pub vm: String,
    pub source: String,
    pub destination: String,
}

impl Names {
    /// None unless the VM has a reservation.
    pub fn of(state: &State, vm: VmId) -> Option<Self> {
        let record = state.vms.get(&vm)?;
        let name = |claim: &Claim| Some(state.nodes.get(&claim.node)?.name.clone());
        Some(Self {
            vm: qualified_name(&record.project, &record.name),
            source: name(record.claim.as_ref()?)?,
            destination: name(record.destination.as_ref()?)?,
        })
    }

    /// The reason for a live migration whose guest has ended on the source.
    pub fn guest_ended(&self, has_reset: bool) -> Message {
        match has_reset {
            true => codes::transfer_guest_reset(&self.vm, &self.source),
            false => codes::transfer_guest_stopped(&self.vm, &self.source),
        }
    }
}
