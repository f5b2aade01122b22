//! The states of earlier releases after generated entries. During an upgrade such a release applies the same log, so each
//! of its states must have the same bytes here. One changed word in `values/src/legacy/` would make two nodes disagree.

use holm_model::*;

use super::golden;

#[test]
fn this_release_applies_every_entry_as_the_first_release_did() {
    replay("history-1.bin");
}

/// Each of these entries has an idempotency key, so the state holds every refusal.
#[test]
fn entries_of_cluster_version_5_store_the_same_sentences() {
    replay("history-5.bin");
}

/// Most of these entries are accepted commands about VMs, their disks and their nodes.
#[test]
fn entries_of_cluster_version_6_change_disks_in_the_same_way() {
    replay("history-6.bin");
}

/// Half of these entries are about backups, and include failed checks.
#[test]
fn entries_of_cluster_version_7_expire_the_same_backups() {
    replay("history-7.bin");
}

/// Most of these entries are accepted commands about VMs, their moves, the trash and backups.
#[test]
fn entries_of_cluster_version_10_keep_their_defaults() {
    replay("history-10.bin");
}

fn replay(file: &str) {
    #[allow(clippy::disallowed_methods, reason = "a test reads its golden files")]
    let bytes = std::fs::read(golden(file)).unwrap();
    // Each entry comes with the beginning of the hash of the state after it, or with an empty text.
    let histories: Vec<Vec<(Entry, String)>> = holm_model::message_pack::decode(&bytes).unwrap();
    for history in histories {
        let mut state = State::default();
        for (entry, expected) in history {
            let applied = apply(&mut state, &entry);
            let is_same = expected.is_empty() || snapshot::hash(&state).starts_with(&expected);
            assert!(is_same, "{:?}: {applied:?}", entry.proposal.command);
        }
    }
}
