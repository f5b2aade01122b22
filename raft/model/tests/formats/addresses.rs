//! The policy for new addresses.

use holm_model::command::SetClusterPolicy;
use holm_model::*;

use super::{check_snapshot, committed, entry};

#[test]
fn fixed_addresses_are_read_and_written_unchanged() {
    let policy = SetClusterPolicy { fixed_addresses: Some(true), ..SetClusterPolicy::default() };
    let entry = entry(Command::SetClusterPolicy(policy));
    let bytes = committed("entry-SetClusterPolicy-addresses.mp", &entry.encode());
    assert_eq!((entry.encode(), Entry::decode(&bytes).unwrap()), (bytes, entry));
    let mut state = State::default();
    state.policy.fixed_addresses = true;
    check_snapshot("snapshot-addresses.mp", &state);
}
