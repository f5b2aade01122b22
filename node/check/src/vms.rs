//! The findings about the states of VMs.

use holm_api::check::{Finding, Level};
use holm_api::vm::Power;
use holm_api::{Vm, VmStatus};
use holm_model::alert::AlertKind;

use crate::lists::{each_or_ok, listed};
use crate::observations::Observations;

pub fn vms(observed: &Observations) -> Vec<Finding> {
    if observed.quorum.is_err() && observed.nodes.is_empty() {
        return vec![Finding::unknown(
            "vms",
            Level::Note,
            "unknown, because no responding node has the cluster state",
        )];
    }
    let named = |which: &dyn Fn(&Vm) -> bool| {
        let names: Vec<_> = observed.vms.iter().filter(|vm| which(vm)).map(|vm| vm.name.as_str()).collect();
        (!names.is_empty()).then(|| (names.len(), listed(&names)))
    };
    let mut findings = Vec::new();
    if let Some((of, names)) = named(&|vm| vm.status == VmStatus::Error) {
        let message = format!("{of} in ERROR: {names}. Run `holm vm explain NAME` to see why");
        findings.push(Finding::new("vms", Level::Wrong, message).summing_up(AlertKind::VmFailed));
    }
    if let Some((of, names)) = named(&Vm::fits_nowhere) {
        let message =
            format!("{of} waiting, because no node fits: {names}. Run `holm vm explain NAME` to see why");
        findings.push(Finding::new("vms", Level::Wrong, message).summing_up(AlertKind::VmStuck));
    }
    // Without a quorum no node is reported as down; that it does not answer has to do.
    let silent = |vm: &Vm| {
        let silent =
            |(node, answer): &(String, Result<_, _>)| vm.node.as_ref() == Some(node) && answer.is_err();
        observed.quorum.is_err() && observed.responses.iter().any(silent)
    };
    if let Some((of, names)) = named(&|vm| vm.node_up == Some(false) || silent(vm)) {
        // The fault lies with the VMs' nodes, which are reported above.
        let message = format!("{of} UNREACHABLE, on nodes that do not respond: {names}");
        findings.push(Finding::new("vms", Level::Note, message));
    }
    // Such a node is only a note, and an older daemon has no list of problems.
    let is_in_maintenance =
        |vm: &Vm| observed.nodes.iter().any(|node| vm.node_id == Some(node.id) && node.maintenance.is_some());
    if let Some((of, names)) =
        named(&|vm| vm.power == Power::On && vm.node_up == Some(false) && is_in_maintenance(vm))
    {
        let message =
            format!("{of} should run on nodes that are off for maintenance: {names}. Switch the nodes on");
        findings.push(Finding::new("vms", Level::Wrong, message).summing_up(AlertKind::VmStuck));
    }
    if let Some((of, names)) = named(&|vm| vm.recovery.overdue) {
        let message =
            format!("{of} overdue: {names}. Run `holm vm show NAME` to see the step that is taking too long");
        findings.push(Finding::new("vms", Level::Wrong, message));
    }
    each_or_ok("vms", findings, "none in ERROR, UNREACHABLE or overdue".into())
}
