//! A few histories of rollouts. `cargo xtask simulate` runs others.

use holm_sim::rollouts::{Fault, Options, Statistics, run};

/// The seeds that have found rare faults.
const REGRESSIONS: &[(&str, &[u64])] = &[
    ("a delayed order reaches a cell that is ahead, after its undo", &[1871, 2775, 11576, 20694]),
    ("a failure is skipped in a cell that was ahead", &[9839, 10434, 27403]),
    ("a VM changes before the journal has the result of its creation", &[3909, 10698, 34497, 39194, 40919]),
    ("a user rebuilds a VM between two steps of an undo", &[12851, 29302]),
    ("a cell is restored to before the undo that made it ahead", &[23812, 43629]),
    ("a rollout follows the interrupted creation or restoration of a VM", &[15596, 26127]),
    ("a rollout prunes a VM that an unfinished undo has restored", &[40481, 41805, 42750, 46145, 48606]),
];

#[test]
fn rare_faults_of_rollouts_stay_fixed() {
    for &(case, seeds) in REGRESSIONS {
        for &seed in seeds {
            assert_eq!(run(Options { seed, ..Options::default() }).violation, None, "seed {seed}: {case}");
        }
    }
}

#[test]
fn rollouts_keep_disks_converge_and_report_the_truth() {
    let mut all = Statistics::default();
    for seed in 1..=2_000 {
        let outcome = run(Options { seed, ..Options::default() });
        assert_eq!(outcome.violation, None, "cargo run -p holm-sim -- rollouts --seed {seed} --trace");
        all.add(&outcome.statistics);
        if seed >= 50 && all.missing().is_empty() {
            return;
        }
    }
    panic!("the histories had no {:?}", all.missing());
}

#[test]
fn random_search_finds_each_fault_of_the_old_rules() {
    let mut missing = Fault::OF_OLD_RULES.to_vec();
    // The search begins near the seeds that find the rare faults.
    for seed in 29..=2_000 {
        let found = run(Options { seed, old_rules: true, trace: false }).violation.map(|it| it.fault);
        missing.retain(|fault| Some(*fault) != found);
        if missing.is_empty() {
            return;
        }
    }
    panic!("{missing:?} not found");
}

#[test]
fn history_that_loses_a_disk_without_holds_keeps_it_with_them() {
    let fault = |seed, old_rules| run(Options { seed, old_rules, trace: false }).violation.map(|it| it.fault);
    // These seeds last for days, and have none of the rules of 0.4.0.
    let mut seeds = (12..=6_000).step_by(12);
    let (seed, found) = seeds.find_map(|seed| Some((seed, fault(seed, true)?))).expect("no disk was lost");
    assert_eq!((found, fault(seed, false)), (Fault::NeededDiskExpired, None), "seed {seed}");
}

#[test]
fn seed_reproduces_its_history_of_rollouts() {
    let options = Options { seed: 7, trace: true, old_rules: false };
    assert_eq!(run(options), run(options));
}
