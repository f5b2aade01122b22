//! The simulated top and its cells: seeds without a violation, and planted bugs that are found. `cargo xtask simulate` runs other
//! seeds, as many as there is time for.

use clap::ValueEnum;
use holm_sim::cells::{Bug, Options, Statistics, run};

/// Number of seeds in a run of all tests.
const SEEDS: u64 = 30;

#[test]
fn every_request_ends_as_one_vm_or_as_an_explained_error_whatever_is_lost() {
    let mut all = Statistics::default();
    for seed in 1..=SEEDS {
        let outcome = run(Options { seed, ..Options::default() });
        assert_eq!(outcome.violation, None, "cargo run -p holm-sim -- cells --from {seed} --seeds 1 --trace");
        all.add(&outcome.figures);
    }
    println!("{all}");
    // Empty runs would prove nothing.
    assert!(all.requests > 20 * SEEDS && all.built > 4 * SEEDS && all.leaders > 5 * SEEDS, "{all}");
    assert!(all.refused_by_cells > SEEDS && all.deleted > SEEDS && all.restores > SEEDS / 10, "{all}");
}

#[test]
fn planted_bugs_between_top_and_cells_are_found() {
    for bug in Bug::value_variants() {
        // The search begins near the seeds that find the rare bugs.
        let found = (52..=80).chain(1..52).find_map(|seed| {
            let outcome = run(Options { seed, bug: Some(*bug), ..Options::default() });
            outcome.violation.map(|violation| (seed, violation))
        });
        let (seed, violation) = found.unwrap_or_else(|| panic!("{bug:?} is not found by 80 seeds"));
        println!("{bug:?}: seed {seed}: {violation}");
    }
}

#[test]
#[ignore = "slow: simulates three days"]
fn cell_that_was_cut_off_for_a_day_agrees_with_its_top_again() {
    for seed in 1..=3 {
        let outcome = run(Options { seed, day: true, ..Options::default() });
        assert_eq!(outcome.violation, None, "seed {seed}");
        println!("{}", outcome.figures);
        assert!(outcome.figures.requests > 100, "{}", outcome.figures);
    }
}
