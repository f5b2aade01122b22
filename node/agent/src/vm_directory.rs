//! Observes a VM for its worker. A directory that is hidden or unmarked is unknown, and never absent.

use holm_model::vm::Vm;
use holm_model::{Epoch, NodeId, State, VmId};
use holm_node_base::app::App;
use holm_node_base::app::storage::file_gib;
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::Observation;
use holm_vmm::storage::{Error, Placement};

/// The state of `vm` on this host, after its directory has the mark that the records give it.
pub async fn observe(app: &App, vm: VmId) -> Observation {
    app.storage.until_examined().await;
    if let Some(reason) = app.storage_problem() {
        return Observation::Unknown { reason };
    }
    match settle_mark(app, vm) {
        Ok(true) => app.hypervisor.observe(vm).await,
        Ok(false) => {
            Observation::Unknown { reason: "the VM's directory has lost its file epoch.json".to_owned() }
        }
        Err(error) => Observation::Unknown { reason: chain(&error) },
    }
}

/// Returns false if the directory has no mark, and must not get one yet.
fn settle_mark(app: &App, vm: VmId) -> Result<bool, Error> {
    let (storage, me, cluster) = (app.hypervisor.storage(), app.raft.node_id(), app.raft.identity().cluster);
    let (is_current, published) = (app.caught_up(), app.raft.state());
    let (state, record) = (&published.state, published.state.vms.get(&vm));
    if storage.has_lost_mark(vm) {
        let Some(epoch) = recorded_epoch(state, me, vm, record).filter(|_| is_current) else {
            return Ok(false);
        };
        storage.repair_mark(vm, epoch, cluster)?;
        tracing::warn!(%vm, "restored the lost file epoch.json of a VM");
    }
    let Some((record, claim)) =
        record.and_then(|it| Some((it, it.claim.as_ref().filter(|claim| claim.node == me)?)))
    else {
        return Ok(true);
    };
    let Ok(mark) = storage.epoch_of(vm) else { return Ok(true) };
    if let Some(from) = record.root.adopted_from.filter(|from| mark.is_some_and(|(epoch, _)| epoch == *from))
    {
        storage.adopt(Placement { vm, epoch: claim.epoch, cluster }, from)?;
    }
    // This gives a VM of an earlier simulated driver its disk. The steps that need the disk report any error.
    let _ = file_gib(&storage, state, record, vm.into());
    Ok(true)
}

/// The epoch of a directory whose own files do not show one. A directory that no record explains gets epoch 0, so that it is
/// reported as an orphan. A cluster without a trash would delete it instead.
fn recorded_epoch(state: &State, me: NodeId, vm: VmId, record: Option<&Vm>) -> Option<Epoch> {
    let ended = state.pending_trash_on(me).filter_map(|item| item.source.epoch_of(vm)).min();
    let mut claims = record.into_iter().flat_map(|it| it.claim.iter().chain(it.destination.as_deref()));
    let claimed = claims.find(|claim| claim.node == me).map(|claim| claim.epoch);
    ended.or(claimed).or_else(|| state.has_trash().then(|| Epoch(Default::default())))
}
