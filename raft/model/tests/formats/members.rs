//! Samples about members: who votes, a witness, and a node that takes the place of another.

use std::collections::BTreeSet;

use holm_model::access::{AccessMode, Replacement};
use holm_model::command::*;
use holm_model::secret::Digest;
use holm_model::*;

use super::{committed, entry, uuid};

fn add(n: u64) -> AddNode {
    AddNode { name: format!("m{n}"), peer_addr: format!("10.0.2.{n}:1"), api_addr: format!("10.0.2.{n}:2") }
}

fn replaces() -> Option<Replacement> {
    Some(Replacement { node: NodeId(2), confirm_node_off: true })
}

pub fn commands() -> Vec<Command> {
    let token = AdmitNode {
        add: add(3),
        key: Digest([3; 32]),
        token: JoinTokenId(uuid(71)),
        secret: Digest([9; 32]),
    };
    vec![
        Command::RecordVoters(RecordVoters {
            leadership: Revision(40),
            voters: BTreeSet::from([NodeId(1), NodeId(2)]),
        }),
        Command::AddMember(AddMember { admission: Admission::Token(token), witness: true }),
    ]
}

/// Entries with the fields that [`commands`] leave out, by the names of their files.
pub fn full() -> Vec<(&'static str, Command)> {
    let open = Admission::Open { add: add(2), replaces: replaces() };
    let token = CreateJoinToken {
        id: JoinTokenId(uuid(71)),
        secret: Digest([9; 32]),
        ttl_ms: 3_600_000,
        uses: 1,
        replaces: replaces(),
        for_cells: false,
    };
    vec![
        ("AddMember-full", Command::AddMember(AddMember { admission: open, witness: false })),
        ("CreateJoinToken-full", Command::CreateJoinToken(token)),
    ]
}

#[test]
fn snapshot_of_a_recovered_cluster_with_voters_a_witness_and_a_replacement_is_read_and_written_as_ever() {
    let init = super::samples().into_iter().find(|command| matches!(command, Command::InitCluster(_)));
    let begin = Command::BeginLeadership(BeginLeadership {
        node: NodeId(1),
        term: 1,
        incarnation: Incarnation(uuid(3)),
    });
    let report = super::samples().into_iter().find(|command| matches!(command, Command::ReportNode(_)));
    let leadership = Revision(2);
    let witness = AddMember { admission: Admission::Open { add: add(3), replaces: None }, witness: true };
    let is_authority = |command: &Command| matches!(command, Command::SetAuthority(_));
    let authority = super::access::commands().into_iter().find(is_authority);
    let token = full().into_iter().map(|(_, command)| command).find(|one| one.name() == "CreateJoinToken");
    let voters = BTreeSet::from([NodeId(1), NodeId(2), NodeId(3)]);
    let history = init
        .into_iter()
        .chain([begin])
        .chain(report)
        .chain([
            Command::SetNodeUp(SetNodeUp { leadership, node: NodeId(1), up: true }),
            Command::AddNode(add(2)),
            Command::AddMember(witness),
            Command::RecordVoters(RecordVoters { leadership, voters }),
        ])
        .chain(authority)
        .chain(token);
    let mut state = State::default();
    for command in history {
        let mut entry = Entry { rules: 5, ..entry(command) };
        entry.proposal.key = None;
        let applied = apply(&mut state, &entry);
        assert!(matches!(applied.reply, Reply::Done(_)), "{:?}: {:?}", entry.proposal.command, applied.reply);
        invariant::check(&state).unwrap();
    }
    assert_eq!(state.access.mode, AccessMode::Open);
    begin_generation(
        &mut state,
        Timestamp(1_700_000_100_000),
        &"node `a`".into(),
        false,
        &[NodeId(3)].into(),
    );
    invariant::check(&state).unwrap();
    let bytes = snapshot::encode(&state);
    let committed = committed("snapshot-members.mp", &bytes);
    assert_eq!(snapshot::decode(&committed).unwrap(), state);
    assert_eq!(bytes, committed);
}
