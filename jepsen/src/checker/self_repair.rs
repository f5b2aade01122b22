//! A VM with two copies needs no operator. While one fault lasts, its guest continues or fails over as the manual promises,
//! and after every round it is protected again.
//!
//! The run proves nothing unless it has a failover, and at least half of the aimed faults of each kind hit their target.

use std::collections::BTreeMap;

use super::{CheckResult, Verdict};
use crate::nemesis::copies::{Aim, Round};

const NAME: &str = "self-repair";

/// Checks the rounds of a run.
pub fn check(rounds: &[Round]) -> Verdict {
    let failure = |(number, round): (usize, &Round)| {
        Some(format!("round {number} ({:?}): {}", round.aim, round.failure.as_ref()?))
    };
    let mut hits = BTreeMap::<&str, (usize, usize)>::new();
    for round in rounds {
        let target = match round.aim {
            Aim::DuringMigration(_) => "a migration",
            Aim::DuringResync { .. } => "a resynchronisation",
            Aim::HiddenStaleCopy(_) => "a stale copy",
            _ => continue,
        };
        let (hit, aimed) = hits.entry(target).or_default();
        (*hit, *aimed) = (*hit + usize::from(!round.has_missed), *aimed + 1);
    }
    let failovers = rounds.iter().filter(|round| round.failover_ms.is_some()).count();
    let faults: u64 = rounds.iter().map(|round| round.aim.faults()).sum();
    let mut figures =
        vec![format!("{faults} faults in {} rounds, {failovers} timed failovers", rounds.len())];
    figures.extend(hits.iter().map(|(target, (hit, aimed))| format!("{hit} of {aimed} hit {target}")));
    let verdict =
        Verdict::of(NAME, rounds.iter().enumerate().filter_map(failure).collect(), figures.join("; "));
    let missed = hits.iter().find(|(_, (hit, aimed))| hit * 2 < *aimed);
    let doubt = missed.map(|(target, _)| format!("too few faults hit {target}"));
    match doubt.or_else(|| (failovers == 0).then(|| "the VM never failed over".to_owned())) {
        Some(doubt) if verdict.is_valid() => Verdict { finding: CheckResult::Unknown(doubt), ..verdict },
        _ => verdict,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::copies::{Disturbance, Role};

    fn failover() -> Round {
        let aim = Aim::Long(Disturbance::PowerCut(Role::Primary));
        Round { aim, has_missed: false, failover_ms: Some(15_000), recovery_ms: Some(4_000), failure: None }
    }

    #[test]
    fn round_without_recovery_is_a_violation() {
        assert!(check(&[failover()]).is_valid());
        let stuck = Round { failure: Some("it waits".to_owned()), ..failover() };
        let expected = vec!["round 1 (Long(PowerCut(Primary))): it waits".to_owned()];
        assert_eq!(check(&[failover(), stuck]).finding, CheckResult::Invalid(expected));
    }

    #[test]
    fn run_without_failover_or_hits_proves_nothing() {
        let missed =
            Round { aim: Aim::DuringMigration(Disturbance::CutLink), has_missed: true, ..failover() };
        for round in [missed, Round { failover_ms: None, ..failover() }] {
            assert!(matches!(check(&[round]).finding, CheckResult::Unknown(_)));
        }
    }
}
