//! Judges a node whose host has rebooted, or whose daemon has restarted with another release.

use holm_model::node::Node;
use holm_model::rolling_reboot::Baseline;
use holm_model::{Message, NodeId, codes};

use crate::controllers::controller::Facts;
use crate::controllers::node_health::UP_BELOW_MS;

/// Conditions that a healthy node can have after a restart. Its time service often sets the clock after a reboot.
const HARMLESS: &[&str] = &["ClockJump"];

/// Why a node has not returned as it was.
pub enum Trouble<'a> {
    Absent(Message),
    NewCondition(&'a str, Message),
    /// A node that chooses its hypervisor by itself simulates VMs if the new kernel lacks KVM.
    OtherHypervisor,
}

pub fn trouble<'a>(node: &'a Node, before: &Baseline, facts: &Facts) -> Option<Trouble<'a>> {
    let is_new = |name: &str| !before.conditions.contains(name) && !HARMLESS.contains(&name);
    let condition = node.conditions().find(|(name, _)| is_new(name));
    let has_changed = node.report.as_ref().is_some_and(|report| report.hypervisor.kind != before.hypervisor);
    absence(node, facts)
        .map(Trouble::Absent)
        .or(condition.map(|(name, condition)| Trouble::NewCondition(name, condition.message)))
        .or(has_changed.then_some(Trouble::OtherHypervisor))
}

/// Why the cluster cannot count on the node at this moment.
pub fn absence(node: &Node, facts: &Facts) -> Option<Message> {
    if !node.up {
        Some(codes::reboot_node_down(&node.name))
    } else if node.fence.is_some() {
        Some(codes::reboot_node_fenced(&node.name))
    } else {
        (!is_caught_up(node.id, facts)).then(|| codes::reboot_node_behind(&node.name))
    }
}

pub fn is_caught_up(node: NodeId, facts: &Facts) -> bool {
    facts.caught_up.contains(&node) && !is_silent(node, facts)
}

pub fn is_silent(node: NodeId, facts: &Facts) -> bool {
    facts.silent_ms.get(&node).is_some_and(|silent_ms| *silent_ms > UP_BELOW_MS)
}
