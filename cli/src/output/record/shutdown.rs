//! The output for a shutdown of the cluster.

use holm_api::shutdown::Shutdown;

use super::{Record, field, optional};
use crate::output::table;
use crate::output::text::Now;

impl Record for Shutdown {
    const COLUMNS: &'static [&'static str] = &["ID", "MESSAGE"];

    fn name(&self) -> String {
        self.id.to_string()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name(), self.message.clone()]
    }

    fn detail(&self, now: Now) -> String {
        let list = |label: &str, items: &[String], separator: &str| {
            optional(label, (!items.is_empty()).then(|| items.join(separator)))
        };
        let groups: Vec<String> =
            (1..).zip(&self.to_stop).map(|(number, vms)| format!("{number}. {}", vms.join(", "))).collect();
        table::fields(&[
            field("Status", &self.message),
            optional(
                "Started",
                (!self.dry_run).then(|| format!("{} ago by {}", now.age(&self.started_at), self.actor)),
            ),
            list("To stop", &groups, "\n"),
            list("To start", &self.to_start, ", "),
            list("Powered off", &self.powers_off, ", "),
            list("Left on", &self.stays_on, ", "),
            optional(
                "Hint",
                (self.dry_run && !self.stays_on.is_empty()).then_some(
                    "Holm powers a host off only if its holmd.toml has `enabled = true` in `[shutdown]`",
                ),
            ),
            list("Problems", &self.problems, "\n"),
        ])
    }
}
