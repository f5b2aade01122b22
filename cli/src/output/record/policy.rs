//! The output for the policy of leases, fencing and migrations, and for announced network work, with explanations.

use std::time::Duration;

use holm_api::sentences::freeze_state;
use holm_api::{BoundedValue, ClusterPolicy, Freeze, ReplicationPolicy};

use super::replication::transport_in_words;
use super::{Record, field, optional};
use crate::in_cell::verbatim;
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

impl Record for ClusterPolicy {
    const COLUMNS: &'static [&'static str] =
        &["LEASE TTL", "MARGIN", "AUTOSTART WAIT", "FENCED AFTER", "REVISION"];

    fn name(&self) -> String {
        "policy".into()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![
            span(self.lease_ttl_ms.value),
            span(self.margin_ms.value),
            span(self.autostart_wait_ms.value),
            span(self.fence_after_ms),
            self.revision.to_string(),
        ]
    }

    fn detail(&self, _now: Now) -> String {
        let mut numbers = Table::new(&["SETTING", "VALUE", "MAY BE", "MEANS"]);
        let mut row = |name: &str, of: &BoundedValue, means: &str| {
            let may_be = format!("{} to {}", span(of.least), span(of.most));
            numbers.row(vec![name.into(), span(of.value), may_be, means.into()]);
        };
        row("lease-ttl", &self.lease_ttl_ms, "a node without contact stops its failover VMs after this long");
        row(
            "margin",
            &self.margin_ms,
            "the cluster waits this much longer before it starts them on other nodes",
        );
        let autostart =
            "after booting, a node waits this long for the cluster before it starts its pinned VMs";
        row("autostart-wait", &self.autostart_wait_ms, autostart);
        if let Some(BoundedValue { value, least, most }) = self.migrations_per_node {
            let means = "a node takes part in at most this many migrations at the same time";
            numbers.row(vec![
                "migrations-per-node".into(),
                value.to_string(),
                format!("{least} to {most}"),
                means.into(),
            ]);
            let means = "a migration without --bandwidth sends at most this fast";
            numbers.row(vec![
                "migration-bandwidth".into(),
                bandwidth(self),
                "a rate or unlimited".into(),
                means.into(),
            ]);
        }
        if let Some(BoundedValue { value, most, .. }) = self.trash_ms {
            let span = |ms| holm_api::text::span(std::time::Duration::from_millis(ms));
            let shown = if value == 0 { "off".to_owned() } else { span(value) };
            let means = "deleted and replaced disks stay in the trash for at most this long";
            numbers.row(vec!["trash".into(), shown, format!("off, or up to {}", span(most)), means.into()]);
        }
        if let Some(is_fixed) = self.fixed_addresses {
            let means = "if true, a node starts only with its configured address";
            numbers.row(vec![
                "fixed-addresses".into(),
                is_fixed.to_string(),
                "true or false".into(),
                means.into(),
            ]);
        }
        for row in self.replication.iter().flat_map(replication_rows) {
            numbers.row(row.into());
        }
        let fencing = match self.failover_possible {
            true => {
                format!(
                    "after {} without contact, at most {} per lease-ttl",
                    span(self.fence_after_ms),
                    nodes(self)
                )
            }
            false => "not possible, because fencing needs at least three nodes".into(),
        };
        let fields = table::fields(&[
            field("Fencing", fencing),
            optional("Replication", self.replication.as_ref().map(|of| transport_in_words(&of.transport))),
            field("Revision", self.revision),
        ]);
        format!("{}\n{fields}", numbers.render())
    }
}

/// The policy in one line: `lease-ttl 15s, margin 5s, autostart-wait 2m`.
pub fn in_words(policy: &ClusterPolicy) -> String {
    let (ttl, margin) = (span(policy.lease_ttl_ms.value), span(policy.margin_ms.value));
    format!("lease-ttl {ttl}, margin {margin}, autostart-wait {}", span(policy.autostart_wait_ms.value))
}

/// The limits of migrations in one line: `migrations-per-node 1, migration-bandwidth unlimited`.
pub fn migration_limits(policy: &ClusterPolicy) -> String {
    let per_node = policy.migrations_per_node.map_or(0, |per_node| per_node.value);
    format!("migrations-per-node {per_node}, migration-bandwidth {}", bandwidth(policy))
}

/// The settings for replicated disks in one line.
pub fn replication_settings(policy: &ReplicationPolicy) -> String {
    replication_rows(policy).map(|[name, value, ..]| format!("{name} {value}")).join(", ")
}

fn replication_rows(policy: &ReplicationPolicy) -> [[String; 4]; 4] {
    let period = |name: &str, of: BoundedValue, means: &str| {
        let value = if of.value == 0 { "never".to_owned() } else { span(of.value) };
        [name.into(), value, format!("{} to {}, or never", span(of.least), span(of.most)), means.into()]
    };
    let rate = policy.resync_bandwidth_bytes_per_s;
    [
        period(
            "replace-copy-after",
            policy.replace_copy_after_ms,
            "a copy that is unavailable for this long is replaced on another node",
        ),
        period(
            "verify-copies-every",
            policy.verify_copies_every_ms,
            "the copies of a VM are compared this often",
        ),
        [
            "resync-bandwidth".into(),
            text::rate(rate.value),
            format!("{} to {}", text::rate(rate.least), text::rate(rate.most)),
            "each resynchronisation or verification runs at most this fast".into(),
        ],
        [
            "trusted-link".into(),
            policy.trusted_link.clone().unwrap_or_else(|| "none".to_owned()),
            "a subnet or none".into(),
            "replication uses this subnet, without encryption".into(),
        ],
    ]
}

fn bandwidth(policy: &ClusterPolicy) -> String {
    policy.migration_bandwidth_bytes_per_s.map_or_else(|| "unlimited".to_owned(), text::rate)
}

fn nodes(policy: &ClusterPolicy) -> String {
    text::count(usize::try_from(policy.fences_at_once).unwrap_or(usize::MAX), "node")
}

/// An exact duration if that is short: `8.4s`, `15s`, `10m`.
fn span(ms: u64) -> String {
    match ms % 1000 {
        0 => text::span(Duration::from_millis(ms)),
        _ => format!("{}s", ms as f64 / 1000.0),
    }
}

impl Record for Freeze {
    const COLUMNS: &'static [&'static str] = &["STATE", "UNTIL", "REASON"];

    fn name(&self) -> String {
        "freeze".into()
    }

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            freeze_state(self, now),
            self.until.to_string(),
            self.reason.as_deref().map(verbatim).unwrap_or_default(),
        ]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Freeze", freeze_state(self, now)),
            optional("Reason", self.reason.as_deref().map(verbatim)),
            field("Since", format!("{} ago ({})", now.age(&self.since), self.since)),
            field("Until", &self.until),
            field("Revision", self.revision),
        ])
    }
}
