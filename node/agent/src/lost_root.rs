//! Records a missing root disk before a step creates another one, after which no comparison of files could find the loss.

use holm_model::command::{Command, ReportFiles};
use holm_model::disk_faults::has_root_disk;
use holm_model::vm::Vm;
use holm_model::{State, VmId};
use holm_node_base::app::App;
use holm_node_base::app::storage::file_gib;
use holm_node_base::consensus::propose::{PROPOSE_TIMEOUT, propose};

/// Whether the cluster records a root disk of which this node has no file. DRBD checks the files of a copy.
pub fn is_lost(app: &App, state: &State, vm: &Vm) -> bool {
    vm.mirror.is_none()
        && has_root_disk(state, vm)
        && matches!(file_gib(&app.hypervisor.storage(), state, vm, vm.id.into()), Ok(None))
}

/// Reports the loss. Returns false if the step must be repeated, because later requests may not see the loss yet.
pub async fn record(app: &App, vm: VmId) -> bool {
    let (published, node) = (app.raft.state(), app.raft.node_id());
    let state = &published.state;
    tracing::warn!(%vm, "the root disk of a VM is missing");
    let Some(boot_id) = holm_vmm::host::boot_id().ok().filter(|_| state.has_trash()) else { return true };
    let files = state.files.get(&node).cloned().unwrap_or_default();
    let report =
        ReportFiles { node, boot_id, seen: state.revision, present: Vec::new(), missing: vec![vm], files };
    propose(&app.raft, Command::ReportFiles(report)).await;
    let published = app.raft.read(PROPOSE_TIMEOUT).await;
    published.is_ok_and(|now| now.state.vms.get(&vm).is_some_and(|vm| vm.root.is_missing))
}
