//! Joins the headline of a problem and its message, without stating anything twice.

use holm_model::alert::AlertKind;
use holm_model::condition::problem_kind;

/// The messages of these kinds restate the headline, even if they do not name its subject in the same way.
const SELF_EXPLANATORY: [AlertKind; 4] = [
    AlertKind::AlertsFailing,
    AlertKind::CertificateExpiring,
    AlertKind::CertificateExpired,
    AlertKind::UpgradeFailed,
];

/// One text for a problem of this `kind`. A headline begins with its subject, such as `node n1`.
/// A message that is already such a text stays the same.
pub fn statement(kind: &str, headline: &str, message: &str) -> String {
    let mut words = headline.split(' ');
    let (Some(noun), Some(name)) = (words.next(), words.next()) else { return message.to_owned() };
    let after = |opening: String| message.strip_prefix(&opening).filter(|_| noun == "node");
    if message.starts_with(headline) || SELF_EXPLANATORY.iter().any(|it| it.as_str() == kind) {
        message.to_owned()
    } else if let Some(cause) = after(format!("{name}: ")).or_else(|| after(format!("on node {name}, "))) {
        format!("{headline}: {}", without_implied_condition(cause))
    } else if names(message, noun, name) {
        message.to_owned()
    } else if let Some(predicate) = after(format!("{name} ")) {
        format!("{headline}: it {predicate}")
    } else {
        format!("{headline}: {message}")
    }
}

/// Whether the first sentence of `message` names the subject.
fn names(message: &str, noun: &str, name: &str) -> bool {
    let sentence = message.split(". ").next().unwrap_or(message);
    let words: Vec<&str> = sentence.split(' ').map(|word| word.trim_matches(['`', ':', ','])).collect();
    words.windows(2).any(|pair| pair == [noun, name])
}

/// Drops the name of a condition that has a headline of its own.
fn without_implied_condition(cause: &str) -> &str {
    match cause.split_once(": ").map(|(condition, rest)| (problem_kind(condition), rest)) {
        None | Some((None | Some(AlertKind::NodeDegraded | AlertKind::NodeUnusable), _)) => cause,
        Some((_, rest)) => rest,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subject_is_named_once() {
        for (message, expected) in [
            ("node n1 is ill. Run this", "node n1 is ill. Run this"),
            ("n1: DiskWorn: replace sda", "node n1 is ill: replace sda"),
            ("n1: DiskLow: 2 GiB left", "node n1 is ill: DiskLow: 2 GiB left"),
            ("on node n1, a fan stops", "node n1 is ill: a fan stops"),
            ("n1 does not respond", "node n1 is ill: it does not respond"),
            ("a file on node `n1` has no record", "a file on node `n1` has no record"),
            ("node n10 is silent", "node n1 is ill: node n10 is silent"),
        ] {
            assert_eq!(statement("other", "node n1 is ill", message), expected);
            assert_eq!(statement("other", "node n1 is ill", expected), expected);
        }
    }

    #[test]
    fn missing_disk_names_its_vm_and_project() {
        let stated = |message| statement("disk-missing", "VM shop/db is missing a disk", message);
        for (message, expected) in [
            ("the root disk of VM `shop/db` is missing", "the root disk of VM `shop/db` is missing"),
            ("volume `data` has no file", "VM shop/db is missing a disk: volume `data` has no file"),
        ] {
            assert_eq!([message, expected].map(stated), [expected; 2]);
        }
    }
}
