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
            optional("Started", (!self.dry_run).then_some(started)),
            optional("Ended", self.ended_at.as_ref().map(|at| format!("{} ago", now.age(at)))),
            optional("Update", self.update.then_some("yes")),
            optional("Allow restart", self.allow_restart.then_some("yes")),
            field("Return VMs", if self.return_vms { "yes" } else { "no" }),
            field("Longest pause", text::short(Duration::from_millis(self.max_pause_ms))),
            field("Node timeout", seconds(self.node_timeout_s)),
            field("Settle", seconds(self.settle_s)),
        ]);
        let has_updates = self.nodes.iter().any(|node| node.update.is_some());
        let mut nodes = Table::new(if has_updates {
            &["NODE", "STEP", "VMS", "UPDATE"]
        } else {
            &["NODE", "STEP", "VMS"]
        });
        for node in &self.nodes {
            let update = has_updates.then(|| node.update.clone().unwrap_or_else(|| "-".to_owned()));
            nodes.row(
                [node.name.clone(), step(node).to_owned(), node.vms.to_string()]
                    .into_iter()
                    .chain(update)
                    .collect(),
            );
        }
        let mut text = format!("{fields}\n{}", nodes.render());
        if !self.downtimes.is_empty() && (self.update || self.allow_restart) {
            let mut guests = Table::new(&["VM", "TURN OF", "DOWNTIME"]);
            for it in &self.downtimes {
                guests.row(vec![it.vm.clone(), it.node.clone(), it.message.clone()]);
            }
            text += &format!("\n{}", guests.render());
        }
        if !self.warnings.is_empty() {
            text += &format!(
                "\n{}",
                table::fields(&Vec::from_iter(self.warnings.iter().map(|it| field("Warning", it))))
            );
        }
        text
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
