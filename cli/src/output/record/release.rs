//! The output for an upgrade from a release archive.

use std::time::Duration;

use holm_api::release::ReleaseUpgrade;

use super::{Record, field, optional};
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

impl Record for ReleaseUpgrade {
    const COLUMNS: &'static [&'static str] = &["RELEASE", "STATE", "MESSAGE"];

    fn name(&self) -> String {
        self.release.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name(), self.state.as_str().to_owned(), self.message.clone()]
    }

    fn detail(&self, now: Now) -> String {
        let seconds = |seconds: u32| text::span(Duration::from_secs(seconds.into()));
        let fields = table::fields(&[
            field("Release", &self.release),
            field("State", self.state.as_str()),
            field("Details", &self.message),
            optional("Next step", self.next_step.as_ref()),
            optional("Rollout", self.rollout),
            field("Started", format!("{} ago by {}", now.age(&self.started_at), self.actor)),
            optional("Ended", self.ended_at.as_ref().map(|at| format!("{} ago", now.age(at)))),
            field("Node timeout", seconds(self.node_timeout_s)),
            field("Settle", seconds(self.settle_s)),
            field("Soak", seconds(self.soak_s)),
        ]);
        let mut nodes = Table::new(&["NODE", "RELEASE", "STAGE", "REASON"]);
        for node in &self.nodes {
            let stage = format!("{}{}", node.stage.as_str(), if node.up { "" } else { ", down" });
            nodes.row(vec![
                node.name.clone(),
                node.release.clone().unwrap_or_default(),
                stage,
                node.reason.clone().unwrap_or_default(),
            ]);
        }
        format!("{fields}\n{}", nodes.render())
    }
}
