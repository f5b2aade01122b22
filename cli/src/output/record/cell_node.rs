//! The output for the machines of a cell.

use holm_api::cell_node::{CellNode, NodeContact, NodeLogs, RepairReport};

use super::Record;
use crate::output::text::Now;

impl Record for CellNode {
    const COLUMNS: &'static [&'static str] = &["NAME", "STATUS", "LINE"];

    name_from_field!();

    fn row(&self, _: Now) -> Vec<String> {
        let status = match self.contact {
            NodeContact::Link => "up",
            NodeContact::Line if self.faults.is_empty() => "responds, without a link",
            NodeContact::Line => "responds, with a fault",
            NodeContact::None => "no response",
        };
        vec![
            self.name.clone(),
            status.to_owned(),
            self.line.map_or_else(|| "-".to_owned(), |id| id.to_string()),
        ]
    }

    fn detail(&self, _: Now) -> String {
        explanation(self).unwrap_or_default()
    }

    fn footer(nodes: &[Self]) -> Vec<String> {
        nodes.iter().filter_map(explanation).collect()
    }
}

/// The faults, the affected VMs and the next step.
pub fn explanation(node: &CellNode) -> Option<String> {
    let mut lines = Vec::from_iter(node.faults.iter().map(|it| it.cause.clone()));
    lines.extend(
        (!node.affected_vms.is_empty()).then(|| format!("Affected VMs: {}", node.affected_vms.join(", "))),
    );
    lines.push(node.advice.clone()?);
    Some(format!("{}: {}.", node.name, lines.join(".\n  ")))
}

impl Record for NodeLogs {
    const COLUMNS: &'static [&'static str] = &["LOGS"];

    fn name(&self) -> String {
        Vec::from_iter(self.files.keys().cloned()).join("\n")
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name()]
    }

    fn detail(&self, _: Now) -> String {
        self.files.iter().map(|(name, text)| format!("== {name}\n{}\n", text.trim_end())).collect()
    }
}

impl Record for RepairReport {
    const COLUMNS: &'static [&'static str] = &["NODE"];

    fn name(&self) -> String {
        self.node.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name()]
    }

    fn detail(&self, _: Now) -> String {
        format!("{}\n", self.text)
    }
}
