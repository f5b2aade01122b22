//! Measures the data in the local disks of a VM on this node, for the cost of a snapshot or a migration.

use holm_api::Code;
use holm_model::State;
use holm_model::vm::Vm;
use holm_node_base::app::{App, chain};
use holm_vmm::storage::Cost;

use crate::{Failure, Result, run_blocking};

pub async fn measure(app: &App, state: &State, vm: &Vm) -> Result<Cost> {
    let (id, disks): (_, Vec<_>) = (vm.id, state.local_disks_of(vm).iter().map(|disk| disk.id).collect());
    let storage = app.hypervisor.storage();
    run_blocking(move || storage.cost(id, &disks)).await?.map_err(|error| {
        Failure::new(
            Code::Internal,
            format!("cannot measure the disks of VM `{}`: {}", vm.name, chain(&error)),
        )
    })
}
