//! Compares the disks of a dry run with the free space of their destinations, which the cluster state does not have.

use std::collections::BTreeMap;

use holm_api::text;
use holm_model::node::Node;
use holm_model::{State, VmId};
use holm_node_base::app::App;

use crate::Result;
use crate::restores::space::space_of;
use crate::trash::second_copy::data_bytes;

/// Why `node` cannot take `needed_bytes` after `planned_bytes`. None if it can.
pub(super) async fn shortage(
    app: &App,
    state: &State,
    node: &Node,
    planned_bytes: u64,
    needed_bytes: u64,
) -> Result<Option<String>> {
    let space = space_of(app, state, node.id, None).await?;
    let left_bytes = space.map(|it| it.usable_bytes.saturating_sub(planned_bytes));
    Ok(left_bytes.filter(|left| *left < needed_bytes).map(|left| {
        format!(
            "the disks need {}, and node {} has only {} available. To free space there, run `holm trash empty`, or delete \
             snapshots or images",
            text::bytes(needed_bytes),
            node.name,
            text::bytes(left)
        )
    }))
}

/// The VMs that cannot leave `from`, because their planned node and every other one lack the space.
pub async fn without_space(
    app: &App,
    state: &State,
    from: &Node,
    moves: &[(VmId, &Node)],
) -> Result<BTreeMap<VmId, String>> {
    let (mut planned, mut stuck) = (BTreeMap::new(), BTreeMap::new());
    'vms: for &(vm, to) in moves {
        // The destination of a VM with two copies has its disks already.
        if state.vms.get(&vm).is_none_or(|vm| vm.mirror.is_some()) {
            continue;
        }
        let Some(needed_bytes) = data_bytes(app, state, vm, from.id).await? else { continue };
        let is_other = |it: &&Node| it.up && it.enabled && !it.witness && ![from.id, to.id].contains(&it.id);
        let nodes: Vec<&Node> = [to].into_iter().chain(state.nodes.values().filter(is_other)).collect();
        let mut first = None;
        for node in nodes {
            let planned_bytes = planned.entry(node.id).or_insert(0);
            let Some(reason) = shortage(app, state, node, *planned_bytes, needed_bytes).await? else {
                *planned_bytes += needed_bytes;
                continue 'vms;
            };
            first.get_or_insert(reason);
        }
        stuck.extend(first.map(|reason| (vm, reason)));
    }
    Ok(stuck)
}
