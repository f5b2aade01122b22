//! The addresses of a top and the secrets of its cells.

use holm_model::command::TopLinkChange;
use holm_model::secret::{Digest, Secret};
use holm_model::top_link::{SecretRenewal, TopAddresses, TopLink};
use holm_model::{ClusterId, Command, Entry, State};

use super::{cells, committed, entry, uuid};

fn addresses() -> Vec<String> {
    vec!["top:7460".to_owned()]
}

fn secret() -> Secret {
    Secret::new(vec![1])
}

pub fn commands() -> Vec<Command> {
    vec![Command::ChangeTopLink(TopLinkChange::SetStandby(addresses()))]
}

#[test]
fn changes_are_read_and_written_unchanged() {
    let digest = Digest::of(b"a");
    let fingerprint = Some(digest);
    for (name, change) in [
        (
            "replace",
            TopLinkChange::ReplaceSecret { cell: ClusterId(uuid(1)), former: digest, secret: digest },
        ),
        ("follow", TopLinkChange::Follow { nodes: addresses(), standby: addresses(), fingerprint }),
        (
            "reconnect",
            TopLinkChange::Reconnect { address: "top:1".into(), fingerprint, secret: Some(secret()) },
        ),
        ("prepare", TopLinkChange::PrepareSecret(secret())),
        ("confirm", TopLinkChange::ConfirmSecret(digest)),
    ] {
        let entry = entry(Command::ChangeTopLink(change));
        let committed = committed(&format!("entry-ChangeTopLink-{name}.mp"), &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn link_is_read_and_written_unchanged() {
    let mut state = State::default();
    let TopLink { standby, addresses: known, renewal } = &mut state.top_link;
    *standby = addresses();
    *known = TopAddresses {
        given: Some("top:1".into()),
        nodes: addresses(),
        standby: addresses(),
        former_names: addresses(),
    };
    *renewal = SecretRenewal { is_due: true, next: Some(secret()), former: vec![secret()] };
    cells::check("snapshot-top-link.mp", &state);
}
