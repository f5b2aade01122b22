//! Drives the DRBD resources of this node, with one task for each VM (FENCING.md, rules 26 to 39).
//!
//! A task reads the record, observes DRBD, performs one action of [`decide`] and begins again. The resources stay as they
//! are when the daemon ends.

mod decide;
pub(super) mod gate;
mod layout;
mod memory;
mod task;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use holm_model::vm::Vm;
use holm_model::{State, VmId};
use holm_node_base::app::Shared;
use holm_node_base::app::mirrors::Gate;
use holm_node_base::diagnostics::error_chain::chain;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::images::Images;

/// How often the node looks for copies that have no task.
const PERIOD: Duration = Duration::from_secs(30);

/// Runs a task for each VM that has a copy on this node or should have one, until cancelled.
pub async fn run(app: Shared, images: Images, stop: CancellationToken) {
    let mut states = app.raft.watch_part(|before, now| {
        before.vms.ptr_eq(&now.vms)
            && before.nodes.ptr_eq(&now.nodes)
            && before.policy == now.policy
            && before.trash.ptr_eq(&now.trash)
    });
    let mut period = tokio::time::interval(PERIOD);
    let (mut tasks, mut seen) = (JoinSet::new(), State::default());
    let mut running: HashMap<VmId, (tokio::task::Id, Arc<Gate>)> = HashMap::new();
    let is_member = |vm: &&Vm| vm.mirror.as_ref().is_some_and(|it| it.has_member(app.raft.node_id()));
    loop {
        let mut due = Vec::new();
        tokio::select! {
            () = stop.cancelled() => return,
            changed = states.changed() => if changed.is_err() { return },
            _ = period.tick() => {
                due = on_this_host(&app).await;
                seen = State::default();
            }
            Some(ended) = tasks.join_next_with_id() => {
                let id = ended.as_ref().map_or_else(|error| error.id(), |(id, _)| *id);
                running.retain(|_, (task, _)| *task != id);
                match ended {
                    // The node may have become a member again since the task's last pass.
                    Ok((_, vm)) => due.extend(app.raft.state().state.vms.get(&vm).filter(is_member).map(|it| it.id)),
                    Err(error) => tracing::error!(%error, "the task of a replicated VM panicked"),
                }
            }
        }
        let before = std::mem::replace(&mut seen, app.raft.state().state.clone());
        let changed = seen.vms.changes_since(&before.vms).filter_map(|(before, now)| now.or(before));
        due.extend(changed.filter(|vm| is_member(vm) || running.contains_key(&vm.id)).map(|vm| vm.id));
        let items = seen
            .trash
            .changes_since(&before.trash)
            .filter_map(|(before, now)| now.filter(|_| before.is_none()));
        due.extend(items.filter(|item| item.node == app.raft.node_id()).filter_map(
            |item| match item.source {
                holm_model::trash::Source::Copy { vm, .. } => Some(vm),
                _ => None,
            },
        ));
        if before.policy != seen.policy {
            due.extend(running.keys());
        }
        for vm in due {
            let (_, gate) = running.entry(vm).or_insert_with(|| {
                let gate = app.mirrors.gate(vm);
                (tasks.spawn(task::run(app.clone(), images.clone(), vm, Arc::clone(&gate))).id(), gate)
            });
            gate.wake.notify_one();
        }
    }
}

async fn on_this_host(app: &Shared) -> Vec<VmId> {
    let drbd = app.mirrors.drbd.clone();
    let listed =
        holm_vmm::task::spawn_blocking(move || drbd.vms()).await.unwrap_or_else(|error| Err(error.into()));
    listed.unwrap_or_else(|error| {
        tracing::error!(error = %chain(&error), "cannot list the copies of disks on this node");
        Vec::new()
    })
}
