//! Migration in the fencing model. `rules.rs` shows that each part of rule 21 is needed. These tests show that the rules
//! still let a VM move, and that it runs on exactly one node after a fault at any step.

use holm_sim::fencing::search::{Bounds, Outcome, search};
use holm_sim::fencing::{Action, Availability, MigrationStep, Mode, Rules, World, piece};

const A: usize = 0;
const B: usize = 1;
const KINDS: [(Availability, Mode); 4] = [
    (Availability::Pinned, Mode::Live),
    (Availability::Pinned, Mode::Cold),
    (Availability::Failover, Mode::Live),
    (Availability::Failover, Mode::Cold),
];

/// Takes the possible steps, none of which may cause a violation, and returns them.
fn take(world: &mut World, steps: &[Action]) -> Vec<Action> {
    let mut taken = Vec::new();
    for action in steps {
        let mut next = world.clone();
        if next.step(*action, Rules::all()).is_ok() {
            taken.push(*action);
            assert_eq!(next.violation(), None, "{taken:?}");
            *world = next;
        }
    }
    taken
}

fn running_on_b(availability: Availability) -> World {
    let mut world = World::new(availability);
    take(&mut world, &[piece::lead(A), piece::run(B, A)].concat());
    world
}

#[test]
fn vm_migrates_there_and_back() {
    for (availability, mode) in KINDS {
        let mut world = running_on_b(availability);
        for source in [B, A] {
            let steps = [piece::migrate(source, A, mode), piece::catch_up(source), piece::settle(source)];
            let taken = take(&mut world, &steps.concat());
            assert_eq!(world.running_on(), Some(1 - source), "{availability:?} {mode:?}");
            let was_resumed = taken.contains(&Action::Migrate(1 - source, MigrationStep::ResumeGuest));
            assert_eq!(was_resumed, mode == Mode::Live);
        }
    }
}

/// The faults of node `n`.
fn faults(n: usize) -> Vec<Vec<Action>> {
    let other = 1 - n;
    let mut faults = vec![
        vec![Action::Migrate(n, MigrationStep::Cancel)],
        vec![Action::Migrate(n, MigrationStep::CloseRelay)],
        vec![Action::ShimDies(n)],
        vec![Action::Pause(n)],
        vec![Action::FreezeMachine(n)],
        [piece::lead(other), piece::ticks(5), piece::fence(n, other)].concat(),
        [vec![Action::PowerOff(n)], piece::lead(other), vec![Action::Evacuate(n)]].concat(),
    ];
    for back in [0, 1, 2] {
        let cold_start = [vec![Action::Restart(n, back)], piece::ticks(3), piece::start(n)].concat();
        faults.push([vec![Action::Crash(n)], cold_start.clone()].concat());
        faults.push([vec![Action::PowerOff(n), Action::PowerOn(n)], cold_start].concat());
    }
    faults
}

/// Both nodes recover, the migration gets its outcome, and both act on it.
fn recovery() -> Vec<Action> {
    let both = |steps: fn(usize) -> Vec<Action>| [steps(A), steps(B)].concat();
    [
        both(|n| vec![Action::PowerOn(n), Action::ThawMachine(n), Action::Resume(n), Action::Restart(n, 0)]),
        piece::lead(A),
        piece::commit(),
        vec![Action::Migrate(A, MigrationStep::Cancel)],
        both(|n| [piece::catch_up(n), piece::settle(n), piece::unfence(n, A)].concat()),
        piece::place(A, A),
        both(|n| piece::arrive(n, A)),
    ]
    .concat()
}

#[test]
fn guest_runs_once_after_any_fault_at_any_step() {
    for (availability, mode) in KINDS {
        let start = running_on_b(availability);
        let steps = take(&mut start.clone(), &piece::migrate(B, A, mode));
        for fault in [faults(A), faults(B)].concat() {
            for at in 0..=steps.len() {
                let mut world = start.clone();
                let taken = take(&mut world, &[&steps[..at], &fault, &steps[at..], &recovery()].concat());
                assert!(world.running_on().is_some(), "{availability:?} {mode:?}: {taken:?}");
            }
        }
    }
}

#[test]
fn every_state_near_the_hand_over_is_safe() {
    let of_node = |n| {
        let plain = [Action::Apply, Action::Crash, Action::Stop, Action::DeleteDirectory, Action::VmmExits];
        let migration = MigrationStep::ALL.map(|step| Action::Migrate(n, step));
        [&plain.map(|action| action(n))[..], &migration, &piece::start(n), &[Action::Restart(n, 1)]].concat()
    };
    for (availability, mode) in KINDS {
        let mut opening = [piece::lead(A), piece::run(B, A), piece::reserve(A, A, mode)].concat();
        opening.extend(piece::transfer(B, mode).into_iter().take(9));
        let steps = [of_node(A), of_node(B), vec![Action::Commit(0)]].concat();
        let outcome =
            search(Rules::all(), &Bounds { availability, opening, steps, depth: 40, states: 15_000 });
        assert!(
            matches!(outcome, Outcome::Exhausted { depth: 8.., .. }),
            "{availability:?} {mode:?}: {outcome:?}"
        );
    }
}
