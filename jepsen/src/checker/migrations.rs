//! A migration ends as its result says, and leaves no trace: every VM runs on exactly one node, and there is no
//! reservation, receiver, stopped VMM, seal or second copy of a disk.
//!
//! The guest of a pinned VM must also survive a live migration, unless the fault itself has killed a VMM. A failover VM is
//! exempt from the checks of its node and its guest, because a lost lease may move or restart it at any time.

use serde::{Deserialize, Serialize};

use super::Verdict;
use crate::nemesis::migration::{Aim, Disturbance, Step};

const NAME: &str = "migrations";

/// One fault, with the migrations that ran during it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Round {
    pub aim: Aim,
    /// The step of the first migration at which the fault began. None if it was over by then.
    pub hit: Option<Step>,
    pub migrations: Vec<Migrated>,
    /// The differences from a settled cluster that did not disappear.
    pub remains: Vec<String>,
}

/// A finished migration.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Migrated {
    pub vm: String,
    pub is_failover: bool,
    pub is_live: bool,
    pub from: String,
    pub to: String,
    /// The code and the text of the operation's result.
    pub result: String,
    pub message: String,
    /// The VM's node after the round.
    pub ended_on: String,
    /// Whether the guest booted during the round.
    pub has_booted: bool,
}

impl Migrated {
    /// Whether the result says that the VM has moved.
    pub fn has_moved(&self) -> bool {
        matches!(self.result.as_str(), "succeeded" | "guest_restarted")
    }
}

/// Checks the rounds of a run.
pub fn check(rounds: &[Round]) -> Verdict {
    let mut violations = Vec::new();
    for (number, round) in rounds.iter().enumerate() {
        let mut found = round.remains.clone();
        for migration in round.migrations.iter().filter(|migration| !migration.is_failover) {
            let Migrated { vm, from, to, result, ended_on, .. } = migration;
            if ended_on != if migration.has_moved() { to } else { from } {
                found.push(format!(
                    "{vm} is on {ended_on}, but its migration from {from} to {to} ended as {result}"
                ));
            }
            let kills_vmms = matches!(round.aim.disturbance, Disturbance::KillShim | Disturbance::PowerOff);
            if migration.is_live && migration.has_booted && !kills_vmms {
                found.push(format!("{vm} booted again during a live migration: {}", migration.message));
            }
        }
        violations.extend(found.into_iter().map(|text| format!("round {number} ({}): {text}", round.aim)));
    }
    let count: usize = rounds.iter().map(|round| round.migrations.len()).sum();
    Verdict::of(NAME, violations, format!("{count} migrations in {} rounds", rounds.len()))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::nemesis::migration::Side;

    /// A round with a successful live migration from n1 to n2, after `change`.
    pub fn round(disturbance: Disturbance, change: impl FnOnce(&mut Migrated)) -> Round {
        let (from, to, ended_on, result) = ("n1".into(), "n2".into(), "n2".into(), "succeeded".into());
        let mut migration = Migrated { is_live: true, from, to, ended_on, result, ..Migrated::default() };
        change(&mut migration);
        let (step, side) = (Step::HandingOver, Side::Source);
        let aim = Aim { is_live: true, is_failover: false, step, disturbance, side, holds_leader: false };
        Round { aim, hit: Some(step), migrations: vec![migration], remains: Vec::new() }
    }

    #[test]
    fn result_must_match_the_node() {
        assert!(check(&[round(Disturbance::Cancel, |_| {})]).is_valid());
        assert!(!check(&[round(Disturbance::Cancel, |it| it.result = "cancelled".into())]).is_valid());
        assert!(!check(&[round(Disturbance::Cancel, |it| it.ended_on = "n1".into())]).is_valid());
    }

    #[test]
    fn only_a_killed_vmm_explains_a_boot() {
        assert!(check(&[round(Disturbance::KillShim, |it| it.has_booted = true)]).is_valid());
        assert!(!check(&[round(Disturbance::KillDaemon, |it| it.has_booted = true)]).is_valid());
    }

    #[test]
    fn remains_are_violations() {
        let remains = vec!["n2 has a reservation for web".to_owned()];
        assert!(!check(&[Round { remains, ..round(Disturbance::Cancel, |_| {}) }]).is_valid());
    }
}
