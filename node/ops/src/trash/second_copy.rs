//! Refuses a second copy that would displace the trash. DRBD fills a new copy like a running guest, without a check for space.

use holm_api::{Code, text};
use holm_model::node::Node;
use holm_model::vm::Vm;
use holm_model::{NodeId, State, VmId};
use holm_node_base::app::App;
use holm_vmm::storage::RestoreSpace;

use crate::restores::space::{self, FREE_SPACE_HINT};
use crate::vms::disk_cost;
use crate::{Failure, READ_TIMEOUT, Result};

/// The leader chooses the node later, so the copy must fit on every node that has items to keep.
pub async fn check(app: &App, state: &State, vm: &Vm) -> Result<()> {
    let Some(home) = vm.claim.as_ref().map(|claim| claim.node) else { return Ok(()) };
    let has_items = |node: &&Node| state.trash_on(node.id).any(|item| item.keeps && !state.is_spare(item));
    let nodes: Vec<&Node> = state.nodes.values().filter(|node| node.id != home).filter(has_items).collect();
    if nodes.is_empty() {
        return Ok(());
    }
    let Some(needed_bytes) = data_bytes(app, state, vm.id, home).await? else { return Ok(()) };
    for node in nodes {
        let space = space::space_of(app, state, node.id, None).await?;
        if let Some(space) = space.filter(|it| it.usable_bytes < needed_bytes) {
            let detail = format!(
                "a second copy of VM `{}` needs about {}, and node {} has only {} next to its trash",
                vm.name,
                text::bytes(needed_bytes),
                node.name,
                text::bytes(space.usable_bytes)
            );
            return Err(Failure::new(Code::StorageFull, detail).hint(FREE_SPACE_HINT));
        }
    }
    Ok(())
}

/// The data in the disks of `vm` on `home`. None if that node cannot measure it.
pub(crate) async fn data_bytes(app: &App, state: &State, vm: VmId, home: NodeId) -> Result<Option<u64>> {
    let source = match home == app.raft.node_id() {
        true => Some(own_source(app, vm).await?),
        false => space::of_other_node(app, state, home, &format!("?vm={vm}")).await?,
    };
    Ok(source.map(|it| it.source_bytes))
}

/// Measures this node, with the disks of `vm` as the source.
pub async fn own_source(app: &App, vm: VmId) -> Result<RestoreSpace> {
    let mut space = space::own(app, None).await?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    if let Some(vm) = published.state.vms.get(&vm) {
        space.source_bytes = disk_cost::measure(app, &published.state, vm).await?.data_bytes;
    }
    Ok(space)
}
