//! The rounds of the `copies` test. They contain no combination that FENCING.md lists as unprotected.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use serde::{Deserialize, Serialize};

use self::Disturbance::{
    CutLink, DiskFails, DiskFull, DiskHangs, Isolate, KillDaemon, KillShim, PowerCut, PowerCutOfBoth,
};
use self::Role::{Primary, Secondary};

/// A host with a copy, by its role when the fault begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    Primary,
    Secondary,
}

/// One fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Disturbance {
    PowerCut(Role),
    PowerCutOfBoth,
    /// The two hosts lose each other, but both reach the witness.
    CutLink,
    Isolate(Role),
    DiskFull(Role),
    DiskFails(Role),
    DiskHangs(Role),
    KillDaemon(Role),
    KillShim,
}

/// The faults of one round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Aim {
    /// The fault lasts until the cluster has reacted to it, or longer than a lease.
    Long(Disturbance),
    /// The fault ends before a lease does.
    Brief(Disturbance),
    /// A long fault follows a live migration.
    AfterMigration(Disturbance),
    DuringMigration(Disturbance),
    /// The fault `cause` makes a copy outdated, and the fault `then` hits its resynchronisation.
    DuringResync {
        cause: Disturbance,
        then: Disturbance,
    },
    /// Both daemons are killed, this disk fails, the guest writes to the other one, and both hosts lose power. Neither the
    /// record nor the stale copy shows which copy is stale. The hosts return without DRBD's link.
    HiddenStaleCopy(Role),
    /// The secondary stays off until a third host has a new copy.
    Replacement,
}

/// What the manual promises while a single fault lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    /// The guest runs on the other host.
    Moves,
    /// The guest continues with one copy.
    ContinuesAlone,
    /// The guest runs, if necessary after a restart.
    Runs,
    /// The guest may wait until the fault ends.
    MayWait,
}

impl Disturbance {
    pub fn promise(self) -> Promise {
        match self {
            PowerCutOfBoth | DiskHangs(Primary) => Promise::MayWait,
            KillShim | KillDaemon(Secondary) => Promise::Runs,
            PowerCut(Primary) | Isolate(Primary) | KillDaemon(Primary) => Promise::Moves,
            DiskFull(Primary) | DiskFails(Primary) => Promise::Moves,
            CutLink | PowerCut(Secondary) | Isolate(Secondary) => Promise::ContinuesAlone,
            DiskFull(Secondary) | DiskFails(Secondary) | DiskHangs(Secondary) => Promise::ContinuesAlone,
        }
    }

    fn all() -> impl Iterator<Item = Self> {
        let of_one_host = [PowerCut, Isolate, DiskFull, DiskFails, DiskHangs, KillDaemon];
        let of_one_host = of_one_host.into_iter().flat_map(|fault| [fault(Primary), fault(Secondary)]);
        of_one_host.chain([PowerCutOfBoth, CutLink, KillShim])
    }
}

impl Aim {
    /// The number of faults in the round.
    pub fn faults(self) -> u64 {
        match self {
            Self::HiddenStaleCopy(_) => 3,
            Self::DuringResync { .. } => 2,
            _ => 1,
        }
    }
}

/// Every run begins with these rounds, so that a short one finds the planted bugs.
const OPENING: [Aim; 4] = [
    Aim::AfterMigration(PowerCut(Primary)),
    Aim::Long(Isolate(Primary)),
    Aim::Long(DiskFails(Secondary)),
    Aim::HiddenStaleCopy(Primary),
];

/// Rounds with at least `faults` faults in total. After the opening, each kind of round occurs once before any is repeated.
pub fn aims(mut rng: StdRng, faults: u64, has_spare_host: bool) -> Vec<Aim> {
    let decks = std::iter::repeat_with(|| deck(&mut rng, has_spare_host)).flatten();
    let mut planned = 0;
    let is_needed = |aim: &Aim| {
        planned += aim.faults();
        planned - aim.faults() < faults
    };
    OPENING.into_iter().chain(decks).take_while(is_needed).collect()
}

fn deck(rng: &mut StdRng, has_spare_host: bool) -> Vec<Aim> {
    let mut deck = vec![Aim::HiddenStaleCopy(Primary), Aim::HiddenStaleCopy(Secondary)];
    for fault in Disturbance::all() {
        deck.push(if rng.random_bool(0.25) { Aim::AfterMigration(fault) } else { Aim::Long(fault) });
        deck.push(Aim::Brief(fault));
        // During a resynchronisation, the primary's disk is the only current copy.
        if !matches!(fault, DiskFull(Primary) | DiskFails(Primary)) {
            let causes = [PowerCut(Primary), PowerCut(Secondary), CutLink];
            deck.extend(causes.choose(rng).map(|cause| Aim::DuringResync { cause: *cause, then: fault }));
        }
    }
    // Both ends of a migration must not restart together.
    let single = [
        PowerCut(Primary),
        PowerCut(Secondary),
        CutLink,
        KillDaemon(Primary),
        KillDaemon(Secondary),
        KillShim,
    ];
    deck.extend(single.map(Aim::DuringMigration));
    deck.extend(has_spare_host.then_some(Aim::Replacement));
    deck.shuffle(rng);
    deck
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seed;

    #[test]
    fn short_run_has_exactly_the_opening_rounds() {
        assert_eq!(aims(seed::stream(1, "aims", 0), 3, false), OPENING[..3]);
    }

    #[test]
    fn hundred_faults_contain_every_kind_but_no_replacement_without_a_host() {
        let aims = aims(seed::stream(1, "aims", 0), 100, false);
        assert!(Disturbance::all().all(|fault| aims.contains(&Aim::Brief(fault))));
        assert!(!aims.contains(&Aim::Replacement));
    }
}
