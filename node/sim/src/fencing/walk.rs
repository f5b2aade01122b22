//! Random walks with many faults, and the shrinking of their findings. Each walk draws which faults it has and how
//! likely each kind of step is (a swarm): rare combinations are then common in some walks.

use std::collections::VecDeque;

use super::action::Action;
use super::interleaving;
use super::replicated::Availability;
use super::routine;
use super::rule::Rules;
use super::world::{Violation, World};
use crate::rng::Rng;

/// Number of entries after which a walk ends; replicas are prefixes of the log, so it need not be long.
const LOG: usize = 24;
/// Number of steps after which a walk ends.
const LENGTH: usize = 250;

/// A violation that a walk found, with the steps that lead to it from an empty cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    pub availability: Availability,
    pub actions: Vec<Action>,
    pub violation: Violation,
    /// Number of steps of all walks up to it.
    pub steps: u64,
}

/// Makes `steps` steps in all, in walks that follow from `seed`; returns the first violation, if there is one.
pub fn walk(rules: Rules, seed: u64, steps: u64) -> Option<Counterexample> {
    let (every, known) = (Action::every(), interleaving::every());
    let mut rng = Rng::new(seed);
    let mut taken = 0;
    while taken < steps {
        let (availability, opening) = routine::opening(&every, &known, &mut rng);
        let one = one_walk(rules, availability, opening, &every, &mut rng);
        taken += one.0.len() as u64;
        if let (actions, Some(violation)) = one {
            return Some(Counterexample { availability, actions, violation, steps: taken });
        }
    }
    None
}

fn one_walk(
    rules: Rules,
    availability: Availability,
    opening: Vec<Action>,
    every: &[Action],
    rng: &mut Rng,
) -> (Vec<Action>, Option<Violation>) {
    let bag = WeightedSteps::draw(every, rng);
    let mut walk =
        Walk { rules, world: World::new(availability), actions: Vec::new(), misses: 0, missed: None };
    for action in opening {
        if let Some(violation) = walk.try_step(action) {
            return (walk.actions, Some(violation));
        }
    }
    walk.misses = 0;
    // Several routines run at once and take turns at random.
    let mut under_way: [VecDeque<Action>; 3] = Default::default();
    let width = 1 + rng.below(3);
    let mut turn = 0;
    while walk.goes_on() {
        if rng.percent(30) {
            turn = rng.below(width) as usize;
        }
        let Some(action) = under_way[turn].pop_front() else {
            under_way[turn].extend(bag.pick(&walk.world, rng));
            continue;
        };
        if let Some(violation) = walk.try_step(action) {
            return (walk.actions, Some(violation));
        }
    }
    (walk.actions, None)
}

struct Walk {
    rules: Rules,
    world: World,
    actions: Vec<Action>,
    misses: u32,
    /// The step that was last found impossible in the current state. Routines repeat steps, and a copy is expensive.
    missed: Option<Action>,
}

impl Walk {
    fn goes_on(&self) -> bool {
        self.actions.len() < LENGTH && self.world.committed() < LOG && self.misses < 2_000
    }

    /// Takes a step on a copy if it is possible, because an impossible step leaves a state half changed.
    fn try_step(&mut self, action: Action) -> Option<Violation> {
        let copy = (self.missed != Some(action)).then(|| self.world.clone());
        let Some(next) = copy.and_then(|mut next| next.step(action, self.rules).is_ok().then_some(next))
        else {
            self.misses += 1;
            self.missed = Some(action);
            return None;
        };
        (self.world, self.missed) = (next, None);
        self.actions.push(action);
        self.world.violation()
    }
}

/// Steps and routines of a walk, each as often as it is likely.
struct WeightedSteps {
    steps: Vec<Action>,
    routines: Vec<u64>,
    /// Share of routines, as opposed to single steps, in percent.
    routinely: u64,
}

impl WeightedSteps {
    fn draw(every: &[Action], rng: &mut Rng) -> Self {
        let mut steps = vec![Action::Tick];
        for action in every {
            let weight = match (action.is_fault(), action) {
                (_, Action::Tick | Action::Apply(_)) => 1 + rng.below(12),
                (true, Action::Elect(_)) => [0, 0, 0, 1][rng.below(4) as usize],
                (true, _) => [0, 0, 0, 1, 2][rng.below(5) as usize],
                (false, _) => [0, 1, 1, 2][rng.below(4) as usize],
            };
            steps.extend((0..weight).map(|_| *action));
        }
        let mut routines = vec![0, 1, 3, 5, routine::KINDS - 1];
        for kind in 1..routine::KINDS {
            let weight = rng.below(5);
            routines.extend((0..weight).map(|_| kind));
        }
        Self { steps, routines, routinely: 30 + rng.below(65) }
    }

    fn pick(&self, world: &World, rng: &mut Rng) -> Vec<Action> {
        if rng.percent(self.routinely) {
            let kind = self.routines[rng.below(self.routines.len() as u64) as usize];
            return routine::draw(kind, world, rng);
        }
        vec![self.steps[rng.below(self.steps.len() as u64) as usize]]
    }
}

/// The violation to which `actions` lead, with impossible steps left out; and the steps up to there.
pub fn replay(
    rules: Rules,
    availability: Availability,
    actions: &[Action],
) -> (Vec<Action>, Option<Violation>) {
    let mut world = World::new(availability);
    let mut taken = Vec::new();
    for action in actions {
        let mut next = world.clone();
        if next.step(*action, rules).is_ok() {
            world = next;
            taken.push(*action);
            if let Some(violation) = world.violation() {
                return (taken, Some(violation));
            }
        }
    }
    (taken, None)
}

/// Removes every step that the finding does not need.
#[must_use]
pub fn shrink(rules: Rules, finding: &Counterexample) -> Counterexample {
    let mut best = finding.clone();
    let mut chunk = best.actions.len() / 2;
    while chunk > 0 {
        let mut at = 0;
        let mut shrunk = false;
        while at < best.actions.len() {
            let mut fewer = best.actions.clone();
            fewer.drain(at..(at + chunk).min(fewer.len()));
            match replay(rules, best.availability, &fewer) {
                (actions, Some(violation)) if violation == best.violation => {
                    best.actions = actions;
                    shrunk = true;
                }
                _ => at += chunk,
            }
        }
        if !shrunk || chunk > 1 {
            chunk /= 2;
        }
    }
    best
}
