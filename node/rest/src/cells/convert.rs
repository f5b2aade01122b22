//! Cells as REST shows them.

use holm_api as api;
use holm_model::cell::{Amounts, Cell};
use holm_model::node::version_number;
use holm_model::version::Feature;
use holm_model::{State, Timestamp};
use holm_node_ops::timestamp;

pub fn cell(state: &State, cell: &Cell, now: Timestamp) -> api::Cell {
    let summary = cell.summary.clone().unwrap_or_default();
    let coming = state.cells.pending_in(Some(cell.id)).filter(|vm| vm.reported.0 == 0);
    let room = |amounts: Amounts| api::cell::FreeCapacity {
        vcpus: amounts.vcpus,
        memory_mib: amounts.memory_mib,
        disk_gib: amounts.disk_gib,
    };
    let zones = summary.zones.into_iter();
    let zones = zones
        .map(|(name, zone)| (name, api::ZoneCapacity { free: room(zone.free), largest: room(zone.largest) }));
    api::Cell {
        id: cell.id.0,
        name: cell.name.clone(),
        enabled: cell.enabled,
        draining: cell.draining,
        drain_waits_for: holm_sched::cells::drain_waits_for(state, cell, now),
        up: cell.up,
        up_changed_at: timestamp(cell.up_changed_at),
        interval_s: summary.interval_s,
        nodes: summary.nodes,
        nodes_up: summary.nodes_up,
        vms: state.cells.tally(cell.id).vms,
        vms_coming: coming.count() as u64,
        zones: zones.collect(),
        oldest_backup_at: summary.backups.and_then(|age| age.oldest_at).map(timestamp),
        vms_without_backup: summary.backups.map(|age| age.vms_without_backup),
        upgrade_advice: upgrade_advice(state, cell),
        problems: summary.problems,
        faulty_nodes: Vec::new(),
        hosts: summary.hosts,
        labels: state.fleet.labels.get(&cell.id).cloned().unwrap_or_default(),
        sites: holm_node_ops::rollouts::cell_sites(state, cell.id),
        joined_at: timestamp(cell.joined_at),
        revision: cell.revision.0,
    }
}

/// The oldest release that is tested together with this one.
const OLDEST_TESTED: &str = "0.6.0";

fn upgrade_advice(state: &State, cell: &Cell) -> Option<String> {
    // Until its own upgrade is finished, a top does not record the releases of its cells.
    let hosts = &cell.summary.as_ref().filter(|_| state.supports(Feature::ReleaseArchives))?.hosts;
    let is_old = |release: &String| version_number(release) < version_number(OLDEST_TESTED);
    hosts.as_ref().is_none_or(|it| it.releases.iter().any(is_old)).then(|| {
        format!(
            "Cell {} has a release before {OLDEST_TESTED}, which is no longer tested with this top. Its VMs keep running. Install the \
             current release on each of its hosts, and then run `holm cluster upgrade` there.",
            cell.name
        )
    })
}
