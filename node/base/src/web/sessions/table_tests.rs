//! The rules of sessions and links, with a given time.

use holm_model::access::SessionLimits;
use holm_model::secret::Digest;

use super::table::Action::{Check, End, RedeemLink, Touch};
use super::table::{Proof, Refusal, Session, Table, Verdict};

const ANNA: Digest = Digest([1; 32]);
const BEN: Digest = Digest([2; 32]);
const NONE: SessionLimits = SessionLimits { idle_ms: None, total_ms: None };
const LIMITS: SessionLimits = SessionLimits { idle_ms: Some(10_000), total_ms: Some(25_000) };
const IDLE: Verdict = Err(Refusal::Idle { limit_ms: 10_000 });
const UNKNOWN: Verdict = Err(Refusal::Unknown);

fn proof(number: u8) -> Proof {
    Proof { header: Digest::of(&[number]), cookies: vec![Digest::of(&[number, 0])] }
}

fn session(number: u8, token: Digest, limits: SessionLimits, now_ms: u64) -> Session {
    Session::new(proof(number).header, proof(number).cookies[0], token, limits, now_ms)
}

fn two_sessions(limits: SessionLimits) -> Table {
    Table::of(vec![session(1, ANNA, limits, 0), session(2, BEN, limits, 0)])
}

fn restarted(table: &mut Table) -> Table {
    let file = serde_json::to_vec(&table.take_unsaved().expect("a change")).unwrap();
    Table::of(serde_json::from_slice(&file).unwrap())
}

#[test]
fn session_needs_its_own_two_secrets() {
    let mut table = two_sessions(NONE);
    let mixed = Proof { cookies: vec![proof(2).cookies[0], proof(1).header], ..proof(1) };
    for action in [Check, Touch, End] {
        assert_eq!(table.perform(&action(mixed.clone()), 0), UNKNOWN);
    }
    assert_eq!(table.perform(&Check(proof(1)), u64::MAX), Ok(ANNA));
}

#[test]
fn only_activity_restarts_the_idle_time() {
    let mut table = two_sessions(LIMITS);
    assert_eq!(table.perform(&Check(proof(1)), 9_999), Ok(ANNA));
    assert_eq!(table.perform(&Touch(proof(2)), 9_999), Ok(BEN));
    assert_eq!(table.perform(&Touch(proof(1)), 10_000), IDLE);
    assert_eq!(table.perform(&Check(proof(2)), 19_998), Ok(BEN));
}

#[test]
fn both_limits_hold_through_restarts() {
    let mut table = two_sessions(LIMITS);
    for now_ms in [9_000, 18_000, 24_999] {
        assert_eq!(table.perform(&Touch(proof(1)), now_ms), Ok(ANNA));
        table = restarted(&mut table);
    }
    assert_eq!(table.perform(&Touch(proof(1)), 25_000), Err(Refusal::Total { limit_ms: 25_000 }));
    assert_eq!(table.perform(&Touch(proof(2)), 25_000), IDLE);
}

#[test]
fn lifted_limit_brings_no_session_back() {
    let mut table = two_sessions(NONE);
    assert_eq!(table.perform(&Touch(proof(2)), 5_000), Ok(BEN));
    table.set_limits(LIMITS, 6_000);
    table.set_limits(NONE, 11_000);
    assert_eq!(table.perform(&Check(proof(1)), 99_000), IDLE);
    assert_eq!(table.perform(&Check(proof(2)), 99_000), Ok(BEN));
    assert_eq!(restarted(&mut table).perform(&Check(proof(1)), 99_000), UNKNOWN);
}

#[test]
fn session_of_an_earlier_release_continues() {
    let file = serde_json::json!([{"header": proof(1).header, "cookie": proof(1).cookies[0], "token": ANNA}]);
    let mut table = Table::of(serde_json::from_str(&file.to_string()).unwrap());
    assert_eq!(table.perform(&Check(proof(1)), 99_000), Ok(ANNA));
}

#[test]
fn link_works_once_and_for_one_minute() {
    let (mut table, early, late) = (Table::default(), proof(1).header, proof(2).header);
    table.add_link(early, ANNA, 0);
    table.add_link(late, ANNA, 0);
    assert_eq!(table.perform(&RedeemLink(early), 59_000), Ok(ANNA));
    assert_eq!(table.perform(&RedeemLink(early), 59_000), UNKNOWN);
    assert_eq!(table.perform(&RedeemLink(late), 60_000), UNKNOWN);
}

#[test]
fn further_session_replaces_the_least_recently_used_one_of_its_token() {
    let mut table = two_sessions(NONE);
    for number in 3..=65 {
        table.begin(session(number, ANNA, NONE, number.into()));
    }
    assert_eq!(table.perform(&Touch(proof(1)), 1_000), Ok(ANNA));
    table.begin(session(66, ANNA, NONE, 1_000));
    let owners = [1, 2, 3, 4].map(|number| table.perform(&Check(proof(number)), 1_000));
    assert_eq!(owners, [Ok(ANNA), Ok(BEN), UNKNOWN, Ok(ANNA)]);
}
