//! Finds the settings with which a site cannot keep the [rules for a power failure](crate::rules::power).

use std::collections::BTreeSet;

use crate::records::node::Node;
use crate::rules::power::{CycleCommand, Status, ups_of};
use crate::state::State;
use crate::values::codes;
use crate::values::message::Message;
use crate::values::version::Feature;

/// Each risk with its remedy. A cluster without a UPS has none.
pub fn risks(state: &State) -> Vec<Message> {
    let nodes: Vec<(&Node, Status)> = state.nodes.values().map(|node| (node, Status::of(node))).collect();
    let all_ups: BTreeSet<&str> = nodes.iter().filter_map(|(_, it)| it.ups.as_deref()).collect();
    let mut risks = Vec::new();
    for ups in &all_ups {
        let powered = || nodes.iter().filter(|(node, _)| ups_of(state, node.id) == Some(*ups));
        // A login shows that another machine owns the UPS, and cycles it.
        let is_cycled = powered().any(|(_, it)| it.cycle_command.is_some() || it.has_login);
        if !is_cycled && powered().any(|(node, _)| node.may_power_off()) {
            risks.push(codes::power_no_cycle(ups));
        }
    }
    for (node, status) in &nodes {
        match status.cycle_command {
            Some(CycleCommand::OneString) => risks.push(codes::power_cycle_is_one_string(&node.name)),
            Some(CycleCommand::NoProgram) => risks.push(codes::power_cycle_has_no_program(&node.name)),
            Some(CycleCommand::Ready) if !node.may_power_off() => {
                risks.push(codes::power_cycle_cuts_host(&node.name))
            }
            Some(CycleCommand::Ready) | None => {}
        }
        if !all_ups.is_empty() && status.ups.is_none() && !node.witness && node.report.is_some() {
            risks.push(match ups_of(state, node.id) {
                Some(ups) => codes::power_ups_assumed(&node.name, &ups),
                None => codes::power_ups_unknown(&node.name),
            });
        }
    }
    if !all_ups.is_empty() && !state.supports(Feature::Shutdowns) {
        risks.push(codes::power_needs_upgrade());
    }
    risks
}
