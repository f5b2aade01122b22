//! The output for a rolling reboot.

use std::time::Duration;

use holm_api::{RebootNode, RebootSummary, RollingReboot};

use super::{Record, field, optional};
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

impl Record for RollingReboot {
    const COLUMNS: &'static [&'static str] = &["ID", "STATE", "MESSAGE"];

    fn name(&self) -> String {
        self.id.to_string()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.name(), self.state.as_str().to_owned(), self.message.clone()]
    }

    fn detail(&self, now: Now) -> String {
        let seconds = |seconds: u32| text::span(Duration::from_secs(seconds.into()));
        let started = format!("{} ago by {}", now.age(&self.started_at), self.actor);
        let fields = table::fields(&[
            field("State", if self.dry_run { "dry run" } else { self.state.as_str() }),
            field("Details", &self.message),
            optional("Next step", self.next_step.as_ref()),
            optional("Started", Some(started).filter(|_| !self.dry_run)),
            optional("Ended", self.ended_at.as_ref().map(|at| format!("{} ago", now.age(at)))),
            field("Return VMs", if self.return_vms { "yes" } else { "no" }),
            field("Longest pause", text::short(Duration::from_millis(self.max_pause_ms))),
            field("Node timeout", seconds(self.node_timeout_s)),
            field("Settle", seconds(self.settle_s)),
        ]);
        let mut nodes = Table::new(&["NODE", "STEP", "VMS"]);
        for node in &self.nodes {
            nodes.row(vec![node.name.clone(), step(node).to_owned(), node.vms.to_string()]);
        }
        format!("{fields}\n{}", nodes.render())
    }
}

fn step(node: &RebootNode) -> &'static str {
    node.step.map_or(if node.done { "done" } else { "waiting" }, |step| step.as_str())
}

/// The line of `holm cluster status`.
pub fn summary(reboot: &RebootSummary) -> String {
    let turn =
        reboot.node.as_ref().zip(reboot.step).map(|(node, step)| format!(" at {node} ({})", step.as_str()));
    format!(
        "{}{}, {} of {} nodes done. See `holm cluster reboot --status`",
        reboot.state.as_str(),
        turn.unwrap_or_default(),
        reboot.nodes_done,
        reboot.nodes_total
    )
}
