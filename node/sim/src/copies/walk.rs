//! Seeded random walks. Each walk has its own small selection of faults, and stalls ordinary events for long periods,
//! so that rare combinations are common in some walks. Most walks begin within a known interleaving. A check of
//! progress ends each walk.

use std::ops::Range;

use super::action::Action;
use super::interleaving;
use super::progress::{Ending, Run};
use super::rule::{Rule, Rules};
use super::trace::Counterexample;
use super::world::{Violation, World};
use crate::rng::Rng;

/// The largest number of rounds in a walk. A round tries every ordinary event that is not stalled.
const ROUNDS: u64 = 100;

/// Makes one walk per seed. Returns the number of events in all walks.
///
/// # Errors
/// The first seed that leads to a violation, with its shortened counterexample.
pub fn walk(rules: Rules, seeds: Range<u64>) -> Result<usize, (u64, Counterexample)> {
    let (ordinary, faults, endings) = (Action::ordinary(), Action::faults(), Ending::all());
    let known: Vec<_> = Rule::all().map(|rule| interleaving::events(rule, rules)).collect();
    let mut events = 0;
    for seed in seeds {
        let mut rng = Rng::new(Rng::new(seed).next_u64());
        let mut run = Run::new(World::running(), rules);
        let ending = if rng.percent(70) { Ending::Heal } else { pick(&endings, &mut rng) };
        let opening = &known[rng.below(known.len() as u64) as usize];
        let length = if rng.percent(70) { rng.below(opening.len() as u64 + 1) as usize } else { 0 };
        let opened = opening[..length].iter().try_for_each(|action| run.attempt(*action).map(drop));
        let outcome = match opened.and_then(|()| wander(&mut run, &ordinary, &faults, &mut rng)) {
            Ok(()) => Run::new(run.world, rules).end(ending).map_err(|violation| (violation, Some(ending))),
            Err(violation) => Err((violation, None)),
        };
        if let Err((violation, ending)) = outcome {
            return Err((seed, Counterexample { rules, actions: run.actions, ending, violation }.shrunk()));
        }
        events += run.actions.len();
    }
    Ok(events)
}

fn wander(run: &mut Run, ordinary: &[Action], faults: &[Action], rng: &mut Rng) -> Result<(), Violation> {
    let share = 10 + rng.below(40);
    let mut selected: Vec<Action> = faults.iter().copied().filter(|_| rng.percent(share)).collect();
    // A recovery ends most interesting situations, so only a few walks have one.
    let recovers = rng.percent(20);
    selected.retain(|fault| recovers || *fault != Action::Recover);
    selected.extend([Action::SetRun(true), Action::FailDisk(rng.below(2) as usize)]);
    let (fault_rate, stall_rate) = (2 + rng.below(25), rng.below(20));
    let mut stalled_until = vec![0; ordinary.len()];
    for round in 0..=rng.below(ROUNDS) {
        let before = run.actions.len();
        for (action, until) in ordinary.iter().zip(&mut stalled_until) {
            if round < *until || !run.world.enables(*action, run.rules) {
                continue;
            }
            if rng.percent(stall_rate) {
                *until = round + 1 + rng.below(16);
                continue;
            }
            let happened = run.attempt(*action)?;
            while happened && rng.percent(fault_rate) {
                run.attempt(pick(&selected, rng))?;
            }
        }
        if rng.percent(if run.actions.len() == before { 100 } else { fault_rate }) {
            run.attempt(pick(&selected, rng))?;
        }
    }
    Ok(())
}

fn pick<T: Copy>(items: &[T], rng: &mut Rng) -> T {
    items[rng.below(items.len() as u64) as usize]
}
