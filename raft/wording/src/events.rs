//! The sentence of each event. `events.txt` has a section for each kind of record, and a line for each `what`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use holm_model::Kind;

use crate::styles::capitalised;

/// The section for a `what` that the kind's own section lacks.
const ANY_KIND: &str = "any";

static SENTENCES: LazyLock<BTreeMap<&str, BTreeMap<&str, &str>>> = LazyLock::new(|| {
    let sections = include_str!("events.txt").split('[').filter_map(|section| section.split_once(']'));
    sections
        .map(|(kind, lines)| (kind, lines.lines().filter_map(|line| line.split_once(' ')).collect()))
        .collect()
});

/// For example, "VM web was created".
pub fn event_summary(kind: Kind, name: &str, what: &str) -> String {
    let subject = match kind {
        Kind::JoinToken => "a join token".to_owned(),
        Kind::Operation if name == "site-restore" => "the restore of all lost VMs".to_owned(),
        Kind::Operation => format!("an operation on {name}"),
        Kind::Policy => format!("the {name} policy"),
        Kind::Quota => format!("the quota of project {name}"),
        Kind::Rollout => format!("the rollout of {name}"),
        _ => format!("{kind} {name}"),
    };
    sentence(kind, name, &subject, what)
}

/// For example, "The backup-check operation on nas has started".
pub fn operation_summary(work: &str, name: &str, what: &str) -> String {
    sentence(Kind::Operation, name, &format!("the {work} operation on {name}"), what)
}

fn sentence(kind: Kind, name: &str, subject: &str, what: &str) -> String {
    let key = what.replace(' ', "-");
    let find = |section: &str| SENTENCES.get(section)?.get(key.as_str()).copied();
    capitalised(&match find(&kind.to_string()).or_else(|| find(ANY_KIND)) {
        Some(sentence) => sentence.replace("{name}", name).replace("{subject}", subject),
        None => format!("{subject}: {what}"),
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn sources(path: &Path) -> String {
        match path.read_dir() {
            Ok(entries) => entries.map(|entry| sources(&entry.unwrap().path())).collect(),
            Err(_) => std::fs::read_to_string(path).unwrap(),
        }
    }

    #[test]
    fn operation_is_named_by_its_kind() {
        assert_eq!(
            operation_summary("backup-check", "nas", "started"),
            "The backup-check operation on nas has started"
        );
    }

    #[test]
    fn events_are_sentences() {
        for (kind, what, expected) in [
            (Kind::Cell, "copied", "Shared records were received from top office"),
            (Kind::Network, "created", "Network office was created"),
            (Kind::Vm, "networks changed", "The networks of VM office were changed"),
            (Kind::Node, "of-a-later-release", "Node office: of-a-later-release"),
        ] {
            assert_eq!(event_summary(kind, "office", what), expected);
        }
    }

    #[test]
    fn every_event_in_apply_has_a_sentence() {
        const NAMES: [&str; 8] =
            ["", "clock", "cluster", "freeze", "link", "policy", "scheduler", "site-restore"];
        let apply = sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../model/src/apply"));
        let statements = apply.split("event(").skip(1).filter_map(|rest| rest.split(';').next());
        let literals = statements.flat_map(|statement| statement.split('"').skip(1).step_by(2));
        let whats: Vec<&str> =
            literals.filter(|it| !NAMES.contains(it) && !it.contains(['{', ' '])).collect();
        assert!(whats.len() > 200, "{whats:?}");
        for what in whats {
            assert!(
                SENTENCES.values().any(|section| section.contains_key(what)),
                "add `{what}` to events.txt"
            );
        }
    }
}
