//! The advice before and after work on a host, as REST shows it.

use holm_api::{DisplacedVm, SwitchOff};
use holm_model::State;
use holm_model::node::Node;
use holm_model::replication::{ProtectionState, protection};
use holm_model::switch_off::{self, Advice};
use holm_model::workflows::displaced;
use holm_node_ops::vm_name;
use holm_wording::Worded;

pub fn shown(advice: &Advice) -> SwitchOff {
    SwitchOff {
        safe: advice.obstacles.is_empty(),
        summary: advice.summary.worded(),
        obstacles: advice.obstacles.iter().map(Worded::worded).collect(),
    }
}

/// The advice for a node with a drain or in maintenance. An outdated state can show failed voters as up.
pub fn advice(state: &State, node: &Node, is_current: bool) -> Option<SwitchOff> {
    (node.drain.is_some() || node.maintenance.is_some()).then(|| match is_current {
        true => shown(&switch_off::advice(state, node)),
        false => shown(&switch_off::unknown(node)),
    })
}

pub fn displaced_vms(state: &State, node: &Node) -> Vec<DisplacedVm> {
    displaced(state, node)
        .map(|vm| DisplacedVm {
            id: vm.id.0,
            name: vm_name(state, vm.id),
            awaits_copy: protection(state, vm).is_some_and(|it| it.state == ProtectionState::Resynchronising),
        })
        .collect()
}
