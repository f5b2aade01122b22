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
