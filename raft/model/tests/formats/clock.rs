//! The dates of tokens: a sample of the command that restores them, and a snapshot that remembers one.

use holm_model::access::AccessRole;
use holm_model::command::*;
use holm_model::secret::Digest;
use holm_model::*;

use super::{check_snapshot, entry};

pub fn commands() -> Vec<Command> {
    vec![Command::SetAgreedClock(SetClock { leadership: Revision(40), by_ms: 25_000 })]
}

#[test]
fn snapshot_with_a_postponed_token_is_read_and_written_unchanged() {
    let begin = super::samples().into_iter().take(2);
    let token = CreateAccessToken {
        name: "ci".into(),
        secret: Digest([1; 32]),
        role: AccessRole::Reader,
        project: None,
        ttl_ms: Some(15_000),
        cells: Vec::new(),
        person: None,
        is_service: false,
    };
    let set = SetClock { leadership: Revision(2), by_ms: 25_000 };
    let mut state = State::default();
    for command in begin.chain([Command::CreateAccessToken(token), Command::SetClock(set)]) {
        let mut entry = Entry { rules: 7, ..entry(command) };
        entry.proposal.key = None;
        apply(&mut state, &entry);
    }
    assert_eq!(state.access.token_dates[&Digest([1; 32])], Timestamp(1_700_000_015_000));
    check_snapshot("snapshot-token-dates.mp", &state);
}
