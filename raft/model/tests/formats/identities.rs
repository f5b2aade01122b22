//! The commands and records of display names, owners of tokens, trusted proxies and the export of the audit log.

use holm_model::access::{
    AccessRole, AuditExport, ClientCertificate, Grant, Identity, LogServer, Sso, UnownedTokens,
};
use holm_model::alert::{AlertKind, Subject};
use holm_model::command::*;
use holm_model::secret::{Certificate, Digest, Secret};
use holm_model::web_name::Proxies;
use holm_model::*;

use super::{cells, committed, entry, people, trouble, uuid};

pub fn commands() -> Vec<Command> {
    let client = ClientCertificate { chain: vec![Certificate::new(vec![2])], key: Secret::new(vec![3]) };
    let authorities = vec![Certificate::new(vec![1])];
    let server = LogServer { host: "logs.example.com".into(), port: 6514, authorities, client: Some(client) };
    vec![AuditExportChange::Set(AuditExport { to_journal: true, server: Some(server) }).into()]
}

fn history() -> Vec<(&'static str, Command)> {
    let identity = Identity {
        issuer: "https://id.example.com".into(),
        subject: "17".into(),
        name: "ozlem".into(),
        email: None,
        is_email_unverified: false,
        groups: ["desk".to_owned()].into(),
        full_name: Some("Özlem Çelik".into()),
        user_name: Some("özlem".into()),
    };
    let sign_in = SignIn { identity, new_id: uuid(90), attempt: Digest([2; 32]), secret: Digest([3; 32]) };
    let (name, person) = ("ozlem".to_owned(), Some("ozlem".to_owned()));
    let token = CreateAccessToken {
        name: "laptop".into(),
        secret: Digest([4; 32]),
        role: AccessRole::Reader,
        project: None,
        ttl_ms: None,
        cells: Vec::new(),
        person: person.clone(),
        is_service: false,
    };
    let proxies = Proxies {
        trusted: vec!["10.0.0.5/32".parse().unwrap()],
        origin: Some("https://holm.example.com".into()),
    };
    let streams = [("n1+1+audit.log".to_owned(), (5, 6))].into();
    vec![
        ("names", PeopleChange::SignIn(sign_in).into()),
        (
            "describe",
            PeopleChange::Describe { name, new_id: uuid(91), display_name: Some("Özlem".into()) }.into(),
        ),
        ("owner", Command::CreateAccessToken(token)),
        ("link", PeopleChange::Link { token: "laptop".into(), person }.into()),
        ("proxies", Command::SetWebName(SetWebName { web: None, proxies })),
        ("advance", AuditExportChange::Advance { receiver: "journal".into(), streams }.into()),
    ]
}

#[test]
fn commands_need_version_10_and_are_written_unchanged() {
    let kinds = [AlertKind::SignInsFailing, AlertKind::AuditExportFailing];
    let raise = kinds.map(|kind| ((kind, Subject::Cluster), "cause".into())).to_vec();
    let alerts = Command::ChangeAlerts(ChangeAlerts { leadership: Revision(40), raise, resolve: Vec::new() });
    for (name, command) in history().into_iter().chain([("access", alerts)]) {
        assert_eq!(command.needs_version(), 10, "{name}");
        let (file, entry) = (format!("entry-{}-{name}.mp", command.name()), entry(command));
        let committed = committed(&file, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn records_are_read_and_written_unchanged() {
    let grant = Grant { role: AccessRole::Reader, project: None, cells: Vec::new() };
    let map = PeopleChange::MapGroup { group: "desk".into(), grant }.into();
    let mut state = State::default();
    let begin =
        trouble::in_trouble().into_iter().take(1).chain(people::commands()).chain(commands()).chain([map]);
    let claim = PeopleChange::SetSso(Sso { groups_claim: "roles".into(), ..people::sso() }).into();
    for command in begin.chain(history().into_iter().map(|(_, it)| it)).chain([claim]) {
        let mut entry = Entry { rules: 11, ..entry(command) };
        (entry.proposal.key, entry.proposal.seen) = (None, state.revision);
        let reply = apply(&mut state, &entry).reply;
        assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
    }
    state.access.people.get_mut(&uuid(90)).unwrap().other_addresses.insert("ozlem@example.com".into());
    cells::check("snapshot-token-names.mp", &state);
    state.access.people.get_mut(&uuid(90)).unwrap().token_names.clear();
    cells::check("snapshot-identities.mp", &state);
}

#[test]
fn services_and_separators_need_version_11_and_are_written_unchanged() {
    let service = CreateAccessToken {
        name: "ci".into(),
        secret: Digest([4; 32]),
        role: AccessRole::Reader,
        project: None,
        ttl_ms: None,
        cells: Vec::new(),
        person: None,
        is_service: true,
    };
    let sso = Sso { groups_separator: Some(",".into()), ..people::sso() };
    let remove =
        |unowned| PeopleChange::Remove { name: "ci".into(), new_id: uuid(91), unowned: Some(unowned) };
    let mut state = State::default();
    for (name, command) in [
        ("service", Command::CreateAccessToken(service)),
        ("separator", PeopleChange::SetSso(sso).into()),
        ("delete-unowned", remove(UnownedTokens::Delete).into()),
        ("keep-unowned", remove(UnownedTokens::Keep).into()),
    ] {
        assert_eq!(command.needs_version(), 11, "{name}");
        let (file, entry) = (format!("entry-{}-{name}.mp", command.name()), entry(command));
        let committed = committed(&file, &entry.encode());
        assert_eq!((&Entry::decode(&committed).unwrap(), entry.encode()), (&entry, committed));
        if name == "service" {
            let proposal = Proposal { key: None, seen: state.revision, ..entry.proposal };
            apply(&mut state, &Entry { rules: 12, at: entry.at, proposal });
        }
    }
    assert!(state.access.access_tokens["ci"].is_service);
    state.access.removed_cells.push(ClusterId(uuid(92)));
    cells::check("snapshot-services.mp", &state);
}
