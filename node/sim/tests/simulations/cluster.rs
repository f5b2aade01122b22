//! The simulated cluster: seeds without a violation, a seed that gives the same run byte for byte, and planted bugs
//! that are found. `cargo xtask simulate` runs other seeds, as many as there is time for.

use clap::ValueEnum;
use holm_sim::cluster::{Bug, Options, Statistics, run};

fn seed(seed: u64) -> Options {
    Options { seed, ..Options::default() }
}

/// Number of seeds in a run of all tests.
const SEEDS: u64 = 40;

#[test]
fn no_seed_violates_anything_and_all_settle() {
    let mut all = Statistics::default();
    for n in 1..=SEEDS {
        let outcome = run(seed(n));
        assert_eq!(outcome.violation, None, "cargo run -p holm-sim -- run --from {n} --seeds 1 --trace");
        all.add(&outcome.figures);
    }
    println!("{all}");
    // Empty runs would prove nothing.
    assert!(all.leaders > 2 * SEEDS && all.faults > 6 * SEEDS, "{all}");
    assert!(all.acknowledged > 10 * SEEDS && all.starts > 6 * SEEDS && all.fences > SEEDS / 5, "{all}");
}

#[test]
fn the_same_seed_twice_is_the_same_run_byte_for_byte() {
    for n in [7, 8, 9] {
        let [once, twice] = [(); 2].map(|()| run(Options { trace: true, ..seed(n) }));
        assert!(once.trace.lines().count() > 50, "{}", once.trace);
        assert_eq!(once, twice);
    }
}

/// Seeds that find a bug. Most bugs show within a few seeds; the search for a rare one begins at a seed that found it.
fn seeds(bug: Bug) -> std::ops::Range<u64> {
    let first = match bug {
        Bug::ShimIgnoresLease => 23,
        Bug::GrantWithoutQuorum => 55,
        Bug::StartWithoutLicence => 361,
        _ => 1,
    };
    first..first + 60
}

#[test]
#[ignore = "slow: searches many seeds"]
fn every_planted_bug_is_found() {
    for bug in Bug::value_variants() {
        let found = seeds(*bug).find_map(|n| {
            let outcome = run(Options { bug: Some(*bug), ..seed(n) });
            outcome.violation.map(|violation| (n, violation))
        });
        let (n, violation) =
            found.unwrap_or_else(|| panic!("{bug:?} is not found by the seeds {:?}", seeds(*bug)));
        println!("{bug:?}: seed {n}: {violation}");
    }
}
