//! The output for questions that change nothing: where VMs would go, and whether the cluster could lose a node.

use holm_api::{Move, NPlusOne, NPlusOneVerdict, StayReason, WhatIf};

use super::vm::{hosts, what_helps};
use super::{Record, field, indented};
use crate::output::table::{self, Table};
use crate::output::text::Now;

impl Record for WhatIf {
    const COLUMNS: &'static [&'static str] = &["LOSE", "DRAIN", "FIT", "STRANDED"];

    fn name(&self) -> String {
        "what-if".into()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.lose.join(","), self.drain.join(","), self.fits.to_string(), self.stranded.to_string()]
    }

    fn detail(&self, _now: Now) -> String {
        let mut text = table::fields(&[
            field("Lose", self.lose.join(", ")),
            field("Drain", self.drain.join(", ")),
            field("Summary", &self.summary),
            field("Revision", self.revision),
        ]);
        if !self.vms.is_empty() {
            let mut moves = Table::new(&["VM", "FROM", "TO", "HOW"]);
            for moved in &self.vms {
                let to =
                    moved.to.as_deref().unwrap_or(if moved.stays.is_some() { "stays" } else { "nowhere" });
                moves.row(vec![moved.vm.clone(), moved.from.clone(), to.into(), how(self, moved).into()]);
            }
            text += &format!("\n{}", moves.render());
        }
        if !self.waiting.is_empty() {
            let mut waiting = Table::new(&["WAITS ALREADY", "WOULD GO TO"]);
            for one in &self.waiting {
                waiting.row(vec![one.vm.clone(), one.node.clone().unwrap_or_else(|| "nowhere".into())]);
            }
            text += &format!("\n{}", waiting.render());
        }
        if !self.lost_copies.is_empty() {
            let mut copies = Table::new(&["LOSES A COPY", "ON", "REMAINING"]);
            for lost in &self.lost_copies {
                let remaining = if lost.is_last { "no current copy" } else { "one current copy" };
                copies.row(vec![lost.vm.clone(), lost.node.clone(), remaining.into()]);
            }
            text += &format!("\n{}", copies.render());
        }
        for moved in self.vms.iter().filter(|moved| moved.to.is_none() && moved.stays.is_none()) {
            let refused = moved.refused.iter().map(|(by, hosts)| format!("{hosts} × {by}"));
            let refused = refused.collect::<Vec<_>>().join(", ");
            let counts = if refused.is_empty() { refused } else { format!(" ({refused})") };
            text +=
                &format!("\n{} would fit nowhere{counts}:\n{}", moved.vm, indented(&hosts(&moved.refusals)));
        }
        if !self.advice.is_empty() {
            text += &format!("\nWhat helps:\n{}", indented(&what_helps(&self.advice)));
        }
        text
    }
}

/// How a VM leaves its node, or why it stays.
fn how(asked: &WhatIf, moved: &Move) -> &'static str {
    match moved.stays {
        Some(StayReason::Off) => "powered off",
        Some(StayReason::StopsOrKept) => "stopped or kept, depending on the drain's --pinned option",
        Some(StayReason::Stops) => "stopped by the drain",
        Some(StayReason::Kept) => "kept running by the drain",
        Some(StayReason::Leaving) => "already moving",
        None if !moved.by_itself => "only if an administrator moves it",
        None if asked.drain.contains(&moved.from) && moved.to.is_none() => {
            "keeps running until another node has capacity"
        }
        None if asked.drain.contains(&moved.from) => "moved by the drain",
        None if asked.lost_copies.iter().any(|lost| lost.vm_id == moved.vm_id && lost.is_last) => {
            "waits for a current copy of its disks"
        }
        None => "fails over",
    }
}

impl Record for NPlusOneVerdict {
    const COLUMNS: &'static [&'static str] = &["HOLDS", "FAILOVER VMS", "SUMMARY"];

    fn name(&self) -> String {
        "n-plus-one".into()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.holds.to_string(), self.vms.to_string(), self.summary.clone()]
    }

    fn detail(&self, _now: Now) -> String {
        let policy = match self.policy {
            NPlusOne::Off => "off",
            NPlusOne::Warn => "warn",
            NPlusOne::Refuse => "refuse",
        };
        let fields = table::fields(&[
            field("N+1", if self.holds { "holds" } else { "does not hold" }),
            field("Summary", &self.summary),
            field("Policy", policy),
            field("Failover VMs", self.vms),
            field("Waiting for a host", self.waiting.join(", ")),
            field("Revision", self.revision),
        ]);
        let mut losses = Table::new(&["WITHOUT", "FIT NOWHERE", "MISSING"]);
        for loss in &self.losses {
            let missing: Vec<_> = loss.missing.iter().map(|(class, n)| format!("{n} {class}")).collect();
            let stuck = format!("{} of {}: {}", loss.stuck.len(), loss.vms, loss.stuck.join(", "));
            losses.row(vec![loss.node.clone(), stuck, missing.join(", ")]);
        }
        if self.losses.is_empty() { fields } else { format!("{fields}\n{}", losses.render()) }
    }
}
