//! Runs of the Raft layer for some seeds. `cargo xtask simulate` runs others, as many as there is time for.

use std::process::{Command, Output};

/// Number of seeds that a run of all tests has time for.
const SEEDS: u64 = 2;

fn simulate(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_holm-raft-sim")).args(args).output().expect("it runs")
}

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

#[test]
fn no_seed_violates_a_promise() {
    let output = simulate(&["--seeds", &SEEDS.to_string()]);
    print!("{}", said(&output));
    assert!(output.status.success(), "{}", said(&output));
}

#[test]
fn a_member_restored_from_an_old_copy_catches_up_and_ends_no_other() {
    let output = simulate(&["--seeds", "1", "--set-back"]);
    assert!(output.status.success(), "{}", said(&output));
}

#[test]
#[ignore = "slow: runs three simulations"]
fn a_seed_reproduces_its_run_to_the_byte() {
    let [one, again, other] = ["7", "7", "8"].map(|seed| simulate(&["--from", seed, "--trace"]));
    assert!(one.status.success() && one.stdout.len() > 10_000, "{}", said(&one));
    assert!(one.stdout == again.stdout, "two runs of one seed");
    assert!(one.stdout != other.stdout, "two seeds, one run");
}
