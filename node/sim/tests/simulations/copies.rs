//! The rules for replicated disks lose no flushed write, and each of them is necessary.

use holm_sim::copies::search::search;
use holm_sim::copies::walk::walk;
use holm_sim::copies::{Action, Counterexample, Ending, Rule, Rules, Violation, interleaving};

fn without(rule: Rule) -> Rules {
    Rules { without: Some(rule) }
}

#[test]
fn random_walks_find_no_violation() {
    let events = walk(Rules::ALL, 0..5_000).unwrap_or_else(|(seed, found)| panic!("seed {seed}\n{found}"));
    assert!(events > 300_000, "the walks had only {events} events");
}

#[test]
fn every_state_after_one_fault_is_safe_and_repairs_itself() {
    let states = search(Rules::ALL, 1, true).unwrap_or_else(|found| panic!("{found}"));
    assert!(states > 10_000, "the search visited only {states} states");
}

#[test]
fn vm_survives_the_loss_of_any_host_daemon_or_disk() {
    for ending in Ending::all() {
        assert_eq!(Counterexample::replay(Rules::ALL, &[], Some(ending)), None);
    }
}

#[test]
fn every_rule_has_a_counterexample() {
    for rule in Rule::all() {
        let number = rule.number();
        assert_eq!(interleaving::replay(rule, Rules::ALL), None, "{number}");
        let found = interleaving::replay(rule, without(rule));
        let found = found.unwrap_or_else(|| panic!("no violation without {number}")).shrunk();
        println!("Without {number}:\n{found}");
        let expected = match number {
            "26" | "27b" | "29a" | "30c" | "34" => Violation::WriteLost,
            "28d" | "32b" => Violation::NoFailover,
            "28f" | "28g" | "29d" | "30b" | "33b" => Violation::NoRepair,
            _ => Violation::StaleCopyUsed,
        };
        assert_eq!(found.violation, expected, "{number}");
    }
}

#[test]
fn both_searches_find_a_missing_rule() {
    let rules = without(Rule::DropBeforeResume);
    assert_eq!(search(rules, 2, false).map_err(|found| found.violation), Err(Violation::StaleCopyUsed));
    assert_eq!(walk(rules, 0..20_000).map_err(|(_, found)| found.violation), Err(Violation::StaleCopyUsed));
}

#[test]
fn counterexample_prints_one_line_per_event() {
    let actions = [Action::FailDisk(0), Action::Write(0), Action::PowerCut(1)];
    let text = Counterexample::replay(without(Rule::SynchronousFiles), &actions, None).unwrap().to_string();
    let events: Vec<_> = text.lines().filter_map(|line| line.trim().split("  ").next()).collect();
    let expected = [
        "The VM runs on A, with verified copies on A and B.",
        "A has a failed or full disk",
        "A acknowledges a flushed write",
        "B loses power",
        "Violation: WriteLost",
    ];
    assert_eq!(events, expected);
}

#[test]
fn rules_are_parsed_by_their_number() {
    assert_eq!("28a".parse(), Ok(Rule::DisconnectBeforeDrop));
    assert!("28".parse::<Rule>().unwrap_err().starts_with("28 is not a rule for replicated disks."));
}
