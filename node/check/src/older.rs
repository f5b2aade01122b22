//! The VMs that are off although the check of a daemon without a list of problems passes.

use holm_api::check::{Finding, Level};
use holm_api::vm::Power;
use holm_api::{HypervisorKind, Vm, VmStatus};

use crate::observations::Observations;

pub fn overlooked(observed: &Observations) -> impl Iterator<Item = Finding> {
    observed.vms.iter().filter(|_| observed.problems.is_none()).filter_map(|vm| {
        let (name, cause) = (&vm.name, why_off(observed, vm)?);
        Some(Finding::new("vms", Level::Wrong, format!("VM {name} {cause}. Run `holm vm show {name}`")))
    })
}

fn why_off(observed: &Observations, vm: &Vm) -> Option<&'static str> {
    if vm.status == VmStatus::Error || vm.fits_nowhere() {
        return Some("has failed, or fits on no node");
    }
    let node = observed.nodes.iter().find(|node| vm.node_id == Some(node.id))?;
    if vm.power == Power::On && !node.up && node.maintenance.is_some() {
        return Some("should run, but its node is off for maintenance");
    }
    let mut all = observed.nodes.iter().filter_map(|node| node.hypervisor.as_ref());
    let own = node.hypervisor.as_ref()?;
    let is_fallback = own.kind == HypervisorKind::Simulated
        && own.reason != "selected in the configuration"
        && all.any(|it| it.kind != HypervisorKind::Simulated && it.reason.is_empty());
    is_fallback.then_some("is only simulated, because its node has lost its hypervisor")
}
