//! The addresses and secrets that a cell keeps for its top.

use holm_model::access::Rotation;
use holm_model::cell::Top;
use holm_model::command::{SetTop, TopLinkChange};
use holm_model::secret::{Digest, Secret};
use holm_model::{ClusterId, Command, State};
use uuid::Uuid;

use crate::members::{tell, three};

pub fn cell() -> State {
    let top = Top {
        id: ClusterId(Uuid::from_u128(77)),
        name: "hq".into(),
        cell: "berlin".into(),
        addresses: vec!["hq:1".into()],
        fingerprint: None,
        secret: Secret::new(vec![0]),
        common: Default::default(),
    };
    let mut state = three();
    tell(&mut state, Command::SetTop(SetTop { top: Some(top) })).unwrap();
    state
}

fn accepts(state: &mut State, change: TopLinkChange) -> bool {
    tell(state, Command::ChangeTopLink(change)).is_ok()
}

fn follow(nodes: &str, standby: &str) -> TopLinkChange {
    let list = |text: &str| -> Vec<String> { text.split_whitespace().map(str::to_owned).collect() };
    TopLinkChange::Follow { nodes: list(nodes), standby: list(standby), fingerprint: None }
}

#[test]
fn names_of_former_nodes_and_a_given_address_are_kept() {
    let mut state = cell();
    assert!(accepts(&mut state, follow("hq:1 192.0.2.1:1", "spare:1")));
    assert!(accepts(
        &mut state,
        TopLinkChange::Reconnect { address: "192.0.2.9:1".into(), fingerprint: None, secret: None }
    ));
    assert!(accepts(&mut state, follow("192.0.2.2:1", "")));
    assert_eq!(state.top.unwrap().addresses, ["192.0.2.9:1", "192.0.2.2:1", "hq:1"]);
}

#[test]
fn second_rotation_finishes_the_prepared_secret_and_then_replaces_it() {
    let prepare = |byte: u8| TopLinkChange::PrepareSecret(Secret::new(vec![byte]));
    let confirm = |byte: u8| TopLinkChange::ConfirmSecret(Digest::of(&[byte]));
    let mut state = cell();
    state.top_link.renewal.is_due = true;
    assert!(accepts(&mut state, prepare(1)));
    state.top_link.renewal.is_due = true;
    assert!(!accepts(&mut state, prepare(2)) && !accepts(&mut state, confirm(2)));
    assert!(accepts(&mut state, confirm(1)) && state.top_link.renewal.is_pending());
    assert!(accepts(&mut state, prepare(2)) && accepts(&mut state, confirm(2)));
    assert!(!state.top_link.renewal.is_pending());
    assert_eq!(state.top.unwrap().secret.reveal(), [2]);
}

#[test]
fn reconnection_completes_a_renewal_only_after_the_authority_was_replaced() {
    for needs_authority in [true, false] {
        let mut state = cell();
        state.access.rotation =
            Some(Rotation { needs_authority, nodes: state.nodes.keys().copied().collect() });
        state.top_link.renewal.is_due = true;
        let secret = Some(Secret::new(vec![1]));
        assert!(accepts(
            &mut state,
            TopLinkChange::Reconnect { address: "hq:1".into(), fingerprint: None, secret }
        ));
        assert_eq!(state.top_link.renewal.is_pending(), needs_authority);
    }
}
