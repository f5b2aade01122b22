//! The quota of a top, for a VM that it has created and that returns from the trash of a cell.

use holm_model::command::ReserveQuota;
use holm_model::flavor::Size;
use holm_model::vm::VmStatus;
use holm_model::{Command, State, TrashId, VmId};
use holm_node_base::app::App;
use serde::{Deserialize, Serialize};

use crate::{Basis, Caller, Intent, Project, READ_TIMEOUT, Result, perform};

/// Followed by the name or id of an item, the path at which a cell tells its top the [`Need`].
pub const NEED_PATH: &str = "/v1/from-top/trash";
/// The header of a restore in which a top names the item that it has reserved quota for.
pub const RESERVED_HEADER: &str = "holm-reserved-item";

#[derive(Debug, Serialize, Deserialize)]
pub struct Need {
    pub item: TrashId,
    pub project: String,
    pub vm: VmId,
    pub size: Size,
}

/// In a cell: the quota of the top that a restore needs. None if it uses the lent share, or if the item is unknown.
pub async fn need(app: &App, caller: &Caller, project: &Project, name: &str) -> Result<Option<Need>> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let item = super::find(state, caller, project, name, true).ok().filter(|item| item.from_top);
    Ok(item.and_then(|item| {
        let vm = item.vm.as_ref()?;
        let size = Size { disk_gib: item.root()?.size_gib.max(vm.spec.size.disk_gib), ..vm.spec.size };
        let is_deleted = state.vms.get(&vm.id).is_none_or(|vm| vm.status == VmStatus::Deleting);
        is_deleted.then(|| Need { item: item.id, project: item.project.clone(), vm: vm.id, size })
    }))
}

/// On a top: reserves `size` for the VM, or ends its reservation.
pub async fn reserve(app: &App, intent: &Intent, need: &Need, size: Option<Size>) -> Result<()> {
    // The cell cannot choose another project for a caller who is limited to one.
    let project = intent.project.of_record(intent.caller.project.as_deref().unwrap_or(&need.project));
    // The client's idempotency key belongs to the request in the cell.
    let intent = Intent::new(intent.caller.clone(), project, &[]);
    let build = |_: &State| Ok(Command::ReserveQuota(ReserveQuota { vm: need.vm, size }));
    perform(&app.raft, &intent, Basis::Local, build).await.map(drop)
}
