//! Shapes of access, as they are on the wire. A changed snapshot is a changed API.

use holm_api::*;
use insta::assert_json_snapshot;
use serde_json::json;
use uuid::Uuid;

fn at(second: u32) -> Timestamp {
    Timestamp(format!("2026-12-23T12:00:{second:02}.000Z"))
}

fn join_token() -> JoinToken {
    JoinToken {
        id: Uuid::from_u128(1),
        uses_left: 1,
        created_by: None,
        created_at: at(0),
        expires_at: at(1),
        replaces: None,
        for_cells: false,
        token: Some("holm-join-1.e30".to_owned()),
        revision: 7,
    }
}

fn access_token() -> AccessToken {
    AccessToken {
        id: "ci".to_owned(),
        name: "ci".to_owned(),
        role: AccessRole::Operator,
        project: Some("shop".to_owned()),
        created_at: at(0),
        expires_at: None,
        token: Some("holm_secret".to_owned()),
        revision: 8,
        owner: None,
        effective_role: None,
        cells: Vec::new(),
        created_by: None,
        last_use: None,
        person: None,
        service: false,
    }
}

#[test]
fn access_tokens_and_callers() {
    let nodes = vec![NodeAccess { name: "n1".to_owned(), has_key: true, needs_new_key: false }];
    let fingerprint = Some("ab".repeat(32));
    assert_json_snapshot!(json!({
        "access": AccessStatus {
            mode: AccessMode::Switching,
            fingerprint,
            needs_new_authority: false,
            nodes,
            revision: 9,
        },
        "join_token": join_token(),
        "access_token": access_token(),
        "who_am_i": WhoAmI { name: "admin".to_owned(), role: AccessRole::Administrator, project: None, effective_role: None, cells: Vec::new(), person: None, display_name: None, grants: Vec::new() },
    }));
}

#[test]
fn requests_take_their_defaults_and_refuse_what_they_do_not_know() {
    let join: CreateJoinToken = serde_json::from_value(json!({})).unwrap();
    assert_eq!(join, CreateJoinToken::default());
    let create = json!({"name": "ci", "role": "reader"});
    let create: CreateAccessToken = serde_json::from_value(create).unwrap();
    assert_eq!((create.role, create.project, create.ttl_s), (AccessRole::Reader, None, None));
    let typo = json!({"name": "ci", "role": "reader", "projet": "shop"});
    assert!(serde_json::from_value::<CreateAccessToken>(typo).is_err());
    assert!(serde_json::from_value::<CreateAccessToken>(json!({"name": "ci", "role": "god"})).is_err());
}

#[test]
fn debug_output_of_tokens_holds_no_secret() {
    let shown = format!("{:?}{:?}", join_token(), access_token());
    assert!(!shown.contains("e30") && !shown.contains("secret"), "{shown}");
}
