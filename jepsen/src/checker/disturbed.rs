//! The run has tested migrations: at least a quarter of them moved their VM, at least one of them live, and at least half
//! of the faults hit a running migration. Otherwise it proves nothing.

use std::collections::BTreeMap;

use super::Verdict;
use super::migrations::{Migrated, Round};
use crate::nemesis::migration::Step;

const NAME: &str = "disturbed";

/// Checks the rounds of a run.
pub fn check(rounds: &[Round]) -> Verdict {
    let all: Vec<&Migrated> = rounds.iter().flat_map(|round| &round.migrations).collect();
    let moved = all.iter().filter(|migration| migration.has_moved()).count();
    let live = all.iter().filter(|migration| migration.is_live && migration.result == "succeeded").count();
    let hit = rounds.iter().filter(|round| round.hit.is_some()).count();
    let results = tally(all.iter().map(|migration| migration.result.clone()));
    let figures =
        format!("{hit} of {} faults hit a migration; {results}; {live} succeeded live", rounds.len());
    let reason = if live == 0 || moved * 4 < all.len() {
        let failure = all.iter().find(|migration| !migration.has_moved());
        format!("too few migrations succeeded: {}", failure.map_or("", |migration| &migration.message))
    } else if hit * 2 < rounds.len() {
        "too few faults hit a running migration".to_owned()
    } else {
        return Verdict::of(NAME, Vec::new(), figures);
    };
    Verdict { figures, ..Verdict::unknown(NAME, reason) }
}

/// One line for each step, with the faults that hit it.
pub fn by_step(rounds: &[Round]) -> Vec<String> {
    let line = |step| {
        let hits = rounds.iter().filter(|round| round.hit == Some(step));
        let faults = tally(hits.map(|round| format!("{:?}", round.aim.disturbance)));
        format!("faults at {step:?}: {}", if faults.is_empty() { "none" } else { &faults })
    };
    Step::ALL.map(line).to_vec()
}

fn tally(items: impl Iterator<Item = String>) -> String {
    let mut counts = BTreeMap::new();
    items.for_each(|item| *counts.entry(item).or_insert(0) += 1);
    counts.iter().map(|(item, count)| format!("{count} × {item}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::migrations::tests::round;
    use crate::nemesis::migration::Disturbance::KillDaemon;

    #[test]
    fn run_needs_successes_and_hits() {
        let good = round(KillDaemon, |_| {});
        assert!(check(std::slice::from_ref(&good)).is_valid());
        assert!(!check(&[]).is_valid());
        assert!(!check(&[Round { hit: None, ..good }]).is_valid());
        assert!(!check(&[round(KillDaemon, |it| it.result = "migration_failed".into())]).is_valid());
        assert!(!check(&[round(KillDaemon, |it| it.is_live = false)]).is_valid());
    }

    #[test]
    fn report_names_the_steps_that_were_hit() {
        let lines = by_step(&[round(KillDaemon, |_| {})]);
        assert_eq!(lines[3..5], ["faults at LastRound: none", "faults at HandingOver: 1 × KillDaemon"]);
    }
}
