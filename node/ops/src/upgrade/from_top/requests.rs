//! The requests and the checks that a cell's plan and its work share.

use holm_api::release::RebootHosts;
use holm_api::{Code, RebootCluster};
use holm_model::State;
use holm_model::hypervisor_versions::needs_restart;
use holm_model::node::Node;
use holm_node_base::app::App;
use holm_node_base::host::release;
use holm_node_base::host::time_window::is_known_zone;
use holm_node_cells::exchange::HostOrder;

use crate::{Failure, Result, node_name};

fn has_opted_out(node: &Node) -> bool {
    node.software().is_some_and(|it| !it.is_enabled)
}

/// Names the hosts that an update leaves out.
pub fn left_out(state: &State) -> Vec<String> {
    let nodes = state.nodes.values().filter(|node| has_opted_out(node));
    nodes.map(|node| format!("node `{}` is left out, because it does not allow updates", node.name)).collect()
}

/// None if no host needs a reboot. An update of a cell in which no host allows it names them all, and is refused.
pub fn reboot_request(state: &State, order: &HostOrder) -> Option<RebootCluster> {
    let nodes = state.nodes.values().filter(|node| match order.reboot {
        Some(hosts) => {
            let has_guests_to_restart = || state.vms_on(node.id).any(|vm| needs_restart(state, vm));
            hosts == RebootHosts::All
                || node.is_reboot_pending()
                || order.allows_restart && has_guests_to_restart()
        }
        None => order.update.is_some() && (!has_opted_out(node) || state.nodes.values().all(has_opted_out)),
    });
    let (nodes, update) =
        (Vec::from_iter(nodes.map(|node| node.name.clone())), order.update.unwrap_or_default());
    (!nodes.is_empty()).then(|| RebootCluster {
        nodes: Some(nodes),
        resume: false,
        return_vms: Some(true),
        node_timeout_s: update.node_timeout_s,
        settle_s: update.settle_s,
        max_pause_ms: update.max_pause_ms,
        update: order.update.is_some(),
        retry_kernel: update.retry_kernel,
        allow_restart: order.allows_restart,
    })
}

pub fn check_zone(order: &HostOrder) -> Result<()> {
    match order.window.as_ref().filter(|window| !is_known_zone(&window.time_zone)) {
        Some(window) => {
            let detail = format!("the time zone `{}` of the window is unknown in the cell", window.time_zone);
            Err(Failure::new(Code::WrongState, detail)
                .hint("update the package tzdata, or choose another --time-zone"))
        }
        None => Ok(()),
    }
}

/// Saves the transfer to a cell that cannot install any release.
pub fn check_host(app: &App, state: &State, order: &HostOrder) -> Result<()> {
    let node = node_name(state, app.raft.node_id());
    release::upgradable()
        .map_err(|why| Failure::new(Code::WrongState, format!("on node `{node}`, {why}")))?;
    check_zone(order)
}
