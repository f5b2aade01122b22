//! Measures the data in the local disks of a VM on this node, for the cost of a snapshot or a migration.

use holm_api::Code;
use holm_model::State;
use holm_model::vm::Vm;
use holm_vmm::storage::Cost;

use crate::app::{App, chain};
use crate::ops::{Failure, Result, run_blocking};

/// The assumed rate at which a node reads and hashes the disks of a paused guest. The node measures the real rate before it
/// pauses the guest.
const COMPARED_BYTES_PER_MS: u64 = 400_000;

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

/// The expected time for which a guest is paused while its node compares this much data with a copy.
pub fn expected_pause_ms(data_bytes: u64) -> u64 {
    data_bytes.div_ceil(COMPARED_BYTES_PER_MS)
}
