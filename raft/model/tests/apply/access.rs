//! Rules of apply about access: when a cluster can be closed, which nodes it admits, and which tokens it accepts.

use holm_model::access::{AccessMode, AccessRole};
use holm_model::command::*;
use holm_model::node::Node;
use holm_model::secret::{Certificate, Digest, Secret};
use holm_model::*;
use holm_wording::Worded;
use uuid::Uuid;

const HOUR_MS: u64 = 3_600_000;
const TOKEN: JoinTokenId = JoinTokenId(Uuid::from_u128(7));
const SECRET: Digest = Digest([7; 32]);

fn add(n: u64) -> AddNode {
    AddNode { name: format!("n{n}"), peer_addr: format!("h{n}:1"), api_addr: format!("h{n}:2") }
}

fn key(n: u8) -> Digest {
    Digest([n; 32])
}

pub fn tell_at(state: &mut State, at: u64, command: Command) -> Result<Outcome, String> {
    let actor = Actor { name: "admin".into(), project: "default".into() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let applied = apply(state, &Entry::new(Timestamp(at), proposal));
    invariant::check(state).unwrap();
    match applied.reply {
        Reply::Done(done) => Ok(done.outcome),
        Reply::Rejected(reason) => Err(reason.worded()),
        Reply::Duplicate(_) => unreachable!("no keys here"),
    }
}

pub fn tell(state: &mut State, command: Command) -> Result<Outcome, String> {
    tell_at(state, 1_000, command)
}

pub fn refusal(state: &mut State, command: Command) -> String {
    tell(state, command).expect_err("it is refused")
}

fn set_mode(mode: AccessMode) -> Command {
    Command::SetAccessMode(SetAccessMode { mode })
}

fn authority() -> Command {
    Command::SetAuthority(SetAuthority {
        certificate: Certificate::new(b"certificate".to_vec()),
        key: Secret::new(b"key".to_vec()),
    })
}

fn set_key(node: u64, n: u8) -> Command {
    Command::SetNodeKey(SetNodeKey { node: NodeId(node), key: key(n) })
}

fn join_token(uses: u32) -> Command {
    Command::CreateJoinToken(CreateJoinToken {
        id: TOKEN,
        secret: SECRET,
        ttl_ms: HOUR_MS,
        uses,
        replaces: None,
        for_cells: false,
    })
}

fn admit(node: u64, n: u8) -> AdmitNode {
    AdmitNode { add: add(node), key: key(n), token: TOKEN, secret: SECRET }
}

pub fn access_token(name: &str) -> CreateAccessToken {
    let secret = Digest::of(name.as_bytes());
    CreateAccessToken {
        name: name.into(),
        secret,
        role: AccessRole::Operator,
        project: None,
        ttl_ms: None,
        cells: Vec::new(),
        person: None,
        is_service: false,
    }
}

/// Two nodes, of which neither has a key.
fn open_cluster() -> State {
    let mut state = State::default();
    let (cluster, name) = (ClusterId(Uuid::from_u128(1)), "c".into());
    tell(&mut state, Command::InitCluster(InitCluster { cluster, name, first_node: add(1) })).unwrap();
    tell(&mut state, Command::AddNode(add(2))).unwrap();
    state
}

fn closed_cluster() -> State {
    let mut state = open_cluster();
    for command in [authority(), set_key(1, 1), set_key(2, 2), set_mode(AccessMode::Closed)] {
        tell(&mut state, command).unwrap();
    }
    state
}

#[test]
fn a_cluster_is_closed_only_when_every_node_has_a_key_and_there_is_an_authority() {
    let mut state = open_cluster();
    tell(&mut state, set_mode(AccessMode::Switching)).unwrap();
    tell(&mut state, set_key(1, 1)).unwrap();
    let refused = refusal(&mut state, set_mode(AccessMode::Closed));
    assert!(refused.contains("no key yet: n2."), "{refused}");
    tell(&mut state, set_key(2, 2)).unwrap();
    let refused = refusal(&mut state, set_mode(AccessMode::Closed));
    assert_eq!(refused, "the cluster has no certificate authority yet. Try again in a moment");
    tell(&mut state, authority()).unwrap();
    tell(&mut state, set_mode(AccessMode::Closed)).unwrap();
    assert_eq!(state.access.mode, AccessMode::Closed);
}

#[test]
fn a_cluster_has_one_authority_for_ever() {
    let mut state = closed_cluster();
    let before = state.access.clone();
    assert!(refusal(&mut state, authority()).contains("already has a certificate authority"));
    assert_eq!(state.access, before);
}

#[test]
fn no_two_nodes_have_the_same_key() {
    let mut state = closed_cluster();
    assert_eq!(refusal(&mut state, set_key(2, 1)), "key: already belongs to node `n1`");
    tell(&mut state, set_key(2, 2)).expect("its own again");
    tell(&mut state, set_key(2, 3)).expect("a new one");
    assert_eq!(state.nodes[&NodeId(2)].key, Some(key(3)));
}

#[test]
fn a_closed_cluster_admits_nodes_by_token_only() {
    let mut state = closed_cluster();
    assert!(refusal(&mut state, Command::AddNode(add(3))).contains("`holm node token create`"));
    let unknown = refusal(&mut state, Command::AdmitNode(admit(3, 3)));
    tell(&mut state, join_token(1)).unwrap();
    let wrong = AdmitNode { secret: Digest([8; 32]), ..admit(3, 3) };
    assert_eq!(refusal(&mut state, Command::AdmitNode(wrong)), unknown, "a wrong secret tells nothing");
    assert_eq!(tell(&mut state, Command::AdmitNode(admit(3, 3))), Ok(Outcome::Node(NodeId(3))));
    assert_eq!(state.nodes[&NodeId(3)].key, Some(key(3)));
}

#[test]
fn a_join_token_admits_as_many_nodes_as_it_was_made_for() {
    let mut state = closed_cluster();
    tell(&mut state, join_token(2)).unwrap();
    for node in [3, 4] {
        tell(&mut state, Command::AdmitNode(admit(node, node as u8))).unwrap();
    }
    let refused = refusal(&mut state, Command::AdmitNode(admit(5, 5)));
    assert!(refused.contains("has no uses left"), "{refused}");
}

#[test]
fn a_node_that_did_not_hear_the_answer_is_admitted_once() {
    let mut state = closed_cluster();
    tell(&mut state, join_token(1)).unwrap();
    for _ in 0..2 {
        assert_eq!(tell(&mut state, Command::AdmitNode(admit(3, 3))), Ok(Outcome::Node(NodeId(3))));
    }
    assert_eq!((state.nodes.len(), state.access.join_tokens[&TOKEN].uses_left), (3, 0));
    // Its name alone is no proof.
    let other = Command::AdmitNode(admit(3, 4));
    assert!(refusal(&mut state, other).contains("has no uses left"));
}

#[test]
fn a_refused_node_uses_up_no_token() {
    let mut state = closed_cluster();
    tell(&mut state, join_token(1)).unwrap();
    assert_eq!(refusal(&mut state, Command::AdmitNode(admit(2, 3))), "the node name `n2` is taken");
    assert_eq!(refusal(&mut state, Command::AdmitNode(admit(3, 2))), "key: already belongs to node `n2`");
    assert_eq!(state.access.join_tokens[&TOKEN].uses_left, 1);
}

#[test]
fn an_expired_join_token_admits_nobody_and_is_forgotten_when_the_next_is_made() {
    let mut state = closed_cluster();
    tell(&mut state, join_token(1)).unwrap();
    let end = 1_000 + HOUR_MS;
    let refused = tell_at(&mut state, end, Command::AdmitNode(admit(3, 3))).expect_err("too late");
    assert!(refused.contains("has expired"), "{refused}");
    tell_at(&mut state, end - 1, Command::AdmitNode(admit(3, 3))).expect("just in time");
    let id = JoinTokenId(Uuid::from_u128(8));
    let next =
        CreateJoinToken { id, secret: SECRET, ttl_ms: HOUR_MS, uses: 1, replaces: None, for_cells: false };
    tell_at(&mut state, end, Command::CreateJoinToken(next)).unwrap();
    assert_eq!(state.access.join_tokens.keys().collect::<Vec<_>>(), [&id]);
}

#[test]
fn a_cluster_without_an_authority_makes_no_join_tokens() {
    let refused = refusal(&mut open_cluster(), join_token(1));
    assert!(refused.starts_with("the cluster has no certificate authority yet"), "{refused}");
}

#[test]
fn a_clock_that_is_set_shortens_no_token() {
    const YEARS_MS: i64 = 11 * 365 * 24 * 3_600_000;
    let mut state = closed_cluster();
    tell(&mut state, join_token(1)).unwrap();
    let create = CreateAccessToken { ttl_ms: Some(HOUR_MS), ..access_token("ci") };
    tell(&mut state, Command::CreateAccessToken(create)).unwrap();
    let begin = BeginLeadership { node: NodeId(1), term: 1, incarnation: Incarnation(Uuid::from_u128(9)) };
    tell(&mut state, Command::BeginLeadership(begin)).unwrap();
    let leadership = state.revision;
    tell(&mut state, Command::SetClock(SetClock { leadership, by_ms: YEARS_MS })).unwrap();
    let end = Timestamp(1_000 + HOUR_MS + YEARS_MS as u64);
    assert_eq!(state.access.join_tokens[&TOKEN].expires_at, end);
    assert_eq!(state.access.access_tokens["ci"].expires_at, Some(end));
}

#[test]
fn an_access_token_is_found_by_its_secret_until_it_is_deleted() {
    let mut state = open_cluster();
    tell(&mut state, Command::CreateAccessToken(access_token("ci"))).unwrap();
    let name = |state: &State| state.access.token_of(Digest::of(b"ci")).map(|token| token.name.clone());
    assert_eq!(name(&state).as_deref(), Some("ci"));
    assert_eq!(
        refusal(&mut state, Command::CreateAccessToken(access_token("ci"))),
        "the access token name `ci` is taken"
    );
    tell(&mut state, Command::DeleteAccessToken(DeleteAccessToken { name: "ci".into(), expected: None }))
        .unwrap();
    assert_eq!(name(&state), None);
}

#[test]
fn the_name_of_an_expired_access_token_may_be_used_again() {
    let mut state = open_cluster();
    let create = |secret: u8| {
        let secret = Digest([secret; 32]);
        Command::CreateAccessToken(CreateAccessToken { ttl_ms: Some(10), secret, ..access_token("ci") })
    };
    tell_at(&mut state, 0, create(1)).unwrap();
    assert!(tell_at(&mut state, 9, create(2)).is_err());
    tell_at(&mut state, 10, create(2)).expect("the first has expired");
    assert_eq!(state.access.token_of(Digest([1; 32])), None);
}

#[test]
fn access_tokens_with_contradictory_or_missing_parts_are_refused() {
    let mut state = open_cluster();
    let shop = || Some("shop".to_owned());
    let cases = [
        (access_token("admin"), "name: cannot be `admin`"),
        (access_token("a/b"), "name: contains '/'"),
        (CreateAccessToken { project: shop(), ..access_token("a") }, "there is no project `shop`"),
        (CreateAccessToken { ttl_ms: Some(0), ..access_token("a") }, "ttl_s: must be between 1 second and"),
        (
            CreateAccessToken {
                project: Some("default".into()),
                role: AccessRole::Administrator,
                ..access_token("a")
            },
            "project: cannot be combined with the administrator role",
        ),
    ];
    for (create, expected) in cases {
        let refused = refusal(&mut state, Command::CreateAccessToken(create));
        assert!(refused.starts_with(expected), "{refused}");
    }
}

#[test]
fn a_project_stays_while_an_access_token_belongs_to_it() {
    let mut state = open_cluster();
    let id = ProjectId(Uuid::from_u128(5));
    let create = CreateProject { id, name: "shop".into(), description: String::new() };
    tell(&mut state, Command::CreateProject(create)).unwrap();
    let token = CreateAccessToken { project: Some("shop".into()), ..access_token("till") };
    tell(&mut state, Command::CreateAccessToken(token)).unwrap();
    let delete = Command::DeleteProject(DeleteProject { id, expected: None });
    assert_eq!(refusal(&mut state, delete), "the project `shop` is in use by access token till");
}

#[test]
fn the_authoritys_key_is_in_no_event_and_no_debug_output() {
    let mut state = closed_cluster();
    tell(&mut state, join_token(1)).unwrap();
    let shown = format!("{:?}{:?}", state, authority());
    assert!(shown.contains("Secret(…)") && !shown.contains("[107, 101, 121]"), "{shown}");
}

fn fingerprint(state: &State) -> Digest {
    state.access.authority.as_ref().expect("the cluster has an authority").certificate.fingerprint()
}

fn replace_authority(state: &State, name: &str) -> Command {
    Command::ReplaceAuthority(ReplaceAuthority {
        former: fingerprint(state),
        certificate: Certificate::new(name.as_bytes().to_vec()),
        key: Secret::new(b"key".to_vec()),
        voucher: Some(Certificate::new(b"voucher".to_vec())),
    })
}

#[test]
fn rotation_ends_when_the_authority_and_the_key_of_every_node_are_replaced() {
    let mut state = closed_cluster();
    tell(&mut state, join_token(1)).unwrap();
    let early = replace_authority(&state, "second");
    assert_eq!(
        refusal(&mut state, early),
        "no key rotation is waiting to replace this certificate authority"
    );
    tell(&mut state, Command::RotateKeys(RotateKeys {})).unwrap();
    tell(&mut state, set_key(1, 1)).expect("its present key again");
    tell(&mut state, set_key(1, 3)).unwrap();
    let replace = replace_authority(&state, "second");
    tell(&mut state, replace.clone()).unwrap();
    assert!(refusal(&mut state, replace).contains("no key rotation is waiting"), "it was made twice");
    assert!(state.access.join_tokens.is_empty(), "a join token names the former authority");
    let authority = state.access.authority.clone().unwrap();
    assert_eq!(authority.former.unwrap().certificate.der(), b"certificate");
    let waits_for = state.access.rotation.clone().unwrap().nodes;
    assert_eq!(waits_for, [NodeId(2)].into());
    tell(&mut state, set_key(2, 4)).unwrap();
    assert_eq!(state.access.rotation, None);
}

#[test]
fn rotation_does_not_wait_for_a_node_that_was_removed() {
    let mut state = closed_cluster();
    let node = NodeId(1);
    let up = Node { up: true, ..state.nodes[&node].clone() };
    state.nodes.insert(node, up);
    tell(&mut state, Command::RotateKeys(RotateKeys {})).unwrap();
    let replace = replace_authority(&state, "second");
    tell(&mut state, replace).unwrap();
    tell(&mut state, set_key(1, 3)).unwrap();
    let remove = RemoveNode { node: NodeId(2), confirm_node_off: true };
    tell(&mut state, Command::RemoveNode(remove)).unwrap();
    assert_eq!(state.access.rotation, None);
}

#[test]
fn open_cluster_has_no_keys_to_replace() {
    let mut state = open_cluster();
    assert!(refusal(&mut state, Command::RotateKeys(RotateKeys {})).contains("holm access close"));
    let mut state = closed_cluster();
    tell(&mut state, Command::RotateKeys(RotateKeys {})).unwrap();
    let early = refusal(&mut state, set_mode(AccessMode::Open));
    assert!(
        early.contains("replacing its certificate authority"),
        "a stolen one would stay in force: {early}"
    );
    let replace = replace_authority(&state, "second");
    tell(&mut state, replace).unwrap();
    tell(&mut state, set_mode(AccessMode::Open)).unwrap();
    assert_eq!(state.access.rotation, None);
}

#[test]
fn certificate_belongs_to_one_access_token() {
    let mut state = closed_cluster();
    let secret = Digest::of(b"the certificate of ann");
    let token = |name: &str| Command::CreateAccessToken(CreateAccessToken { secret, ..access_token(name) });
    tell(&mut state, token("ann")).unwrap();
    let refused = refusal(&mut state, token("ann2"));
    assert_eq!(
        refused,
        "certificate: already belongs to access token `ann`. Delete that token first with `holm access token delete ann`"
    );
}
