//! Access: a sample of each command about it, with every field, and a snapshot of a closed cluster.

use holm_model::access::{AccessMode, AccessRole};
use holm_model::command::*;
use holm_model::secret::{Certificate, Digest, Secret};
use holm_model::*;

use super::{committed, entry, uuid};

fn admitted() -> AddNode {
    AddNode { name: "node2".into(), peer_addr: "10.0.0.2:7461".into(), api_addr: "10.0.0.2:7460".into() }
}

fn set_mode(mode: AccessMode) -> Command {
    Command::SetAccessMode(SetAccessMode { mode })
}

pub fn commands() -> Vec<Command> {
    let (token, secret, expected) = (JoinTokenId(uuid(70)), Digest([7; 32]), Some(Revision(3)));
    vec![
        Command::SetAuthority(SetAuthority {
            certificate: Certificate::new(vec![0x30, 0x82]),
            key: Secret::new(vec![0x30, 0x81]),
        }),
        Command::SetNodeKey(SetNodeKey { node: NodeId(1), key: Digest([1; 32]) }),
        set_mode(AccessMode::Closed),
        Command::CreateJoinToken(CreateJoinToken {
            id: token,
            secret,
            ttl_ms: 3_600_000,
            uses: 3,
            replaces: None,
            for_cells: false,
        }),
        Command::AdmitNode(AdmitNode { add: admitted(), key: Digest([2; 32]), token, secret }),
        Command::DeleteJoinToken(DeleteJoinToken { id: token, expected }),
        Command::CreateAccessToken(CreateAccessToken {
            name: "ci".into(),
            secret: Digest([8; 32]),
            role: AccessRole::Operator,
            project: Some("shop".into()),
            ttl_ms: Some(86_400_000),
            cells: Vec::new(),
            person: None,
            is_service: false,
        }),
        Command::DeleteAccessToken(DeleteAccessToken { name: "ci".into(), expected }),
    ]
}

#[test]
fn events_tell_the_project_of_a_record_after_its_deletion_from_version_4_on() {
    let samples = || super::samples().into_iter().chain(super::projects::commands());
    let named = |name: &str| samples().find(|command| command.name() == name).expect("there is a sample");
    let keypair =
        || super::networks::commands().into_iter().filter(|command| command.name().ends_with("Keypair"));
    for (rules, expected) in [(4, None), (5, Some("shop"))] {
        let mut state = State::default();
        for command in [named("InitCluster"), named("CreateProject")].into_iter().chain(keypair()) {
            let mut entry = Entry { rules, ..entry(command) };
            entry.proposal.key = None;
            if entry.proposal.command.name().ends_with("Keypair") {
                "shop".clone_into(&mut entry.proposal.actor.project);
            }
            apply(&mut state, &entry);
        }
        let event::Since::Events(events) = state.events.since(Revision(0)) else { panic!("all are kept") };
        let of_keypairs = events.iter().filter(|event| event.kind == Kind::Keypair);
        let projects: Vec<_> = of_keypairs.map(|event| event.project.as_deref()).collect();
        assert!(!projects.is_empty() && projects.iter().all(|project| *project == expected), "{projects:?}");
        if rules == 5 {
            let bytes = snapshot::encode(&state);
            let committed = committed("snapshot-events-of-projects.mp", &bytes);
            assert_eq!(snapshot::decode(&committed).unwrap(), state);
            assert_eq!(bytes, committed);
        }
    }
}

#[test]
fn a_snapshot_of_a_closed_cluster_is_read_and_written_as_ever() {
    let init = super::samples().into_iter().find(|command| matches!(command, Command::InitCluster(_)));
    let project = super::projects::commands().into_iter().take(1);
    let is_delete = |command: &Command| command.name().starts_with("Delete");
    let access = commands().into_iter().filter(|command| !is_delete(command));
    let mut state = State::default();
    for command in init.into_iter().chain(project).chain(access) {
        let mut entry = Entry { rules: 4, ..entry(command) };
        entry.proposal.key = None;
        let applied = apply(&mut state, &entry);
        assert!(matches!(applied.reply, Reply::Done(_)), "{:?}: {:?}", entry.proposal.command, applied.reply);
        invariant::check(&state).unwrap();
    }
    let bytes = snapshot::encode(&state);
    let committed = committed("snapshot-7.mp", &bytes);
    assert_eq!(snapshot::decode(&committed).unwrap(), state);
    assert_eq!(bytes, committed);
}
