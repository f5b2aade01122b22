//! The output for a drain: the VMs that are left on the node, and what happens to each.

use holm_api::wait::left_in_words;
use holm_api::{DrainProgress, SwitchOff};

use super::{Record, migrating_drain};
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
        migrating_drain::detail(self, &Default::default(), now) + &forecast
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

pub(super) fn state(drain: &DrainProgress) -> String {
    match () {
        () if drain.dry_run => "dry run: the node was not changed".into(),
        () if drain.done => "done".into(),
        () if !drain.node_up => format!("waiting for the node, which is down ({})", left_in_words(drain)),
        () => left_in_words(drain),
    }
}
