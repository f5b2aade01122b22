//! Each register is linearizable: there is one order of its operations, consistent with real time, in which every read
//! returns the value written last and every successful compare-and-set found the value that it expected. An unknown
//! operation may take effect at any later time, or never. The search is bounded in time: histories that it does not
//! decide are unknown.

use std::collections::BTreeMap;
use std::time::Duration;

use super::linearization::{self, Entry, Step};
use super::{CheckResult, Verdict};
use crate::history::Outcome;
use crate::workload::registers::{Call, Operation, Response};

const NAME: &str = "linearizable";
/// Time limit for one key. Histories are kept short so that it is never reached.
const LIMIT: Duration = Duration::from_secs(20);

/// Judges each key by itself.
pub fn check(operations: &[Operation]) -> Verdict {
    let mut by_key = BTreeMap::<u64, Vec<&Operation>>::new();
    operations.iter().for_each(|operation| by_key.entry(operation.call.key()).or_default().push(operation));
    let mut violations = Vec::new();
    let mut undecided = Vec::new();
    for (key, operations) in &by_key {
        match search(operations, u64::MAX) {
            linearization::SearchResult::Exists => {}
            linearization::SearchResult::Unknown => undecided.push(key.to_string()),
            linearization::SearchResult::Impossible => violations.push(shown(*key, operations)),
        }
    }
    let longest = by_key.values().map(Vec::len).max().unwrap_or(0);
    let figures = format!("{} registers, at most {longest} operations on one", by_key.len());
    if violations.is_empty() && !undecided.is_empty() {
        let why = format!("no decision within {} s for register {}", LIMIT.as_secs(), undecided.join(", "));
        return Verdict { checker: NAME, finding: CheckResult::Unknown(why), figures };
    }
    if by_key.is_empty() {
        return Verdict::unknown(NAME, "there were no operations");
    }
    Verdict::of(NAME, violations, figures)
}

/// Searches with the knowledge of the time `now`: later operations have not begun, and outcomes of those under way are
/// unknown.
fn search(operations: &[&Operation], now: u64) -> linearization::SearchResult {
    linearization::search(operations.iter().filter_map(|operation| entry(operation, now)).collect(), LIMIT)
}

fn entry(operation: &Operation, now: u64) -> Option<Entry> {
    if operation.invoked_ns > now {
        return None;
    }
    let outcome = if operation.completed_ns > now { None } else { Some(&operation.outcome) };
    let (step, known) = match (operation.call, outcome) {
        (_, Some(Outcome::Fail(_))) => return None,
        (Call::Read { .. }, Some(Outcome::Ok(Response::Value(value)))) => (Step::Read(*value), true),
        (Call::Read { .. }, _) => return None,
        (Call::Write { to, .. }, Some(Outcome::Ok(_))) => (Step::Write(to), true),
        (Call::Write { to, .. }, _) => (Step::Write(to), false),
        (Call::Cas { from, to, .. }, Some(Outcome::Ok(_))) => (Step::CompareAndSet(from, to), true),
        (Call::Cas { from, to, .. }, _) => (Step::PerhapsCompareAndSet(from, to), false),
    };
    Some(Entry { step, from_ns: operation.invoked_ns, until_ns: known.then_some(operation.completed_ns) })
}

/// Shows the operation whose answer fits into no order, with the operations around it.
fn shown(key: u64, operations: &[&Operation]) -> String {
    let mut ends: Vec<u64> = operations.iter().map(|operation| operation.completed_ns).collect();
    ends.sort_unstable();
    // Operations that are not linearizable stay so when more of them are added: a binary search finds the first such
    // time.
    let first =
        ends.partition_point(|now| search(operations, *now) != linearization::SearchResult::Impossible);
    let Some(now) = ends.get(first) else { return format!("register {key} is not linearizable") };
    let culprit = operations.iter().find(|operation| operation.completed_ns == *now);
    let Some(culprit) = culprit else { return format!("register {key} is not linearizable") };
    let mut around: Vec<_> = operations
        .iter()
        .filter(|other| other.invoked_ns <= *now && !matches!(other.outcome, Outcome::Fail(_)))
        .collect();
    around.sort_by_key(|operation| operation.completed_ns.min(*now));
    let around = around.iter().rev().take(6).rev().map(|operation| line(operation));
    format!(
        "register {key}: no order explains op {}; the latest it knew:\n{}",
        culprit.id,
        around.collect::<Vec<_>>().join("\n")
    )
}

fn line(operation: &Operation) -> String {
    let ms = |ns: u64| if ns == u64::MAX { "never".to_owned() } else { format!("{:.1}", ns as f64 / 1e6) };
    let outcome = match &operation.outcome {
        Outcome::Ok(answer) => format!("{answer:?}"),
        Outcome::Fail(refusal) => refusal.code.clone(),
        Outcome::Info(_) => "unknown".to_owned(),
    };
    format!(
        "  op {} at {}, {}–{} ms: {:?} → {outcome}",
        operation.id,
        operation.node,
        ms(operation.invoked_ns),
        ms(operation.completed_ns),
        operation.call
    )
}

#[cfg(test)]
mod tests {
    use super::super::testing::{in_turn, operation, refused, unknown};
    use super::*;

    const KEY: u64 = 0;
    const WRITTEN: Outcome<Response> = Outcome::Ok(Response::Written);

    fn read(value: u64) -> (Call, Outcome<Response>) {
        (Call::Read { key: KEY }, Outcome::Ok(Response::Value(value)))
    }

    fn write(to: u64) -> (Call, Outcome<Response>) {
        (Call::Write { key: KEY, to }, WRITTEN)
    }

    fn cas(from: u64, to: u64) -> (Call, Outcome<Response>) {
        (Call::Cas { key: KEY, from, to }, WRITTEN)
    }

    #[test]
    fn histories_of_a_correct_register_are_valid() {
        let lost = (Call::Write { key: KEY, to: 9 }, unknown());
        let refused = (Call::Cas { key: KEY, from: 5, to: 6 }, refused("revision_mismatch"));
        let calls = vec![read(0), write(1), refused, cas(1, 2), read(2), lost, read(2), read(9), read(9)];
        assert!(check(&in_turn(calls)).is_valid());
    }

    #[test]
    fn stale_lost_and_invented_values_are_invalid() {
        for bad in [
            vec![write(1), read(0)],
            vec![write(1), write(2), read(1)],
            vec![read(7)],
            vec![write(1), cas(0, 2)],
            vec![write(1), cas(1, 2), cas(1, 3)],
            vec![(Call::Write { key: KEY, to: 1 }, refused("unavailable")), read(1)],
        ] {
            assert!(matches!(check(&in_turn(bad.clone())).finding, CheckResult::Invalid(_)), "{bad:?}");
        }
    }

    #[test]
    fn an_unknown_compare_and_set_may_have_happened_or_not_but_not_both() {
        let perhaps = (Call::Cas { key: KEY, from: 1, to: 2 }, unknown());
        let after = |reads: Vec<(Call, Outcome<Response>)>| [vec![write(1), perhaps.clone()], reads].concat();
        assert!(check(&in_turn(after(vec![read(1), read(2)]))).is_valid());
        assert!(check(&in_turn(after(vec![read(1), read(1)]))).is_valid());
        assert!(!check(&in_turn(after(vec![read(2), read(1)]))).is_valid());
    }

    #[test]
    fn the_verdict_names_the_operation_that_cannot_be_explained() {
        let mut operations = in_turn(vec![write(1), read(1), write(2), read(1), read(2)]);
        operations.push(operation(5, (100, 110), Call::Read { key: 1 }, Outcome::Ok(Response::Value(0))));
        let CheckResult::Invalid(why) = check(&operations).finding else { panic!("it is invalid") };
        assert_eq!(why.len(), 1, "the other register is fine");
        assert!(why[0].starts_with("register 0: no order explains op 3"), "{}", why[0]);
    }

    #[test]
    fn no_operations_prove_nothing() {
        assert!(matches!(check(&[]).finding, CheckResult::Unknown(_)));
    }
}
