//! Lists the updates of the hosts of this cluster and of its cells. It reads only stored reports, and contacts no cell.

use std::collections::BTreeMap;

use holm_api::updates::{HostSystem, NodeUpdates, UpdateStatus};
use holm_model::host_software::{HostSoftware, OLD_DAYS, is_old};
use holm_model::version::Feature;
use holm_model::{State, Timestamp};

use crate::{Project, Result, require_feature, timestamp};

/// A cell's report to its top.
pub fn for_top(state: &State) -> Option<BTreeMap<String, Option<HostSoftware>>> {
    state.supports(Feature::HostUpdates).then(|| reports(state))
}

fn reports(state: &State) -> BTreeMap<String, Option<HostSoftware>> {
    let nodes = state.nodes.values().map(|node| {
        let mut host = node.software().cloned();
        if let Some(host) = host.as_mut().filter(|_| !node.up) {
            host.unknown = Some("the node is down, so this report may be outdated".into());
        }
        (node.name.clone(), host)
    });
    nodes.collect()
}

pub fn list(state: &State, project: &Project, now: Timestamp) -> Result<Vec<NodeUpdates>> {
    require_feature(state, Feature::HostUpdates, "the list of updates")?;
    let own = reports(state).into_iter().filter(|_| project.covers(state, None));
    let mut all = Vec::from_iter(own.map(|(node, host)| entry(None, node, host, now)));
    for cell in project.cells(state) {
        let name = Some(cell.name.clone());
        let Some(nodes) = cell.summary.as_ref().and_then(|it| it.software.clone()) else {
            let note = format!(
                "the cell has not reported its hosts, which needs its link and cluster version {}. Upgrade its nodes, \
                 and run `holm cluster upgrade`",
                Feature::HostUpdates.version()
            );
            all.push(NodeUpdates {
                cell: name,
                node: None,
                status: UpdateStatus::Unknown,
                host: None,
                notes: vec![note],
            });
            continue;
        };
        for (node, mut host) in nodes {
            if let Some(host) = host.as_mut().filter(|_| !cell.up) {
                host.unknown = Some("the cell is away, so this report may be outdated".into());
            }
            all.push(entry(name.clone(), node, host, now));
        }
    }
    all.sort_by(|a, b| (&a.cell, &a.node).cmp(&(&b.cell, &b.node)));
    Ok(all)
}

fn entry(cell: Option<String>, node: String, host: Option<HostSoftware>, now: Timestamp) -> NodeUpdates {
    let Some(host) = host else {
        let notes = vec!["the node has not examined its host yet".to_owned()];
        return NodeUpdates { cell, node: Some(node), status: UpdateStatus::Unknown, host: None, notes };
    };
    let doubt = match host.pending {
        _ if host.is_simulated => {
            Some("a node for development does not examine the packages of its host".to_owned())
        }
        Some(pending) if host.unknown.is_none() && is_old(pending.as_of, now) => Some(format!(
            "the package lists are more than {OLD_DAYS} days old. Run `apt-get update` on the host, or set `refresh = true` under \
             `[updates]` in its holmd.toml"
        )),
        _ => host.unknown,
    };
    let status = match host.pending {
        _ if host.failure.is_some() => UpdateStatus::Failed,
        Some(pending) if pending.security > 0 => UpdateStatus::SecurityUpdates,
        Some(pending) if pending.all > 0 => UpdateStatus::Updates,
        _ if host.needs_reboot => UpdateStatus::NeedsReboot,
        Some(_) if doubt.is_none() => UpdateStatus::UpToDate,
        _ => UpdateStatus::Unknown,
    };
    let doubt = doubt.filter(|it| host.failure.as_ref() != Some(it));
    let untried = host.installed_kernel.as_ref().filter(|it| {
        host.default_kernel.as_ref().is_some_and(|own| own != *it) && !host.failed_kernels.contains(it)
    });
    let untried =
        untried.map(|it| format!("kernel {it} becomes the default only after its trial in the next update"));
    let notes = [host.failure.clone(), doubt, host.obstacle, untried]
        .into_iter()
        .flatten()
        .chain(host.risks)
        .collect();
    let host = HostSystem {
        system: host.system,
        running_kernel: host.running_kernel,
        installed_kernel: host.installed_kernel,
        default_kernel: host.default_kernel,
        enabled: host.is_enabled,
        needs_reboot: host.needs_reboot,
        updates: host.pending.map(|it| it.all),
        security_updates: host.pending.map(|it| it.security),
        security_since: host.pending.and_then(|it| it.security_since).map(timestamp),
        checked_at: host.pending.map(|it| timestamp(it.as_of)),
        failure: host.failure,
    };
    NodeUpdates { cell, node: Some(node), status, host: Some(host), notes }
}
