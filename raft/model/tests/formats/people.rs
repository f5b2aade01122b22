//! The commands and records of people, and of tokens with limits to cells.

use holm_model::access::{AccessRole, Grant, Identity, SessionLimits, Sso};
use holm_model::cell::CellSummary;
use holm_model::command::*;
use holm_model::scheduling::{Operator, Requirement};
use holm_model::secret::{Digest, Secret};
use holm_model::*;

use super::screens::check;
use super::{cells, entry, trouble, uuid};

const ISSUER: &str = "https://id.example.com";
const ANNA: &str = "anna@example.com";

pub fn sso() -> Sso {
    Sso {
        issuer: ISSUER.into(),
        client_id: "holm".into(),
        client_secret: Some(Secret::new(b"secret".to_vec())),
        ca_certificate: Some("certificate".into()),
        scopes: vec!["email".into()],
        groups_claim: "groups".into(),
        groups_separator: None,
        key: Secret::new(vec![1; Sso::KEY_BYTES]),
    }
}

pub fn commands() -> Vec<Command> {
    vec![PeopleChange::SetSso(sso()).into()]
}

fn north() -> Vec<Requirement> {
    vec![Requirement { key: "region".into(), operator: Operator::In, values: vec!["north".into()] }]
}

fn token(name: &str, role: AccessRole, cells: Vec<Requirement>) -> Command {
    let secret = Digest::of(name.as_bytes());
    Command::CreateAccessToken(CreateAccessToken {
        name: name.into(),
        secret,
        role,
        project: None,
        ttl_ms: None,
        cells,
        person: None,
        is_service: false,
    })
}

/// Commands that leave a record, with the names of their files.
fn history() -> Vec<(&'static str, Command)> {
    let grant = Grant { role: AccessRole::Support, project: Some("default".into()), cells: north() };
    let identity = Identity {
        issuer: ISSUER.into(),
        subject: "17".into(),
        name: "Anna".into(),
        email: Some(ANNA.into()),
        is_email_unverified: false,
        groups: ["desk".to_owned()].into(),
        full_name: None,
        user_name: None,
    };
    let sign_in = SignIn { identity, new_id: uuid(90), attempt: Digest([2; 32]), secret: Digest([3; 32]) };
    let limits = SessionLimits { idle_ms: Some(60_000), total_ms: Some(3_600_000) };
    vec![
        ("map", PeopleChange::MapGroup { group: "desk".into(), grant }.into()),
        ("sign-in", PeopleChange::SignIn(sign_in).into()),
        ("limits", PeopleChange::SetSessionLimits(limits).into()),
        ("cells", token(ANNA, AccessRole::Administrator, north())),
        ("support", token("ben", AccessRole::Support, Vec::new())),
        ("remove", PeopleChange::Remove { name: "ben".into(), new_id: uuid(91), unowned: None }.into()),
    ]
}

#[test]
fn commands_need_version_9_and_are_written_unchanged() {
    for (name, command) in history() {
        check(name, command);
    }
    check("remove-sso", PeopleChange::RemoveSso.into());
    check("unmap", PeopleChange::UnmapGroup { group: "desk".into() }.into());
    check("end", PeopleChange::EndSignIn { secret: Digest([3; 32]) }.into());
    check("readmit", PeopleChange::Readmit { name: "ben".into() }.into());
    let report = ReportCell {
        leadership: Revision(40),
        cell: ClusterId(uuid(1)),
        up: true,
        summary: Some(CellSummary { version: Some(9), ..Default::default() }),
        known: Revision(7),
        vms: Vec::new(),
        gone: Vec::new(),
        common: None,
    };
    let summary = Some(CellSummary { interval_s: Some(120), ..Default::default() });
    check("interval", Command::ReportCell(ReportCell { summary, ..report.clone() }));
    check("version", Command::ReportCell(report));
    let mut vm = cells::requested(93, "till");
    vm.demands.is_confined = true;
    check("confined", Command::CreateCellVms(CreateCellVms { vms: vec![vm] }));
}

#[test]
fn only_new_kinds_of_tokens_need_version_9() {
    let needs = |name| token(name, AccessRole::Reader, Vec::new()).needs_version();
    assert_eq!((needs("anna"), needs(ANNA)), (3, 9));
}

#[test]
fn records_are_read_and_written_unchanged() {
    let join = Command::CreateJoinToken(CreateJoinToken {
        id: JoinTokenId(uuid(92)),
        secret: Digest([4; 32]),
        ttl_ms: 60_000,
        uses: 1,
        replaces: None,
        for_cells: true,
    });
    let mut state = State::default();
    let begin = trouble::in_trouble().into_iter().take(1).chain(commands());
    for command in begin.chain(history().into_iter().map(|(_, it)| it)).chain([join]) {
        let mut entry = Entry { rules: 10, ..entry(command) };
        (entry.proposal.key, entry.proposal.seen) = (None, state.revision);
        entry.proposal.actor.name = ANNA.into();
        let reply = apply(&mut state, &entry).reply;
        assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
    }
    cells::check("snapshot-people.mp", &state);
}
