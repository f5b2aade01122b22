//! The output for the cluster: its leader, and how its members keep up.

use std::time::Duration;

use holm_api::cluster::Role;
use holm_api::sentences::{freeze_state, upgrade_state};
use holm_api::{Cluster, Member};

use super::{Record, field, optional};
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

/// A silent member counts as down after this long; the leader marks it DOWN well before.
const SILENT_MS: u64 = 15_000;

impl Record for Cluster {
    const COLUMNS: &'static [&'static str] = &["NAME", "LEADER", "MEMBERS", "REVISION", "AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.name.clone(),
            self.leader.as_ref().map(|leader| leader.name.clone()).unwrap_or_default(),
            self.members.len().to_string(),
            self.revision.to_string(),
            now.age(&self.created_at),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let leader = match &self.leader {
            Some(leader) => format!("{} (term {})", leader.name, self.term),
            None => format!("none (term {})", self.term),
        };
        let log = format!("applied {} of {}", self.applied_index, self.last_log_index);
        let fields = table::fields(&[
            field("Cluster", &self.name),
            field("Id", self.id),
            field("Leader", leader),
            field("Revision", self.revision),
            field("Log", format!("{log}, snapshot at {} (on {})", self.snapshot_index, self.node.name)),
            field("Version", version(self)),
            optional("Release", self.hosts.as_ref().map(|hosts| hosts.releases.join(", "))),
            optional("Upgrade", self.release_upgrade.as_ref()),
            optional("Needs reboot", self.hosts.as_ref().map(|hosts| hosts.pending_reboots.join(", "))),
            optional("Freeze", self.freeze.as_ref().map(|of| freeze_state(of, now))),
            optional("Reboot", self.reboot.as_ref().map(super::reboot::summary)),
            optional("Shutdown", self.shutdown.as_ref()),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
        ]);
        let mut members = Table::new(&["NODE", "ROLE", "STATUS", "HEARD", "LOG", "API"]);
        for member in &self.members {
            members.row(vec![
                member.name.clone(),
                role(self, member).to_string(),
                status(self, member),
                member.silent_ms.map(heard).unwrap_or_default(),
                lag(self, member),
                member.api_addr.clone(),
            ]);
        }
        format!("{fields}\n{}", members.render())
    }
}

fn version(cluster: &Cluster) -> String {
    match &cluster.upgrade {
        None => cluster.version.to_string(),
        Some(next) => format!("{}\n{}", cluster.version, upgrade_state(next)),
    }
}

/// Status of a member. The leader decides on UP and DOWN, and only a quorum can record that: without a leader the last
/// known status is shown, except that a member which is silent for long is never UP.
fn status(cluster: &Cluster, member: &Member) -> String {
    let silent = member.silent_ms.is_some_and(|ms| ms > SILENT_MS);
    let known = if member.up { "UP" } else { "DOWN" };
    match () {
        () if member.up && silent => "SILENT".into(),
        () if cluster.leader.is_none() && member.id != cluster.node.id => format!("{known}?"),
        () => known.into(),
    }
}

/// Role of a member. Without a leader, the member that led last is a voter like the others.
fn role(cluster: &Cluster, member: &Member) -> Role {
    if member.role == Role::Leader && cluster.leader.is_none() { Role::Voter } else { member.role }
}

fn heard(silent_ms: u64) -> String {
    format!("{} ago", text::short(Duration::from_millis(silent_ms)))
}

/// How far a member's log is behind, as far as the answering node knows.
fn lag(cluster: &Cluster, member: &Member) -> String {
    // A member that has not answered this leader yet has index 0, whatever its log holds.
    let matched = member.matched_index.filter(|matched| *matched > 0 && cluster.leader.is_some());
    match matched.map(|matched| cluster.last_log_index.saturating_sub(matched)) {
        Some(0) if member.silent_ms.is_some_and(|ms| ms > SILENT_MS) => String::new(),
        Some(0) => "current".into(),
        Some(entries) => format!("{entries} behind"),
        None => String::new(),
    }
}
