//! Findings about a cluster that was recovered from quorum loss or restored from a backup. Pure.

use holm_api::Vm;
use holm_api::check::{Finding, Level};
use holm_api::text::count;

use crate::lists::listed;
use crate::observations::Observations;

const CHECK: &str = "recovery";

/// The steps that remain after a recovery. A cluster that has completed them has no such line.
pub fn all(observed: &Observations) -> Vec<Finding> {
    let Some(recovery) = observed.recovery() else { return Vec::new() };
    let vms = |which: &dyn Fn(&Vm) -> bool| {
        let names: Vec<_> = observed.vms.iter().filter(|vm| which(vm)).map(|vm| vm.name.as_str()).collect();
        (!names.is_empty()).then(|| (count(names.len(), "VM"), listed(&names)))
    };
    let mut findings = Vec::new();
    for unreported in &recovery.unreported_nodes {
        let message =
            format!("{} has not reported since the recovery. {}", unreported.node, unreported.advice);
        findings.push(Finding::new(CHECK, Level::Wrong, message));
    }
    let is_blocked = |vm: &Vm| recovery.blocked_vms.contains(&vm.id);
    if let Some((number, names)) = vms(&is_blocked) {
        let why = match recovery.unreported_nodes.is_empty() {
            true => "because a lost change started a copy on another node (see `holm node orphans`)",
            false => "until these nodes have reported or are removed",
        };
        findings.push(Finding::new(CHECK, Level::Wrong, format!("{number} cannot start {why}: {names}")));
    }
    if let Some((number, names)) =
        vms(&|vm| vm.node_up == Some(false) && !is_blocked(vm) && vm.replication.is_none())
    {
        let message = format!(
            "{number} cannot start on a node that is down: {names}. If the machine is permanently off, run `holm node remove \
             NODE --confirm-node-off`, and restore its VMs with `holm backup restore --all` or, from files, `holm vm restore`. \
             If a VM has no backup, `holm vm accept-loss NAME` then lets it start elsewhere with a new disk"
        );
        findings.push(Finding::new(CHECK, Level::Note, message));
    }
    findings
}
