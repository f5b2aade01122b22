//! The checks of progress. Each continues a run with a fair schedule and requires that the VM runs.

use super::action::Action;
use super::record::CopyState;
use super::rule::Rules;
use super::world::{Violation, World, node};

/// The number of times that every ordinary event is tried before a run counts as stuck.
const ROUNDS: usize = 80;

/// The way in which a run ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The faults end. The VM must run with two verified copies.
    Heal,
    /// This host is lost as soon as both copies are verified and mirrored. The VM must run without it.
    LoseHost(usize),
    /// This host permanently loses its daemon and shim, while DRBD keeps running. The VM must run without them.
    LoseDaemon(usize),
    /// This host's disk fails permanently, and all hosts restart later. The VM must run on the other copy.
    LoseDisk(usize),
    /// The VM is stopped, all hosts lose power, and this one does not return. The VM must start.
    LoseHostAfterStop(usize),
    /// The owner must give up its peer. The VM must run on the only current copy.
    Isolate,
}

impl Ending {
    /// Every ending.
    pub fn all() -> Vec<Self> {
        let losses = [Self::LoseHost, Self::LoseDaemon, Self::LoseDisk, Self::LoseHostAfterStop];
        [Self::Heal, Self::Isolate]
            .into_iter()
            .chain(losses.into_iter().flat_map(|loss| (0..3).map(loss)))
            .collect()
    }
}

/// A run that keeps the list of its events.
pub struct Run {
    pub world: World,
    pub rules: Rules,
    pub actions: Vec<Action>,
}

impl Run {
    pub fn new(world: World, rules: Rules) -> Self {
        Self { world, rules, actions: Vec::new() }
    }

    /// Performs `action` if it is possible, and returns whether it was.
    pub fn attempt(&mut self, action: Action) -> Result<bool, Violation> {
        let Some(next) = self.world.after(action, self.rules) else { return Ok(false) };
        self.world = next;
        self.actions.push(action);
        next.violation().map_or(Ok(true), Err)
    }

    pub fn end(&mut self, ending: Ending) -> Result<(), Violation> {
        if !matches!(ending, Ending::LoseHost(_) | Ending::LoseDaemon(_)) || !protected(&self.world) {
            self.attempt(Action::SetRun(true))?;
            self.settle(None, protected, Violation::NoRepair)?;
        }
        let absent = match ending {
            Ending::Heal => return Ok(()),
            Ending::Isolate => {
                self.attempt(Action::Isolate)?;
                return self.settle(Some(Action::EndIsolation), isolated, Violation::NoFailover);
            }
            Ending::LoseDaemon(n) => {
                self.attempt(Action::KillDaemon(n))?;
                Action::StartDaemon(n)
            }
            Ending::LoseHost(n) => {
                self.attempt(Action::PowerCut(n))?;
                Action::Boot(n)
            }
            Ending::LoseDisk(n) if self.world.record.pair(node(n)).is_none() => return Ok(()),
            Ending::LoseDisk(n) => {
                self.attempt(Action::FailDisk(n))?;
                self.settle(Some(Action::RepairDisk(n)), running, Violation::NoFailover)?;
                self.attempt(Action::PowerCutEverywhere)?;
                Action::RepairDisk(n)
            }
            Ending::LoseHostAfterStop(n) => {
                self.attempt(Action::SetRun(false))?;
                self.settle(None, |world| world.record.clean, Violation::NoRepair)?;
                self.attempt(Action::PowerCutEverywhere)?;
                self.attempt(Action::SetRun(true))?;
                Action::Boot(n)
            }
        };
        self.settle(Some(absent), running, Violation::NoFailover)
    }

    /// Tries all ordinary events except `absent` in turn, until the state no longer changes and `goal` holds.
    fn settle(
        &mut self,
        absent: Option<Action>,
        goal: fn(&World) -> bool,
        failure: Violation,
    ) -> Result<(), Violation> {
        let mut schedule = Action::ordinary();
        schedule.retain(|action| Some(*action) != absent);
        for _ in 0..ROUNDS {
            let before = self.world;
            for action in &schedule {
                self.attempt(*action)?;
            }
            if self.world != before {
                continue;
            }
            if goal(&self.world) {
                return Ok(());
            }
            for n in 0..3 {
                self.attempt(Action::TimeOut(n))?;
            }
            if self.world == before {
                break;
            }
        }
        Err(failure)
    }
}

fn running(world: &World) -> bool {
    (0..3).any(|n| world.serves(n))
}

/// Whether the VM runs without a connection, and the other copy is dropped.
fn isolated(world: &World) -> bool {
    let is_alone = |n: usize| {
        let peer = world.record.pair(node(n)).map(|(_, peer)| peer.state);
        peer == Some(CopyState::Dropped) && world.drbd.peer(n).is_none()
    };
    (0..3).any(|n| world.serves(n) && is_alone(n))
}

/// Whether the VM runs, and both the record and DRBD show two equal copies.
fn protected(world: &World) -> bool {
    let attached =
        world.record.members.iter().all(|m| m.attachment == world.observe(m.node.0 as usize).attachment);
    let mirrored = (0..3).any(|n| world.serves(n) && world.drbd.status(n).mirrored());
    world.record.run && world.record.both_verified() && attached && mirrored
}
