//! The version of Cloud Hypervisor on which each guest runs, and the versions that can lose data.
//!
//! A guest keeps the program that has started it. Nodes report the guests that differ from their installed version among their
//! capabilities, so the cluster protects them before its version is raised.

use crate::records::node::{HypervisorKind, Node, version_number};
use crate::records::vm::{Vm, VmStatus};
use crate::rules::hypervisors;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::VmId;
use crate::values::message::Message;

/// The beginning of the name of a guest's capability.
pub const OF_GUEST: &str = "hypervisor_of_";
/// The capability of a node that does not use the hypervisor of its release. Its value is the cause and the next step.
pub const OBSTACLE: &str = "hypervisor_obstacle";
/// The version of a guest whose hypervisor has not named one. It counts as older than every release.
pub const UNKNOWN: &str = "of an unknown version";

/// Earlier releases miss pages that devices have changed while they send a guest.
const SENDS_CORRECTLY_FROM: i64 = 54;
/// Earlier releases confirm a write that a full disk has stored only in part.
const WRITES_CORRECTLY_FROM: i64 = 55;

/// The first number of a version. 0 for a text without a version.
pub fn release_of(version: &str) -> i64 {
    version_number(version) / 1_000_000
}

pub fn can_lose_data(version: &str) -> bool {
    release_of(version) < WRITES_CORRECTLY_FROM
}

/// Why no guest may migrate live from this version.
pub fn sender_fault(version: &str) -> Option<Message> {
    (release_of(version) < SENDS_CORRECTLY_FROM).then(|| codes::obstacle_faulty_sender(&version))
}

/// The name and the value of the capability for one run of a guest.
pub fn capability(vm: VmId, run: u64, version: &str) -> (String, String) {
    (format!("{OF_GUEST}{vm}"), format!("{run} {version}"))
}

/// The version with which `node` starts guests. None if it starts no real ones.
pub fn installed(node: &Node) -> Option<&str> {
    let facts = &node.report.as_ref()?.hypervisor;
    (facts.kind == HypervisorKind::CloudHypervisor && !facts.version.is_empty()).then_some(&facts.version)
}

/// The version on which `vm` runs on `node`, or will run at its next start.
pub fn on_node<'a>(vm: &Vm, node: &'a Node) -> Option<&'a str> {
    let capabilities = &node.report.as_ref()?.capabilities;
    let reported = capabilities.get(&format!("{OF_GUEST}{}", vm.id)).and_then(|value| value.split_once(' '));
    let own = reported.filter(|(run, _)| run.parse() == Ok(vm.power.run));
    own.map(|(_, version)| version).or_else(|| installed(node))
}

/// The node and the version of a running guest.
pub fn of_guest<'a>(state: &'a State, vm: &Vm) -> Option<(&'a Node, &'a str)> {
    let claim = vm.claim.as_ref().filter(|_| vm.is_on() && vm.status != VmStatus::Error)?;
    let node = state.nodes.get(&claim.node)?;
    Some((node, on_node(vm, node)?))
}

/// Why the hypervisor of a running guest prevents its live migration.
pub fn live_obstacle(state: &State, vm: &Vm) -> Option<Message> {
    sender_fault(of_guest(state, vm)?.1)
}

/// Whether the guest's hypervisor can lose data, and the one that it would get at a restart cannot.
pub fn needs_restart(state: &State, vm: &Vm) -> bool {
    of_guest(state, vm).is_some_and(|(node, version)| {
        let is_fit =
            hypervisors::fault(node).is_none() && installed(node).is_some_and(|it| !can_lose_data(it));
        can_lose_data(version) && is_fit
    })
}
