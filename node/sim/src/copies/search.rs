//! The exhaustive search: every interleaving of ordinary events with a limited number of faults and requests.

use std::collections::{HashSet, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use super::action::Action;
use super::progress::{Ending, Run};
use super::record::{Change, Generation, Record, Ticket};
use super::rule::{Rule, Rules};
use super::trace::Counterexample;
use super::world::World;

/// Events that multiply the states and have no effect until several more faults have happened.
const LEFT_TO_WALKS: [Action; 5] = [
    Action::Backup,
    Action::PowerCut(2),
    Action::RestartDaemon(2),
    Action::KillDaemon(2),
    Action::ExpireLease(2),
];

/// Visits every state that is reachable with at most `faults` faults and requests, and returns their number.
/// With `progress`, it also checks that the VM returns to two copies from each of them.
///
/// # Errors
/// A shortest counterexample.
pub fn search(rules: Rules, faults: u8, progress: bool) -> Result<usize, Counterexample> {
    let costs = |actions: Vec<Action>, cost: u8| actions.into_iter().map(move |action| (action, cost));
    let mut moves: Vec<_> = costs(Action::ordinary(), 0).chain(costs(Action::faults(), 1)).collect();
    moves.retain(|(action, _)| !LEFT_TO_WALKS.contains(action));
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    let mut seen = HashSet::from([hasher.hash_one((canonical(World::running(), rules), faults))]);
    // For each state, its predecessor and the event between them.
    let mut origins: Vec<Option<(usize, Action)>> = vec![None];
    let mut queue = VecDeque::from([(World::running(), faults, 0)]);
    while let Some((world, budget, index)) = queue.pop_front() {
        let unsafe_state = world.violation().map(|violation| (violation, None));
        let stuck = || Some((Run::new(world, rules).end(Ending::Heal).err()?, Some(Ending::Heal)));
        if let Some((violation, ending)) = unsafe_state.or_else(|| progress.then(stuck).flatten()) {
            let path = std::iter::successors(origins[index], |(earlier, _)| origins[*earlier]);
            let mut actions: Vec<_> = path.map(|(_, action)| action).collect();
            actions.reverse();
            return Err(Counterexample { rules, actions, ending, violation });
        }
        for (action, cost) in moves.iter().filter(|(_, cost)| *cost <= budget) {
            let Some(next) = world.after(*action, rules) else { continue };
            if seen.insert(hasher.hash_one((canonical(next, rules), budget - cost))) {
                queue.push_back((next, budget - cost, origins.len()));
                origins.push(Some((index, *action)));
            }
        }
    }
    Ok(origins.len())
}

/// Removes the counters that are only compared for equality, so that states with different histories become equal.
fn canonical(mut world: World, rules: Rules) -> World {
    if !rules.on(Rule::GenerationChecked) {
        return world;
    }
    let (latest, tickets) = (world.record.generation, world.hosts.map(|host| host.ticket));
    let holder = |ticket| Ticket(tickets.iter().position(|held| *held == ticket).map_or(3, |n| n as u32));
    let reduce = |record: &mut Record| {
        record.generation = Generation(u64::from(record.generation == latest));
        record.admission = record.admission.map(holder);
    };
    reduce(&mut world.record);
    for host in &mut world.hosts {
        host.ticket = Ticket(0);
        host.replica.iter_mut().for_each(reduce);
        for command in host.proposals.iter_mut().flatten() {
            command.generation = Generation(0);
            if let Change::Admit(_, ticket) = &mut command.change {
                *ticket = holder(*ticket);
            }
        }
    }
    world
}
