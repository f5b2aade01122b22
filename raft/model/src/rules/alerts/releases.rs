//! The problems of hosts and guests that lack a part of their release.

use super::verdict::{Readings, Verdict};
use super::vms::name;
use crate::records::alert::AlertKind;
use crate::records::node::Node;
use crate::records::upgrade::INCOMPLETE;
use crate::records::vm::Vm;
use crate::rules::hypervisor_versions::{OBSTACLE, can_lose_data, installed, needs_restart, of_guest};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::Timestamp;

pub fn faulty_guest(state: &State, _: Timestamp, vm: &Vm) -> Verdict {
    match of_guest(state, vm).filter(|(_, version)| can_lose_data(version)) {
        None => Verdict::Clear,
        Some((node, _)) if !node.up => Verdict::Undecided,
        Some((_, version)) if needs_restart(state, vm) => {
            Verdict::Problem(codes::problem_vm_needs_restart(&name(vm), &version))
        }
        Some((node, version)) => {
            Verdict::Problem(codes::problem_vm_needs_hypervisor(&name(vm), &version, &node.name))
        }
    }
}

pub fn outdated_hypervisor(_: &State, _: &Readings, _: AlertKind, node: &Node) -> Verdict {
    let Some(version) = installed(node).filter(|_| !node.witness) else { return Verdict::Clear };
    match capability(node, OBSTACLE) {
        Some(cause) => Verdict::Problem(codes::problem_hypervisor_kept(&node.name, &version, cause)),
        None => can_lose_data(version).then(|| codes::problem_hypervisor_faulty(&node.name, &version)).into(),
    }
}

pub fn incomplete(_: &State, _: &Readings, _: AlertKind, node: &Node) -> Verdict {
    capability(node, INCOMPLETE).map(|cause| codes::problem_release_incomplete(&node.name, cause)).into()
}

fn capability<'a>(node: &'a Node, name: &str) -> Option<&'a String> {
    node.report.as_ref()?.capabilities.get(name)
}
