//! Compares the disks of a dry run with the free space of their destinations, which the cluster state does not have.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use holm_api::text;
use holm_model::operation::MigrationRequest;
use holm_model::vm::Vm;
use holm_model::{NodeId, State, VmId};
use holm_node_base::app::App;
use holm_sched::migration::outlook;
use holm_vmm::storage::RestoreSpace;
use holm_vmm::transfer::headroom_bytes;

use crate::restores::space::space_of;
use crate::trash::second_copy::data_bytes;
use crate::{Result, node_name};

/// The free space of nodes, less the VMs that a dry run has planned for them. Each node is measured once.
#[derive(Default)]
pub(super) struct Budget(BTreeMap<NodeId, Option<RestoreSpace>>);

impl Budget {
    /// Plans `vm` for `node`, or returns why its disks and snapshots do not fit there.
    pub async fn take(
        &mut self,
        app: &App,
        state: &State,
        vm: &Vm,
        disk_bytes: u64,
        node: NodeId,
    ) -> Result<Option<String>> {
        let measured = match self.0.entry(node) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(space_of(app, state, node, None).await?),
        };
        let Some(space) = measured else { return Ok(None) };
        let snapshots = state.snapshots_of(vm).map(|it| space.cost_of_copy(it.data_bytes));
        let bytes = disk_bytes + snapshots.sum::<u64>();
        let needed_bytes = if bytes == 0 { 0 } else { bytes + headroom_bytes(bytes) };
        if needed_bytes <= space.usable_bytes {
            space.usable_bytes -= bytes;
            return Ok(None);
        }
        Ok(Some(format!(
            "the copy of the disks needs {}, and node {} has only {} available. Delete snapshots or images there, or its items \
             of the trash with `holm trash empty ID`",
            text::bytes(needed_bytes),
            node_name(state, node),
            text::bytes(space.usable_bytes)
        )))
    }
}

/// What the free space means for a move of a drain.
#[derive(Clone)]
pub enum Fit {
    To(NodeId),
    Nowhere(String),
    /// A node could not be measured, for this reason.
    Unknown(String),
}

/// Checks the moves that a drain of `from` has planned. It stops at a node that does not respond, which the drain can outlast.
pub async fn fits(app: &App, state: &State, from: NodeId, moves: &[(VmId, NodeId)]) -> BTreeMap<VmId, Fit> {
    let (mut budget, mut fits, mut unknown) = (Budget::default(), BTreeMap::new(), None);
    for &(id, to) in moves {
        // The destination of a VM with two copies has its disks already.
        let Some(vm) = state.vms.get(&id).filter(|vm| vm.mirror.is_none()) else { continue };
        let found = match unknown.clone() {
            Some(unknown) => unknown,
            None => fit(app, state, &mut budget, vm, from, to)
                .await
                .unwrap_or_else(|failure| unknown.insert(Fit::Unknown(failure.detail)).clone()),
        };
        fits.insert(id, found);
    }
    fits
}

/// Like the drain, it tries the planned node and then the scheduler's next choice.
async fn fit(
    app: &App,
    state: &State,
    budget: &mut Budget,
    vm: &Vm,
    from: NodeId,
    to: NodeId,
) -> Result<Fit> {
    let Some(bytes) = data_bytes(app, state, vm.id, from).await? else { return Ok(Fit::To(to)) };
    let Some(reason) = budget.take(app, state, vm, bytes, to).await? else { return Ok(Fit::To(to)) };
    let mut others = state.clone();
    if let Some(mut node) = others.nodes.get_mut(&to) {
        node.enabled = false;
    }
    let next = outlook(&others, vm, &MigrationRequest::default());
    Ok(match next.destination.or(next.cold_destination) {
        Some(next) if budget.take(app, state, vm, bytes, next).await?.is_none() => Fit::To(next),
        _ => Fit::Nowhere(reason),
    })
}
