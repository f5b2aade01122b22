//! Everyday operations of a cluster as random sequences of steps: lead, grant, place, start, fence, release. A walk
//! combines them, interrupted anywhere and mixed with single steps, so that it gets deep into the protocol instead of
//! staying near its start.

use super::action::Action;
use super::interleaving::Interleaving;
use super::migration::{MigrationStep, Mode};
use super::piece;
use super::replicated::{Availability, NodeIndex};
use super::world::World;
use crate::rng::Rng;

/// Number of kinds of routines.
pub const KINDS: u64 = 21;

/// The steps of routine number `kind`, mostly about the node that has the VM and the process that leads. Steps that
/// turn out to be impossible have to be skipped.
pub fn draw(kind: u64, world: &World, rng: &mut Rng) -> Vec<Action> {
    let any = rng.below(2) as NodeIndex;
    let believers: Vec<NodeIndex> = (0..2).filter(|node| world.leads[*node].is_some()).collect();
    let believer = believers.get(rng.below(believers.len().max(1) as u64) as usize).copied();
    let leader = world.elected.filter(|_| rng.percent(70)).or(believer).unwrap_or(any);
    let owner = world.truth().claim.map(|claim| claim.node);
    let node = owner.filter(|_| rng.percent(70)).unwrap_or(rng.below(2) as NodeIndex);
    let mut steps = match kind {
        0 => piece::lead(any),
        1 | 2 => piece::lease(node, leader),
        3 | 4 => start(node, rng),
        5 => piece::place(any, leader),
        6 => fence(node, leader, rng),
        7 if rng.percent(40) => piece::leave_unmarked(node),
        7 => release(node),
        8 => availability(node, leader, rng),
        9 => unfence(node, rng),
        10 => catch_up(node, rng),
        11 => vec![Action::Tick; 1 + rng.below(6) as usize],
        12 => restart(node, rng),
        13 => failover(node, leader, rng),
        14 => believers.iter().flat_map(|leader| piece::lease(node, *leader)).collect(),
        15 => there_and_back(node, leader),
        16 | 17 => migration(node, leader, rng),
        18 => [vec![Action::Migrate(1 - node, MigrationStep::Cancel)], settle(node, rng)].concat(),
        19 => [settle(any, rng), piece::arrive(any, leader)].concat(),
        _ => recover(any, rng),
    };
    if rng.percent(25) && !steps.is_empty() {
        steps.truncate(1 + rng.below(steps.len() as u64) as usize);
    }
    steps
}

/// A migration from `source`, whole or from one of its phases on, often with one fault of either node at any step.
fn migration(source: NodeIndex, leader: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    let mode = if rng.percent(60) { Mode::Live } else { Mode::Cold };
    let phases = [
        piece::reserve(1 - source, leader, mode),
        piece::transfer(source, mode),
        piece::commit(),
        piece::arrive(1 - source, leader),
        settle(source, rng),
    ];
    let mut phases = phases[usize::from(rng.percent(25))..].to_vec();
    let victim = rng.below(2) as NodeIndex;
    let fault = match rng.below(8) {
        0 | 1 => restart(victim, rng),
        2 => vec![Action::Migrate(source, MigrationStep::CloseRelay)],
        3 => [vec![Action::Migrate(1 - source, MigrationStep::Cancel)], settle(victim, rng)].concat(),
        4 => failover(victim, leader, rng),
        5 => vec![Action::ShimDies(victim)],
        _ => Vec::new(),
    };
    let index = if rng.percent(60) { phases.len() - 4 } else { rng.below(phases.len() as u64) as usize };
    let at = rng.below(phases[index].len() as u64 + 1) as usize;
    phases[index].splice(at..at, fault);
    phases.concat()
}

fn settle(node: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    [catch_up(node, rng), piece::settle(node)].concat()
}

/// Ends every fault of `node`.
fn recover(node: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    let up = vec![
        Action::PowerOn(node),
        Action::ThawMachine(node),
        Action::Resume(node),
        Action::ResumeShim(node),
        Action::Restart(node, 0),
    ];
    [up, catch_up(node, rng)].concat()
}

/// Leadership moves to the other process, which grants `node` a lease, and returns.
fn there_and_back(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    [piece::lead(1 - leader), piece::lease(node, 1 - leader), piece::lead(leader)].concat()
}

/// `node` applies committed entries, mostly all of them.
fn catch_up(node: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    let entries = if rng.percent(70) { 24 } else { rng.below(4) as usize };
    vec![Action::Apply(node); entries]
}

fn start(node: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    [catch_up(node, rng), piece::start(node)].concat()
}

fn fence(node: NodeIndex, leader: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    let wait = vec![Action::Tick; rng.below(7) as usize];
    [wait, piece::fence(node, leader), piece::place(1 - node, leader)].concat()
}

/// `node` is fenced, and the VM started on the other node.
fn failover(node: NodeIndex, leader: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    let other = 1 - node;
    [fence(node, leader, rng), piece::lease(other, leader), start(other, rng)].concat()
}

fn release(node: NodeIndex) -> Vec<Action> {
    let mut steps = vec![Action::MarkReleased(node), Action::ProposeRelease(node)];
    steps.extend(piece::commit());
    steps
}

fn availability(node: NodeIndex, leader: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    if rng.percent(60) {
        return [piece::to_failover(node, leader), piece::commit()].concat();
    }
    let request = vec![Action::Request(Availability::Pinned)];
    let report = [vec![Action::ReportPinned(node)], piece::commit()].concat();
    let free = vec![Action::Disarm(node), Action::Unbind(node)];
    [request, catch_up(node, rng), report, catch_up(node, rng), free].concat()
}

fn unfence(node: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    let report = vec![Action::Stop(node), Action::ReportClean(node)];
    [catch_up(node, rng), report, piece::commit()].concat()
}

fn restart(node: NodeIndex, rng: &mut Rng) -> Vec<Action> {
    let mut steps = match rng.below(3) {
        0 if rng.percent(30) => vec![Action::PowerOff(node), Action::Evacuate(node), Action::PowerOn(node)],
        0 => vec![Action::PowerOff(node), Action::PowerOn(node)],
        _ => vec![Action::Crash(node)],
    };
    let back = [0, 1, 2, 4, 8];
    let first = rng.below(5) as usize;
    steps.extend((0..5).map(|step| Action::Restart(node, back[(first + 5 - step) % 5])));
    steps
}

/// The opening of a walk: an interleaving that breaks the protocol without some rule, with steps removed, repeated and
/// inserted; or a leader and a running VM.
pub fn opening(every: &[Action], known: &[Interleaving], rng: &mut Rng) -> (Availability, Vec<Action>) {
    if rng.percent(40) {
        let availability = if rng.percent(60) { Availability::Failover } else { Availability::Pinned };
        let (leader, node) = (rng.below(2) as NodeIndex, rng.below(2) as NodeIndex);
        return (availability, [piece::lead(leader), piece::run(node, leader)].concat());
    }
    let (_, availability, mut steps) = known[rng.below(known.len() as u64) as usize].clone();
    for _ in 0..rng.below(5) {
        let at = rng.below(steps.len() as u64) as usize;
        match rng.below(4) {
            0 => drop(steps.remove(at)),
            1 => steps.insert(at, steps[at]),
            2 => steps.truncate(steps.len().min(at + 40)),
            _ => steps.insert(at, every[rng.below(every.len() as u64) as usize]),
        }
    }
    (availability, steps)
}
