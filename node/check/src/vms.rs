//! Names the VMs whose nodes do not respond.

use holm_api::Vm;
use holm_api::check::{Finding, Level};

use crate::lists::listed;
use crate::observations::Observations;

pub fn vms(observed: &Observations) -> Vec<Finding> {
    if observed.quorum.is_err() && observed.nodes.is_empty() {
        return vec![Finding::unknown(
            "vms",
            Level::Note,
            "unknown, because no responding node has the cluster state",
        )];
    }
    // Without a quorum no node is reported as down; that it does not answer has to do.
    let silent = |vm: &Vm| {
        let silent =
            |(node, answer): &(String, Result<_, _>)| vm.node.as_ref() == Some(node) && answer.is_err();
        observed.quorum.is_err() && observed.responses.iter().any(silent)
    };
    let unreachable = observed.vms.iter().filter(|vm| vm.node_up == Some(false) || silent(vm));
    let names: Vec<_> = unreachable.map(|vm| vm.name.as_str()).collect();
    let (level, message) = match names.len() {
        0 => (Level::Ok, "none in ERROR, UNREACHABLE or overdue".to_owned()),
        // The fault lies with the VMs' nodes, which are reported above.
        n => (Level::Note, format!("{n} UNREACHABLE, on nodes that do not respond: {}", listed(&names))),
    };
    vec![Finding::new("vms", level, message)]
}
