//! Who can sign in, under which name, and what ends a sign-in.

mod identities;
mod unowned;

use holm_model::access::{AccessRole, AccessToken, Delegation, Grant, Identity, SessionLimits, Sso};
use holm_model::command::*;
use holm_model::scheduling::Operator::In;
use holm_model::secret::{Digest, Secret};
use holm_model::*;
use uuid::Uuid;

use crate::access::{access_token, refusal, tell, tell_at};
use crate::grants::{everywhere, support};

const ISSUER: &str = "https://id.example.com";
const ANNA: &str = "anna@example.com";

fn set_sso(issuer: &str) -> Command {
    Command::from(PeopleChange::SetSso(Sso {
        issuer: issuer.into(),
        client_id: "holm".into(),
        client_secret: None,
        ca_certificate: None,
        scopes: Vec::new(),
        groups_claim: "groups".into(),
        groups_separator: None,
        key: Secret::new(vec![1; Sso::KEY_BYTES]),
    }))
}

fn map(grant: Grant) -> Command {
    PeopleChange::MapGroup { group: "desk".into(), grant }.into()
}

fn cluster() -> State {
    let mut state = State::default();
    tell(&mut state, set_sso(ISSUER)).unwrap();
    tell(&mut state, map(support("shop", In, &["a"]))).unwrap();
    state
}

fn anna() -> Identity {
    Identity {
        issuer: ISSUER.into(),
        subject: "anna".into(),
        name: "Anna".into(),
        email: Some("Anna@Example.com".into()),
        is_email_unverified: false,
        groups: ["desk".to_owned(), "choir".to_owned()].into(),
        full_name: None,
        user_name: None,
    }
}

fn sign_in(identity: Identity, n: u8) -> Command {
    let (new_id, digest) = (Uuid::from_u128(n.into()), Digest([n; 32]));
    PeopleChange::SignIn(SignIn { identity, new_id, attempt: digest, secret: digest }).into()
}

fn found(state: &State, n: u8) -> Option<&AccessToken> {
    state.access.token_of(Digest([n; 32]))
}

fn token(name: &str) -> Command {
    Command::CreateAccessToken(access_token(name))
}

fn remove(name: &str) -> Command {
    PeopleChange::Remove { name: name.into(), new_id: Uuid::from_u128(900), unowned: None }.into()
}

fn apply_as(state: &mut State, actor: &str, rules: u32, command: Command) {
    let actor = Actor { name: actor.into(), project: "default".into() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    apply(state, &Entry { at: Timestamp(1_000), proposal, rules });
}

/// Anna has sign-in 1, which owns the credential `app`.
fn signed_in() -> State {
    let mut state = cluster();
    tell(&mut state, sign_in(anna(), 1)).unwrap();
    let credential = CreateCredential {
        name: "app".into(),
        secret: Digest::of(b"app"),
        role: AccessRole::Support,
        expires_at: None,
        delegation: Delegation {
            id: Uuid::from_u128(901),
            owner: Digest([1; 32]),
            label: "app".into(),
            description: String::new(),
            project: "default".into(),
        },
    };
    tell(&mut state, Command::CreateCredential(credential)).unwrap();
    state
}

#[test]
fn credential_inherits_the_limits_of_a_sign_in() {
    let state = signed_in();
    let (own, app) = (found(&state, 1).unwrap(), &state.access.access_tokens["app"]);
    assert_eq!((own.name.as_str(), own.grant()), (ANNA, support("shop", In, &["a"])));
    assert_eq!(
        (&app.cells, app.person, app.expires_at),
        (&own.cells, own.person, Some(Timestamp(43_201_000)))
    );
    assert_eq!(state.access.access_tokens.len(), 1);
}

#[test]
fn sign_in_needs_the_issuer_a_group_and_a_new_attempt() {
    let mut state = signed_in();
    tell(&mut state, PeopleChange::EndSignIn { secret: Digest([1; 32]) }.into()).unwrap();
    for (command, reason) in [
        (sign_in(anna(), 1), "already used"),
        (sign_in(Identity { issuer: "https://other".into(), ..anna() }, 2), "have changed"),
        (sign_in(Identity { groups: ["choir".to_owned()].into(), ..anna() }, 2), "none of your groups"),
    ] {
        assert!(refusal(&mut state, command).contains(reason), "{reason}");
    }
}

#[test]
fn chosen_name_cannot_pose_as_another_caller() {
    let mut state = cluster();
    tell(&mut state, token("ci")).unwrap();
    tell(&mut state, token(ANNA)).unwrap();
    apply_as(&mut state, "deleted", 10, token("backup"));
    let names = [
        ("deleted", "deleted-2"),
        ("init", "init-2"),
        ("Admin", "Admin-2"),
        ("ci", "ci-2"),
        ("ci", "ci-3"),
        ("node/1", "node-1"),
        (ANNA, "anna-example.com"),
        ("\n李", "person"),
        ("17", "person-17"),
    ];
    for ((chosen, given), n) in names.into_iter().zip(1u8..) {
        let identity =
            Identity { subject: n.to_string(), name: chosen.into(), is_email_unverified: true, ..anna() };
        tell(&mut state, sign_in(identity, n)).unwrap();
        assert_eq!(found(&state, n).unwrap().name, given);
    }
    for (n, subject, given) in [(20, "anna", ANNA), (21, "twin", "Anna-Example.com-2")] {
        tell(&mut state, sign_in(Identity { subject: subject.into(), ..anna() }, n)).unwrap();
        assert_eq!(found(&state, n).unwrap().name, given);
    }
}

#[test]
fn changed_mapping_applies_to_existing_sign_ins() {
    let mut state = signed_in();
    tell(&mut state, set_sso(ISSUER)).unwrap();
    for (role, credentials) in [(AccessRole::Operator, 1), (AccessRole::Reader, 0)] {
        tell(&mut state, map(everywhere(role))).unwrap();
        assert_eq!(found(&state, 1).unwrap().grant(), everywhere(role));
        assert_eq!(state.access.access_tokens.len(), credentials);
    }
}

#[test]
fn sign_in_ends_with_its_group_provider_or_person() {
    let unmap = PeopleChange::UnmapGroup { group: "desk".into() };
    for command in [unmap.into(), PeopleChange::RemoveSso.into(), set_sso("https://other"), remove(ANNA)] {
        let mut state = signed_in();
        tell(&mut state, command).unwrap();
        assert!(state.access.sign_ins.is_empty() && state.access.access_tokens.is_empty());
    }
}

#[test]
fn removed_person_stays_out_until_readmitted() {
    let renamed = Identity { email: Some("new@example.com".into()), ..anna() };
    for (mut state, identity) in [(signed_in(), renamed), (cluster(), anna())] {
        tell(&mut state, token("ANNA@example.com")).unwrap();
        tell(&mut state, remove(ANNA)).unwrap();
        assert!(state.access.access_tokens.is_empty());
        assert!(refusal(&mut state, sign_in(identity.clone(), 2)).contains("was removed"));
        assert!(refusal(&mut state, token(ANNA)).contains("was removed"));
        tell(&mut state, PeopleChange::Readmit { name: ANNA.into() }.into()).unwrap();
        tell(&mut state, sign_in(identity, 2)).unwrap();
        assert_eq!(found(&state, 2).unwrap().name, ANNA);
    }
    assert!(refusal(&mut cluster(), remove("typo")).contains("no person `typo`"));
}

#[test]
fn removed_address_is_barred_under_a_new_subject() {
    let account = |subject: &str, email: &str| Identity {
        subject: subject.into(),
        email: Some(email.into()),
        ..anna()
    };
    let mut state = signed_in();
    tell(&mut state, sign_in(account("anna", "new@example.com"), 2)).unwrap();
    tell(&mut state, remove(ANNA)).unwrap();
    for email in ["ANNA@example.com", "New@example.com"] {
        assert!(refusal(&mut state, sign_in(account("again", email), 3)).contains("was removed"), "{email}");
    }
    tell(&mut state, sign_in(account("namesake", "other@example.com"), 3)).unwrap();
    tell(&mut state, PeopleChange::Readmit { name: ANNA.into() }.into()).unwrap();
    tell(&mut state, sign_in(account("again", ANNA), 4)).unwrap();
}

#[test]
fn unverified_address_bars_only_new_accounts() {
    let account = |subject: &str| Identity { subject: subject.into(), is_email_unverified: true, ..anna() };
    let mut state = signed_in();
    tell(&mut state, sign_in(account("leaver"), 2)).unwrap();
    tell(&mut state, remove("Anna")).unwrap();
    assert!(refusal(&mut state, sign_in(account("again"), 3)).contains("was removed"));
    tell(&mut state, sign_in(anna(), 3)).unwrap();
}

#[test]
fn sign_ins_are_bounded_and_pruned() {
    let mut state = cluster();
    for n in 1..=21 {
        tell(&mut state, sign_in(anna(), n)).unwrap();
    }
    assert_eq!((state.access.sign_ins.len(), found(&state, 1)), (20, None));
    tell_at(&mut state, 43_201_000, sign_in(anna(), 22)).unwrap();
    assert_eq!(state.access.sign_ins.len(), 1);
}

#[test]
fn creator_is_recorded_from_version_9() {
    for (rules, expected) in [(9, None), (10, Some((ANNA, Some(Uuid::from_u128(1)))))] {
        let mut state = signed_in();
        apply_as(&mut state, "app", rules, token("ci"));
        let creator = state.access.access_tokens["ci"].creator.as_ref();
        assert_eq!(creator.map(|it| (it.name.as_str(), it.person)), expected);
    }
}

#[test]
fn old_entry_cannot_name_a_token_by_an_address() {
    for (rules, tokens) in [(9, 0), (10, 1)] {
        let mut state = State::default();
        apply_as(&mut state, "admin", rules, token(ANNA));
        assert_eq!(state.access.access_tokens.len(), tokens);
    }
}

#[test]
fn invalid_settings_name_their_field() {
    let limits = SessionLimits { idle_ms: Some(0), total_ms: None };
    for (command, field) in [
        (token("node/1@example.com"), "name"),
        (token("anna@"), "name"),
        (map(support("shop", In, &[])), "cells"),
        (set_sso(""), "issuer"),
        (PeopleChange::SetSessionLimits(limits).into(), "idle_s"),
    ] {
        assert!(refusal(&mut cluster(), command).starts_with(field), "{field}");
    }
}

#[test]
fn cell_of_unknown_version_gets_only_released_kinds_of_tokens() {
    let mut state = signed_in();
    let desk = CreateAccessToken { role: AccessRole::Support, ..access_token("desk") };
    for command in [token("ci"), token(ANNA), Command::CreateAccessToken(desk)] {
        tell(&mut state, command).unwrap();
    }
    let copied: Vec<_> = state.tokens_for_cell(ClusterId::default()).map(|it| it.name.as_str()).collect();
    assert_eq!(copied, ["ci"]);
}
