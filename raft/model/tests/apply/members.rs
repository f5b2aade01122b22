//! Rules of apply about members: a node that takes the place of another, a witness, and the record of who votes.

use holm_model::access::Replacement;
use holm_model::command::*;
use holm_model::policy::SchedulerPolicy;
use holm_model::secret::{Certificate, Digest, Secret};
use holm_model::*;
use holm_wording::Worded;
use uuid::Uuid;

use crate::reports;

const LEADERSHIP: Revision = Revision(2);
const SECRET: Digest = Digest([7; 32]);

pub fn add(name: &str, host: u64) -> AddNode {
    AddNode { name: name.into(), peer_addr: format!("h{host}:1"), api_addr: format!("h{host}:2") }
}

pub fn tell(state: &mut State, command: Command) -> Result<Outcome, String> {
    let actor = Actor { name: "admin".into(), project: "default".into() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let before = state.clone();
    let applied = apply(state, &Entry::new(Timestamp(1_000), proposal));
    invariant::check(state).unwrap();
    match applied.reply {
        Reply::Done(done) => Ok(done.outcome),
        Reply::Rejected(reason) => {
            assert!(
                state.nodes == before.nodes && state.events == before.events,
                "a refusal changes nothing"
            );
            Err(reason.worded())
        }
        Reply::Duplicate(_) => unreachable!("no keys here"),
    }
}

pub fn report(n: u64) -> Command {
    let report = reports::empty(BootId(Uuid::from_u128(n.into())));
    let AddNode { peer_addr, api_addr, .. } = add("", n);
    Command::ReportNode(ReportNode { node: NodeId(n), sequence: 1, peer_addr, api_addr, report })
}

pub fn set_up(node: u64, up: bool) -> Command {
    Command::SetNodeUp(SetNodeUp { leadership: LEADERSHIP, node: NodeId(node), up })
}

/// Nodes `a`, `b` and `c`, all up.
pub fn three() -> State {
    let mut state = State::default();
    let (cluster, name) = (ClusterId(Uuid::from_u128(1)), "test".into());
    let history = [
        Command::InitCluster(InitCluster { cluster, name, first_node: add("a", 1) }),
        Command::BeginLeadership(BeginLeadership {
            node: NodeId(1),
            term: 1,
            incarnation: Incarnation(Uuid::from_u128(2)),
        }),
        Command::AddNode(add("b", 2)),
        Command::AddNode(add("c", 3)),
    ];
    history.into_iter().chain((1..=3).flat_map(|n| [report(n), set_up(n, true)])).for_each(|command| {
        tell(&mut state, command).unwrap();
    });
    state
}

fn replace(name: &str, host: u64) -> Command {
    let replaces = Some(Replacement { node: NodeId(3), confirm_node_off: false });
    Command::AddMember(AddMember {
        admission: Admission::Open { add: add(name, host), replaces },
        witness: false,
    })
}

#[test]
fn a_replacement_removes_the_old_node_and_adds_the_new_one_in_one_entry() {
    let mut state = three();
    let label = UpdateNode {
        node: NodeId(3),
        labels: [("rack".to_owned(), Some("2".to_owned()))].into(),
        taints: None,
        traits: None,
        inventory: [].into(),
        expected: None,
    };
    tell(&mut state, Command::UpdateNode(label)).unwrap();
    let aggregate = CreateAggregate {
        id: AggregateId(Uuid::from_u128(5)),
        name: "bow".into(),
        nodes: [NodeId(3)].into(),
        metadata: [].into(),
    };
    tell(&mut state, Command::CreateAggregate(aggregate)).unwrap();
    state.scheduler = SchedulerPolicy { isolated_nodes: vec!["3".into()], ..Default::default() }.into();
    let refused = tell(&mut state, replace("c", 3)).unwrap_err();
    assert!(refused.contains("node `c` is up") && refused.contains("`holm node remove c`"), "{refused}");
    tell(&mut state, set_up(3, false)).unwrap();
    let refused = tell(&mut state, replace("d", 3)).unwrap_err();
    assert!(refused.contains("Join with `--name c`"), "{refused}");
    let refused = tell(&mut state, replace("c", 2)).unwrap_err();
    assert!(refused.contains("the address of node `b`"), "{refused}");
    assert_eq!(tell(&mut state, replace("c", 3)), Ok(Outcome::Node(NodeId(4))), "it takes the address, too");
    assert_eq!(state.nodes.keys().copied().collect::<Vec<_>>(), [NodeId(1), NodeId(2), NodeId(4)]);
    let node = &state.nodes[&NodeId(4)];
    assert_eq!((node.name.as_str(), node.labels["rack"].as_str()), ("c", "2"));
    assert!(state.aggregates.values().all(|aggregate| aggregate.nodes.iter().eq([&NodeId(4)])));
    assert_eq!(state.scheduler.isolated_nodes, ["4"]);
    let refused = tell(&mut state, replace("c", 9)).unwrap_err();
    assert_eq!(refused, "the node name `c` is taken", "the old node was replaced once");
}

#[test]
fn a_join_token_stands_for_the_place_of_a_node() {
    let mut state = three();
    let authority = SetAuthority { certificate: Certificate::new(vec![1]), key: Secret::new(vec![2]) };
    tell(&mut state, Command::SetAuthority(authority)).unwrap();
    let id = JoinTokenId(Uuid::from_u128(7));
    let replaces = Some(Replacement { node: NodeId(3), confirm_node_off: false });
    let token = |uses| {
        Command::CreateJoinToken(CreateJoinToken {
            for_cells: false,
            id,
            secret: SECRET,
            ttl_ms: 1_000,
            uses,
            replaces,
        })
    };
    assert!(tell(&mut state, token(1)).unwrap_err().contains("is up"));
    tell(&mut state, set_up(3, false)).unwrap();
    assert!(tell(&mut state, token(2)).unwrap_err().contains("must be 1"));
    tell(&mut state, token(1)).unwrap();
    let admit = |name: &str| AdmitNode { add: add(name, 3), key: Digest([4; 32]), token: id, secret: SECRET };
    assert!(tell(&mut state, Command::AdmitNode(admit("d"))).unwrap_err().contains("`--name c`"));
    for _ in 0..2 {
        assert_eq!(tell(&mut state, Command::AdmitNode(admit("c"))), Ok(Outcome::Node(NodeId(4))));
    }
    assert!(!state.nodes.contains_key(&NodeId(3)));
}

#[test]
fn a_witness_takes_no_vm() {
    let mut state = three();
    let admission = Admission::Open { add: add("w", 4), replaces: None };
    tell(&mut state, Command::AddMember(AddMember { admission, witness: true })).unwrap();
    tell(&mut state, report(4)).unwrap();
    tell(&mut state, set_up(4, true)).unwrap();
    let refusal = |node| feasible::compute_status(&state.nodes[&NodeId(node)]);
    assert_eq!(refusal(1), Ok(()));
    assert_eq!(refusal(4), Err(codes::node_is_witness()));
    assert!(!feasible::has_status(&state.nodes[&NodeId(4)]));
}

#[test]
fn events_tell_who_votes() {
    let mut state = three();
    let mut record = |voters: &[u64]| {
        let before = state.revision;
        let voters = voters.iter().copied().map(NodeId).collect();
        tell(&mut state, Command::RecordVoters(RecordVoters { leadership: LEADERSHIP, voters })).unwrap();
        let event::Since::Events(events) = state.events.since(before) else { panic!("they are kept") };
        events
            .iter()
            .map(|event| format!("{} {}: {}", event.name, event.what, event.message.worded()))
            .collect::<Vec<_>>()
    };
    assert_eq!(record(&[1, 2]), Vec::<String>::new(), "the record begins");
    assert_eq!(record(&[1, 2, 3]), ["c promoted: now one of 3 voters"]);
    assert_eq!(record(&[1, 3]), ["b demoted: no longer a voter, because the cluster has enough voters"]);
    tell(&mut state, set_up(3, false)).unwrap();
    let voters = [NodeId(1), NodeId(2)].into();
    tell(&mut state, Command::RecordVoters(RecordVoters { leadership: LEADERSHIP, voters })).unwrap();
    let event::Since::Events(events) = state.events.since(Revision(0)) else { panic!("they are kept") };
    assert!(
        events
            .iter()
            .any(|event| event.message.worded() == "no longer a voter, because the node does not respond")
    );
}
