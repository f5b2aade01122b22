//! Fields and variants that each earlier cluster version knows, as lists that never change: an entry with any other needs
//! a later version.

use std::collections::BTreeSet;

use holm_model::command::RaiseVersion;
use holm_model::version::{CLUSTER_VERSION, RULES, rules_of, version_of};
use holm_model::*;

use super::fields::{self, Seen};
use super::{committed, entry, trouble};

/// A cluster version that this binary does not know.
pub const LATER: u32 = CLUSTER_VERSION + 1;

pub fn commands() -> Vec<Command> {
    vec![Command::RaiseVersion(RaiseVersion { to: 2 })]
}

fn names(seen: Seen, used: bool) -> BTreeSet<String> {
    let (fields, variants) = (seen.fields.into_inner(), seen.variants.into_inner());
    fields
        .into_iter()
        .chain(variants)
        .filter(|(_, is_used)| *is_used || !used)
        .map(|(name, _)| name)
        .collect()
}

/// A binary that knows only version N would skip a field or variant that the list of version N lacks.
#[test]
fn a_command_needs_the_cluster_version_that_knows_all_its_fields() {
    let now: Vec<String> = names(fields::all(), false).into_iter().collect();
    let now = now.join("\n") + "\n";
    let known_by =
        |version| String::from_utf8(committed(&format!("version-{version}.txt"), now.as_bytes())).unwrap();
    let earlier: Vec<String> = (1..CLUSTER_VERSION).map(known_by).collect();
    fields::entries(|file, entry, seen| {
        let names = names(seen, true);
        let new_to = |known: &&String| {
            let known: BTreeSet<&str> = known.lines().collect();
            names.iter().any(|name| !known.contains(name.as_str()))
        };
        let expected = 1 + earlier.iter().take_while(new_to).count();
        let needs = entry.proposal.command.needs_version();
        assert_eq!(needs as usize, expected, "{file}: see `Command::needs_version`");
    });
}

#[test]
fn each_version_has_its_rules() {
    for version in 1..=CLUSTER_VERSION {
        assert_eq!(version_of(rules_of(version)), version);
    }
    assert_eq!((rules_of(1), rules_of(CLUSTER_VERSION)), (2, RULES));
    assert_eq!(version_of(0), 1, "entries from before rules were counted");
}

fn accept(state: &mut State, command: Command) -> (u32, Reply) {
    let proposal = Proposal { key: None, ..entry(command).proposal };
    let entry = Entry::accepted(state, Timestamp(5), proposal);
    (entry.rules, apply(state, &entry).reply)
}

#[test]
fn entries_and_snapshots_have_the_version_of_the_cluster() {
    let mut state = State::default();
    for command in trouble::in_trouble() {
        apply(&mut state, &entry(command));
    }
    assert_eq!(state.version(), 1, "made by rules of version 1");
    let header = |state: &State| {
        let header: (snapshot::Header, serde::de::IgnoredAny) =
            rmp_serde::from_slice(&snapshot::encode(state)).unwrap();
        header.0.cluster_version
    };
    let freeze = || Command::SetFreeze(command::SetFreeze { for_ms: None, reason: None });
    assert_eq!((accept(&mut state, freeze()).0, header(&state)), (2, 1));
    let raise = |to| Command::RaiseVersion(RaiseVersion { to });
    let (rules, reply) = accept(&mut state, raise(2));
    assert!(rules == 3 && matches!(reply, Reply::Done(_)), "an older binary stops there: {rules}, {reply:?}");
    assert_eq!((state.version(), accept(&mut state, freeze()).0, header(&state)), (2, 3, 2));
    let raised = state.events.clone();
    for to in [1, 2] {
        let (rules, reply) = accept(&mut state, raise(to));
        assert!(rules == 3 && matches!(reply, Reply::Done(_)), "{reply:?}");
    }
    assert_eq!((state.version(), state.events == raised), (2, true), "it is raised once, and never lowered");
    assert!(matches!(accept(&mut state, raise(LATER)).1, Reply::Rejected(Reason::Invalid { .. })));
}

#[test]
fn a_new_cluster_has_the_version_of_the_binary_that_creates_it() {
    let mut state = State::default();
    let init = trouble::in_trouble().remove(0);
    assert!(matches!(init, Command::InitCluster(_)));
    assert_eq!(accept(&mut state, init).0, RULES);
    assert_eq!(state.version(), CLUSTER_VERSION);
}

#[test]
fn rule_with_a_spelling_needs_version_7() {
    let adding = |spelling| {
        let add = vec![holm_model::security_group::Rule { spelling, ..Default::default() }];
        let (id, remove) = Default::default();
        Command::UpdateSecurityGroup(command::UpdateSecurityGroup {
            id,
            description: None,
            remove,
            add,
            expected: None,
        })
    };
    assert_eq!([None, Some(Box::default())].map(|spelling| adding(spelling).needs_version()), [6, 7]);
}
