//! The combinations of a migration's step and a fault, and the order in which a run tries them.

use std::fmt;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use serde::{Deserialize, Serialize};

/// A step of a migration, as the nodes' files and processes show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Step {
    /// The destination has no files yet.
    Beginning,
    CopyingDisks,
    /// The destination has a receiver. Only a live migration has this step.
    CopyingMemory,
    /// The source of a live migration is sealed, and its VMM is not stopped yet.
    LastRound,
    /// The source's VMM is stopped, or the disks of a cold migration are complete. `HandOver` is not applied yet.
    HandingOver,
    /// The destination has the claim, and the operation is still running.
    Arriving,
    /// The operation has finished, and the source still has its directory.
    CleaningUp,
}

impl Step {
    /// Every step, in order.
    pub const ALL: [Self; 7] = [
        Self::Beginning,
        Self::CopyingDisks,
        Self::CopyingMemory,
        Self::LastRound,
        Self::HandingOver,
        Self::Arriving,
        Self::CleaningUp,
    ];

    /// The step that precedes [`HandingOver`](Self::HandingOver).
    pub fn before_hand_over(is_live: bool) -> Self {
        if is_live { Self::LastRound } else { Self::CopyingDisks }
    }
}

/// The role of a node in a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Side {
    Source,
    Destination,
    /// A third node, which is the leader if possible.
    Bystander,
}

/// A fault, or a cancellation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Disturbance {
    /// A user cancels the migration, and the node learns of it late.
    Cancel,
    KillDaemon,
    KillShim,
    /// The source and the destination cannot reach each other.
    CutLink,
    /// The node cannot reach any other node, for less time than a lease lasts.
    Isolate,
    /// The node is isolated, and its daemon restarts with the replica that it has stored.
    RestartIsolated,
    PowerOff,
    /// The node is isolated until it can be fenced.
    Fence,
}

/// The migration and the fault of one round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Aim {
    pub is_live: bool,
    pub is_failover: bool,
    pub step: Step,
    pub disturbance: Disturbance,
    pub side: Side,
    /// Whether the leader is stopped or cut off from the source, so that `HandOver` has no outcome when the fault begins.
    pub holds_leader: bool,
}

impl Aim {
    fn new(is_live: bool, step: Step, disturbance: Disturbance, side: Side) -> Self {
        Self { is_live, is_failover: false, step, disturbance, side, holds_leader: false }
    }

    fn is_possible(&self) -> bool {
        let has_step = self.is_live || !matches!(self.step, Step::CopyingMemory | Step::LastRound);
        let has_victim = match (self.disturbance, self.side) {
            (Disturbance::KillShim, Side::Source) => self.is_live && self.step <= Step::HandingOver,
            (Disturbance::KillShim, Side::Destination) => self.is_live && self.step >= Step::CopyingMemory,
            (Disturbance::Cancel | Disturbance::CutLink, side) => side == Side::Source,
            (Disturbance::KillDaemon, _) => true,
            (_, side) => side != Side::Bystander,
        };
        let can_hold = self.step == Step::HandingOver && self.side != Side::Bystander;
        has_step && has_victim && (can_hold || !self.holds_leader)
    }
}

impl fmt::Display for Aim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { step, disturbance, side, .. } = self;
        let mode = if self.is_live { "live" } else { "cold" };
        let availability = if self.is_failover { "failover" } else { "pinned" };
        let held = if self.holds_leader { ", leader held" } else { "" };
        write!(f, "{mode}, {availability}, {disturbance:?} on {side:?} at {step:?}{held}")
    }
}

/// An endless list of aims. It begins with those that a short run must have, and then repeats all in a random order.
pub fn aims(mut rng: StdRng) -> impl Iterator<Item = Aim> {
    use Disturbance::{Cancel, KillDaemon, KillShim, RestartIsolated};
    let first = [
        Aim { holds_leader: true, ..Aim::new(true, Step::HandingOver, RestartIsolated, Side::Source) },
        Aim { is_failover: true, ..Aim::new(true, Step::CopyingMemory, KillShim, Side::Destination) },
        Aim::new(false, Step::CopyingDisks, KillDaemon, Side::Destination),
        Aim {
            is_failover: true,
            holds_leader: true,
            ..Aim::new(true, Step::HandingOver, Cancel, Side::Source)
        },
    ];
    let shuffled = std::iter::repeat_with(move || {
        let mut all = every();
        all.shuffle(&mut rng);
        all.iter_mut().for_each(|aim| aim.is_failover = rng.random_bool(0.5));
        all
    });
    first.into_iter().chain(shuffled.flatten())
}

fn every() -> Vec<Aim> {
    use Disturbance::{Cancel, CutLink, Fence, Isolate, KillDaemon, KillShim, PowerOff, RestartIsolated};
    let mut all = Vec::new();
    for disturbance in [Cancel, KillDaemon, KillShim, CutLink, Isolate, RestartIsolated, PowerOff, Fence] {
        for step in Step::ALL {
            for side in [Side::Source, Side::Destination, Side::Bystander] {
                for (is_live, holds_leader) in [(true, true), (true, false), (false, true), (false, false)] {
                    all.push(Aim { holds_leader, ..Aim::new(is_live, step, disturbance, side) });
                }
            }
        }
    }
    all.retain(Aim::is_possible);
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seed;

    #[test]
    fn long_run_aims_at_every_combination() {
        let rounds = 4 + every().len();
        let tried: Vec<_> = aims(seed::stream(1, "aims", 0)).take(rounds).collect();
        assert!(tried.iter().all(Aim::is_possible));
        let pinned: Vec<_> = tried.iter().map(|aim| Aim { is_failover: false, ..*aim }).collect();
        assert!(every().iter().all(|aim| pinned.contains(aim)));
        assert_eq!(rounds, 196);
    }
}
