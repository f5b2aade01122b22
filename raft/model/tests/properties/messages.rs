//! From rules 7, apply stores codes instead of sentences. Earlier rules store sentences instead of codes.

use std::collections::BTreeSet;

use holm_model::version::{RULES, version_of};
use holm_model::*;
use proptest::prelude::*;

use crate::commands::command_of;
use crate::steps::{Step, actor_of, step};
use crate::{begin, entry};

/// The strings of several words in `Debug` output.
fn phrases(debug: &str) -> impl Iterator<Item = &str> {
    debug.split('"').skip(1).step_by(2).filter(|text| text.contains(' '))
}

/// The `Debug` output of the commands of a history, and of all replies, events and states that they led to.
fn run(steps: &[Step], rules: u32) -> (String, String) {
    let mut state = begin();
    // The set-up ran under the current rules.
    state.events = Default::default();
    let (mut input, mut output) = (String::new(), String::new());
    for (n, step) in (100..).zip(steps) {
        let mut entry = Entry { rules, ..entry(command_of(step, &state, n), None, n, state.revision) };
        if entry.proposal.command.needs_version() > version_of(rules) {
            continue;
        }
        entry.proposal.actor = actor_of(n);
        input += &format!("{entry:?}");
        output += &format!("{:?}", apply(&mut state, &entry));
        if n % 5 == 0 {
            output += &format!("{:?}", State { events: Default::default(), ..state.clone() });
        }
    }
    (input, output)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 25, max_shrink_iters: 0, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn apply_composes_no_sentence(steps in proptest::collection::vec(step(), 100..200)) {
        let (input, output) = run(&steps, RULES);
        // The only value of `Event::what` that has two words.
        let given: BTreeSet<&str> = phrases(&input).chain(["networks changed"]).collect();
        let composed: BTreeSet<&str> = phrases(&output).filter(|phrase| !given.contains(phrase)).collect();
        prop_assert_eq!(composed, BTreeSet::new());
    }

    #[test]
    fn earlier_rules_store_no_code(steps in proptest::collection::vec(step(), 100..200)) {
        let (_, output) = run(&steps, 6);
        let coded = output.split_once("Coded(").map(|(_, rest)| rest.chars().take(100).collect::<String>());
        prop_assert_eq!(coded, None);
    }
}
