//! Refuses to put the data of guests on new block devices while the LVM of a host could damage it.
//!
//! Data that exists already must stay available, so a start, a failover, a repair and a restore are never refused.

use holm_api::Code;
use holm_model::command::CreateVm;
use holm_model::node::{LVM_GAP, Node};
use holm_model::{Command, State, VmId};
use holm_node_base::app::App;
use holm_node_base::host::lvm::{self, Lvm};
use holm_release::Installation;

use crate::{Failure, Result, run_blocking};

pub fn refuse_unfiltered(state: &State, command: &Command) -> Result<()> {
    let is_new = |vm: &CreateVm| vm.policies.is_replicated && vm.guest.restore.is_none();
    let has_copies = |vm: &VmId| state.vms.get(vm).map(|vm| vm.spec.policies.is_replicated);
    let is_affected = match command {
        Command::CreateVm(vm) => is_new(vm),
        Command::CreateVms(batch) => batch.items.iter().any(is_new),
        Command::CloneVm(clone) => has_copies(&clone.source) == Some(true),
        Command::SetVmPolicies(set) => set.is_replicated == Some(true) && has_copies(&set.vm) == Some(false),
        Command::CreateVolume(_) => true,
        _ => false,
    };
    // Any of these nodes can get a copy later.
    let mut hosts = state.nodes.values().filter(|node| is_affected && node.up && !node.witness);
    let Some((node, obstacle)) = hosts.find_map(|node| Some((node, obstacle(node)?))) else { return Ok(()) };
    let subject =
        if matches!(command, Command::CreateVolume(_)) { "a shared volume" } else { "a VM with two copies" };
    let detail =
        format!("{subject} needs the LVM filter on node `{}`, because LVM could damage its data", node.name);
    Err(Failure::new(Code::WrongState, detail).hint(obstacle))
}

fn obstacle(node: &Node) -> Option<String> {
    let capabilities = &node.report.as_ref()?.capabilities;
    // Release 0.7.0 reports only the gap.
    let reported = capabilities.get(lvm::CAPABILITY).or_else(|| capabilities.get(LVM_GAP));
    reported.filter(|it| *it != lvm::PRESENT).cloned()
}

/// The device of a shared volume needs a pattern of its own. The other nodes report it once the volume exists.
pub async fn refuse_visible_device(app: &App, path: &str) -> Result<()> {
    let published = app.raft.state();
    let report = published.state.nodes.get(&app.raft.node_id()).and_then(|node| node.report.as_ref());
    if report.is_none_or(|it| !it.capabilities.contains_key(lvm::CAPABILITY)) {
        return Ok(());
    }
    let device = path.to_owned();
    let is_visible = run_blocking(move || {
        let root = Installation::any().root().to_owned();
        Lvm::find(&root).map_or(Ok(false), |lvm| lvm.visibility().map(|it| it.shows(&root, &device)))
    });
    let node = &app.raft.identity().name;
    let unknown = |error: lvm::Error| {
        let detail = format!("cannot check whether LVM on node `{node}` can use {path}: {error}");
        Failure::new(Code::WrongState, detail).hint("run `lvm config devices` there, and fix its error")
    };
    if !is_visible.await?.map_err(unknown)? {
        return Ok(());
    }
    let detail = format!("LVM on node `{node}` can use {path}, and could damage its data");
    let hint = format!("{}, and on each other node that has the device", lvm::advice(Some(path)));
    Err(Failure::new(Code::WrongState, detail).hint(hint))
}
