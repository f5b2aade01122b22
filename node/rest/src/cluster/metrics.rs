//! The text of `/metrics`. Names begin with `holm_`; state is this node's own copy, so that every node can
//! be scraped and compared. Labels are bounded: they name routes instead of paths, and only the VMs of this node, the
//! replicated VMs and those with a backup.

mod alerts;
mod backups;
mod problems;
mod replication;
mod text;
mod usage;

use std::collections::BTreeMap;
use std::fmt::Display;

use holm_api::VmStatus;
use holm_node_base::app::App;
use holm_node_ops::Project;
use holm_node_server::Traffic;

use self::text::Text;

/// Renders all metrics. A caller that is limited to cells gets only the numbers of their VMs and problems.
pub fn render(app: &App, traffic: &Traffic, project: &Project) -> String {
    let mut text = Text(String::with_capacity(8192));
    if project.has_cell_limit() {
        let published = app.raft.state();
        let state = &published.state;
        vms(&mut text, project.cells(state).flat_map(|cell| state.cells.vms_in(cell.id)).map(|vm| vm.status));
        problems::render(&mut text, app, project);
        return text.0;
    }
    text.family("holm_build_info", "gauge", "The daemon's version.");
    text.sample("holm_build_info", &[("version", &holm_release::launch::own_version())], 1);
    text.gauge("holm_uptime_seconds", "Time since the daemon started.", app.started_at.elapsed().as_secs());
    if let Some(bytes) = resident_bytes() {
        text.gauge("process_resident_memory_bytes", "Resident memory of the daemon.", bytes);
    }
    raft(&mut text, app);
    state(&mut text, app);
    usage::render(&mut text, app);
    replication::render(&mut text, &app.raft.state().state);
    backups::render(&mut text, &app.raft.state().state);
    alerts::render(&mut text, &app.raft.state().state);
    problems::render(&mut text, app, project);
    requests(&mut text, traffic);
    text.0
}

fn raft(text: &mut Text, app: &App) {
    let status = app.raft.status().borrow().clone();
    let leader = status.leader.map_or(0, |leader| leader.0);
    text.gauge("holm_raft_term", "Raft's term.", status.term);
    text.gauge("holm_raft_leader", "Node id of the leader, 0 while there is none.", leader);
    text.gauge("holm_raft_leading", "1 on the node that runs the controllers.", u8::from(status.leading));
    text.gauge("holm_raft_voters", "Voting members.", status.voters.len());
    text.gauge("holm_raft_learners", "Members that do not vote.", status.learners.len());
    text.gauge("holm_raft_last_log_index", "Last entry in the log.", status.last_log_index);
    text.gauge("holm_raft_applied_index", "Last entry applied.", status.applied_index);
    text.gauge("holm_raft_snapshot_index", "Last entry in the snapshot.", status.snapshot_index);
    text.gauge("holm_raft_purged_index", "Last entry removed from the log.", status.purged_index);
    text.family(
        "holm_raft_silent_seconds",
        "gauge",
        "Time since a member last responded. Only the leader reports it.",
    );
    for (node, silent_ms) in &status.silent_ms {
        text.sample("holm_raft_silent_seconds", &[("node_id", node)], *silent_ms as f64 / 1000.0);
    }
}

fn state(text: &mut Text, app: &App) {
    let published = app.raft.state();
    let state = &published.state;
    text.gauge("holm_revision", "Commands applied.", state.revision);
    text.gauge("holm_flavors", "Flavors.", state.flavors.len());
    text.gauge("holm_images", "Images.", state.images.len());
    text.gauge("holm_idempotency_keys", "Responses stored for repeated requests.", state.window.len());
    text.gauge("holm_vms_waiting", "VMs that are waiting for a node.", state.waiting.len());
    vms(text, state.vms.values().map(|vm| vm.status));
    text.family("holm_node_up", "gauge", "1 if the leader receives heartbeats from the node.");
    for node in state.nodes.values() {
        text.sample("holm_node_up", &[("node", &node.name)], u8::from(node.up));
    }
    text.family("holm_node_enabled", "gauge", "0 for a node that is cordoned.");
    for node in state.nodes.values() {
        text.sample("holm_node_enabled", &[("node", &node.name)], u8::from(node.enabled));
    }
    text.family("holm_node_conditions", "gauge", "Number of problems that the node reports.");
    for node in state.nodes.values() {
        let conditions = node.report.as_ref().map_or(0, |report| report.conditions.len());
        text.sample("holm_node_conditions", &[("node", &node.name)], conditions);
    }
    let inventories: Vec<_> = state
        .nodes
        .values()
        .flat_map(|node| node.inventory.iter().map(move |inventory| (node, inventory)))
        .collect();
    text.family("holm_node_capacity", "gauge", "(total - reserved) x allocation ratio.");
    for (node, (class, inventory)) in &inventories {
        text.sample("holm_node_capacity", &[("node", &node.name), ("class", class)], inventory.capacity());
    }
    text.family("holm_node_used", "gauge", "Sum of the claims on a node.");
    for (node, (class, _)) in &inventories {
        text.sample("holm_node_used", &[("node", &node.name), ("class", class)], node.allocated.get(class));
    }
}

fn vms(text: &mut Text, statuses: impl Iterator<Item = VmStatus>) {
    text.family("holm_vms", "gauge", "VMs by status.");
    let mut by_status = BTreeMap::<&str, u64>::new();
    for status in statuses {
        *by_status.entry(status.as_str()).or_default() += 1;
    }
    for status in VmStatus::ALL {
        let count = by_status.get(status.as_str()).copied().unwrap_or_default();
        text.sample("holm_vms", &[("status", &status)], count);
    }
}

fn requests(text: &mut Text, traffic: &Traffic) {
    let served = traffic.served();
    text.family("holm_http_request_seconds", "summary", "Time until the response headers were ready.");
    for ((method, route, status), served) in &served {
        let labels: [(&str, &dyn Display); 3] = [("method", method), ("route", route), ("status", status)];
        text.sample("holm_http_request_seconds_sum", &labels, served.total.as_secs_f64());
        text.sample("holm_http_request_seconds_count", &labels, served.count);
    }
}

/// Memory of this process; none if the kernel does not say.
fn resident_bytes() -> Option<u64> {
    let statm = procfs::process::Process::myself().ok()?.statm().ok()?;
    Some(statm.resident * procfs::page_size())
}
