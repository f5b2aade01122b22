//! Generated commands about access. Small pools of ids make them concern the same records.

use holm_model::access::UnownedTokens::{Delete, Keep};
use holm_model::access::{AccessMode, AccessRole, AuditExport, Grant, Identity, Replacement, Sso};
use holm_model::command::*;
use holm_model::secret::{Certificate, Digest, Secret};
use holm_model::web_name::{Validity, WebName};
use holm_model::*;
use proptest::prelude::*;
use uuid::Uuid;

use crate::steps::project;

pub fn command() -> impl Strategy<Value = Command> {
    let node = || 1..5u64;
    let key = |n: u64| Digest([n as u8; 32]);
    let token = |n: u64| JoinTokenId(Uuid::from_u128(u128::from(n) + 9_000));
    let mode = prop_oneof![Just(AccessMode::Open), Just(AccessMode::Switching), Just(AccessMode::Closed)];
    prop_oneof![
        Just(Command::SetAuthority(SetAuthority {
            certificate: Certificate::new(vec![1]),
            key: Secret::new(vec![2]),
        })),
        (node(), node())
            .prop_map(move |(n, k)| { Command::SetNodeKey(SetNodeKey { node: NodeId(n), key: key(k) }) }),
        Just(Command::RotateKeys(RotateKeys {})),
        (0..15u8, 0..2u8, any::<u8>()).prop_map(|(kind, n, unique)| Command::from(people(kind, n, unique))),
        any::<bool>().prop_map(|to_journal| Command::from(AuditExportChange::Set(AuditExport {
            to_journal,
            server: None
        }))),
        (0..3u64).prop_map(|number| {
            let streams = [("stream".to_owned(), (1, number))].into();
            Command::from(AuditExportChange::Advance { receiver: AuditExport::JOURNAL.into(), streams })
        }),
        proptest::option::of((0..3u16, 0..3usize)).prop_map(|web| {
            let web = web.map(|(port, certificates)| WebName {
                name: "holm.example.com".into(),
                port,
                chain: vec![Certificate::new(vec![1]); certificates],
                key: Secret::new(vec![2]),
                validity: Validity { from: Timestamp(0), until: Timestamp(9) },
            });
            Command::SetWebName(SetWebName { web, proxies: Default::default() })
        }),
        (1..3u8, 1..3u8).prop_map(|(former, next)| {
            let certificate = |n| Certificate::new(vec![n]);
            Command::ReplaceAuthority(ReplaceAuthority {
                former: certificate(former).fingerprint(),
                certificate: certificate(next),
                key: Secret::new(vec![2]),
                voucher: None,
            })
        }),
        mode.prop_map(|mode| Command::SetAccessMode(SetAccessMode { mode })),
        (0..3u64, 0..3u32).prop_map(move |(n, uses)| {
            Command::CreateJoinToken(CreateJoinToken {
                id: token(n),
                secret: key(n),
                ttl_ms: 5,
                uses,
                replaces: None,
                for_cells: false,
            })
        }),
        (0..3u64).prop_map(move |n| {
            Command::DeleteJoinToken(DeleteJoinToken { id: token(n), expected: None })
        }),
        (node(), node(), 0..3u64).prop_map(move |(n, k, t)| {
            let (peer_addr, api_addr) = (format!("h{n}:1"), format!("h{n}:2"));
            let add = AddNode { name: format!("node{n}"), peer_addr, api_addr };
            Command::AdmitNode(AdmitNode { add, key: key(k), token: token(t), secret: key(t) })
        }),
        (0..3u64, node(), any::<bool>()).prop_map(move |(n, old, confirm_node_off)| {
            let replaces = Some(Replacement { node: NodeId(old), confirm_node_off });
            Command::CreateJoinToken(CreateJoinToken {
                id: token(n),
                secret: key(n),
                ttl_ms: 5,
                uses: 1,
                replaces,
                for_cells: false,
            })
        }),
        (node(), proptest::option::of((node(), any::<bool>())), any::<bool>()).prop_map(
            |(n, old, witness)| {
                let (peer_addr, api_addr) = (format!("h{n}:1"), format!("h{n}:2"));
                let add = AddNode { name: format!("node{n}"), peer_addr, api_addr };
                let replaces =
                    old.map(|(old, confirm_node_off)| Replacement { node: NodeId(old), confirm_node_off });
                Command::AddMember(AddMember { admission: Admission::Open { add, replaces }, witness })
            }
        ),
        (0..3u8, 0..3u8, proptest::option::of(0..9u64)).prop_map(|(n, p, ttl_ms)| {
            Command::CreateAccessToken(CreateAccessToken {
                name: format!("t{n}"),
                secret: Digest([n; 32]),
                role: if n == 0 { AccessRole::Administrator } else { AccessRole::Reader },
                project: (n > 0).then(|| project(p)),
                ttl_ms,
                cells: Vec::new(),
                person: None,
                is_service: false,
            })
        }),
        (0..3u8).prop_map(|n| {
            Command::DeleteAccessToken(DeleteAccessToken { name: format!("t{n}"), expected: None })
        }),
    ]
}

fn people(kind: u8, n: u8, unique: u8) -> PeopleChange {
    let (issuer, group, name) = ("issuer".to_owned(), "desk".to_owned(), format!("t{n}"));
    let (new_id, secret) = (Uuid::from_u128(unique.into()), Digest::of(&[unique]));
    match kind {
        0 | 1 => PeopleChange::SetSso(Sso {
            issuer,
            client_id: name,
            client_secret: None,
            ca_certificate: None,
            scopes: Vec::new(),
            groups_claim: "groups".into(),
            groups_separator: None,
            key: Secret::new(vec![n; Sso::KEY_BYTES]),
        }),
        2 | 3 => {
            let grant = Grant { role: AccessRole::Support, project: Some(project(n)), cells: Vec::new() };
            PeopleChange::MapGroup { group, grant }
        }
        4 => PeopleChange::RemoveSso,
        5 => PeopleChange::UnmapGroup { group },
        6 => PeopleChange::Remove {
            name,
            new_id,
            unowned: [None, Some(Delete), Some(Keep)][usize::from(unique % 3)],
        },
        7 => PeopleChange::Readmit { name },
        8 => PeopleChange::Describe { name, new_id, display_name: None },
        9 | 10 => PeopleChange::Link { token: format!("t{}", unique % 3), person: Some(name) },
        _ => {
            let (subject, groups) = (n.to_string(), [group].into());
            let identity = Identity {
                issuer,
                subject,
                name,
                email: None,
                is_email_unverified: false,
                groups,
                full_name: None,
                user_name: None,
            };
            PeopleChange::SignIn(SignIn { identity, new_id, attempt: secret, secret })
        }
    }
}
