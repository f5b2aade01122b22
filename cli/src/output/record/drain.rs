//! The output for a drain: the VMs that are left on the node, and what happens to each.

use holm_api::wait::left_in_words;
use holm_api::{DrainAction, DrainPinned, DrainProgress, RemainingVm, SwitchOff};

use super::vm::hosts;
use super::{Record, field, migrating_drain};
use crate::output::table::{self, Table};
use crate::output::text::Now;

impl Record for DrainProgress {
    const COLUMNS: &'static [&'static str] = &["NODE", "STATE", "PINNED", "LEFT"];

    fn name(&self) -> String {
        self.node.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.node.clone(), state(self), self.pinned.as_str().into(), self.left.len().to_string()]
    }

    fn detail(&self, now: Now) -> String {
        let forecast = self.switch_off.as_ref().filter(|_| self.dry_run);
        let forecast = forecast.map(|advice| format!("\n{}\n", switch_off(advice))).unwrap_or_default();
        if let Some(options) = &self.migration {
            return migrating_drain::detail(self, options, &Default::default(), now) + &forecast;
        }
        let since = self.since.as_ref().map(|since| format!("{} ago", now.age(since))).unwrap_or_default();
        let pinned = match self.pinned {
            DrainPinned::Stop => "stopped until the node is uncordoned",
            DrainPinned::Keep => "kept running",
        };
        let mut text = table::fields(&[
            field("Drain of", &self.node),
            field("State", state(self)),
            field("Since", since),
            field("Pinned VMs", pinned),
            field("Guests get", format!("{} s to shut down", self.stop_timeout_s)),
        ]);
        if !self.left.is_empty() {
            let mut left = Table::new(&["VM", "AVAILABILITY", "NEXT"]);
            for vm in &self.left {
                left.row(vec![vm.name.clone(), vm.availability.as_str().into(), next(vm)]);
            }
            text += &format!("\n{}", left.render());
        }
        let refused =
            self.left.iter().filter(|left| left.next == DrainAction::Stuck || !left.refusals.is_empty());
        let reasons: Vec<_> = refused.map(|left| (left.name.clone(), hosts(&left.refusals))).collect();
        if !reasons.is_empty() {
            text += &format!("\n{}", table::fields(&reasons));
        }
        snapshot_losses(self).iter().fold(text, |text, loss| format!("{text}\n{loss}\n")) + &forecast
    }
}

/// The advice, with a line for each obstacle.
pub fn switch_off(advice: &SwitchOff) -> String {
    advice.obstacles.iter().fold(advice.summary.clone(), |text, obstacle| format!("{text}\n  {obstacle}"))
}

/// The warning for a node that must stay on. Earlier releases send no advice.
pub fn switch_off_warning(advice: Option<&SwitchOff>) -> Option<String> {
    advice.filter(|advice| !advice.safe).map(switch_off)
}

/// The same for an operator who prepares to switch a node off, and must not take silence for consent.
pub fn drain_warning(advice: Option<&SwitchOff>) -> Option<String> {
    let unknown = "this release of holmd cannot tell whether the node may go off. Run `holm check` first";
    if advice.is_some() { switch_off_warning(advice) } else { Some(unknown.to_owned()) }
}

/// A sentence for each VM that loses snapshots by its move.
pub fn snapshot_losses(drain: &DrainProgress) -> Vec<String> {
    let losing = drain.left.iter().filter(|left| !left.lost_snapshots.is_empty());
    losing
        .map(|left| {
            format!("VM {} loses its snapshots when it moves: {}", left.name, left.lost_snapshots.join(", "))
        })
        .collect()
}

pub(super) fn state(drain: &DrainProgress) -> String {
    match () {
        () if drain.dry_run => "dry run: the node was not changed".into(),
        () if drain.done => "done".into(),
        () if !drain.node_up => format!("waiting for the node, which is down ({})", left_in_words(drain)),
        () => left_in_words(drain),
    }
}

fn next(left: &RemainingVm) -> String {
    match left.next {
        DrainAction::Leaving => "moving".into(),
        DrainAction::Moves => match &left.to {
            Some(to) => format!("waiting to move to {to}"),
            None => "waiting to move".into(),
        },
        DrainAction::Stuck => "keeps running, because it does not fit on any other node".into(),
        DrainAction::Stopping => "shutting down".into(),
        DrainAction::Stops => "waiting to shut down".into(),
        DrainAction::Kept => "keeps running".into(),
    }
}
