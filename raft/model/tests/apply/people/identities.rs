//! Grants that add up, the owners of tokens, and a change of the groups claim.

use super::*;

fn describe(name: &str) -> Command {
    PeopleChange::Describe {
        name: name.into(),
        new_id: Uuid::from_u128(800),
        display_name: Some("安娜".into()),
    }
    .into()
}

fn link(token: &str, person: &str) -> Command {
    PeopleChange::Link { token: token.into(), person: Some(person.into()) }.into()
}

fn with_claim(state: &State, claim: &str) -> Command {
    PeopleChange::SetSso(Sso { groups_claim: claim.into(), ..Sso::clone(state.access.sso.as_ref().unwrap()) })
        .into()
}

#[test]
fn second_group_takes_no_right_away() {
    let mut state = signed_in();
    let north = Grant { role: AccessRole::Operator, ..support("region", In, &["north"]) };
    tell(&mut state, PeopleChange::MapGroup { group: "choir".into(), grant: north.clone() }.into()).unwrap();
    tell(&mut state, sign_in(anna(), 2)).unwrap();
    let own = found(&state, 1).unwrap();
    assert_eq!(state.access.grants_of_token(own), [north.clone(), support("shop", In, &["a"])]);
    assert_eq!(own.grant(), north);
    let app = &state.access.access_tokens["app"];
    let own_rights = Grant { project: Some("default".into()), ..support("shop", In, &["a"]) };
    assert_eq!(state.access.grants_of_token(app), [own_rights]);

    tell(&mut state, PeopleChange::UnmapGroup { group: "desk".into() }.into()).unwrap();
    assert!(found(&state, 1).is_some() && state.access.access_tokens.is_empty());
}

#[test]
fn removal_by_either_name_ends_the_account_and_its_tokens() {
    let account = Identity { name: "tom".into(), email: None, ..anna() };
    for name in ["tom", "tom@shops.example"] {
        let mut state = cluster();
        tell(&mut state, sign_in(account.clone(), 1)).unwrap();
        tell(&mut state, token("tom@shops.example")).unwrap();
        tell(&mut state, link("tom@shops.example", "tom")).unwrap();
        tell(&mut state, remove(name)).unwrap();
        assert!(state.access.sign_ins.is_empty() && state.access.access_tokens.is_empty(), "{name}");
        let by_address =
            Identity { subject: "again".into(), email: Some("tom@shops.example".into()), ..anna() };
        for command in [sign_in(account.clone(), 2), sign_in(by_address, 2), token("tom@shops.example")] {
            assert!(refusal(&mut state, command).contains("was removed"));
        }
        tell(&mut state, remove(name)).unwrap();
    }
}

#[test]
fn only_a_verified_address_becomes_a_person_who_was_added() {
    for (is_email_unverified, people) in [(false, 1), (true, 2)] {
        let mut state = cluster();
        tell(&mut state, describe(ANNA)).unwrap();
        tell(&mut state, sign_in(Identity { is_email_unverified, ..anna() }, 1)).unwrap();
        assert_eq!(state.access.people.len(), people);
    }
}

#[test]
fn owner_outlasts_a_change_of_the_provider() {
    let mut state = signed_in();
    for command in [token("laptop"), link("laptop", ANNA), set_sso("https://other"), remove(ANNA)] {
        tell(&mut state, command).unwrap();
    }
    assert!(state.access.access_tokens.is_empty());
}

#[test]
fn owner_must_be_a_present_person() {
    let mut state = signed_in();
    tell(&mut state, token("laptop")).unwrap();
    for (command, reason) in [
        (link("laptop", "typo"), "no person `typo`"),
        (link("app", ANNA), "application credential"),
        (describe("root"), "cannot be `root`"),
    ] {
        assert!(refusal(&mut state, command).contains(reason), "{reason}");
    }
    tell(&mut state, remove(ANNA)).unwrap();
    assert!(refusal(&mut state, link("laptop", ANNA)).contains("was removed"));
}

#[test]
fn removed_user_name_is_barred_under_a_new_subject() {
    let account = |subject: &str| Identity {
        subject: subject.into(),
        email: None,
        user_name: Some("tom@shops.example".into()),
        ..anna()
    };
    let mut state = cluster();
    tell(&mut state, sign_in(account("first"), 1)).unwrap();
    tell(&mut state, remove("Anna")).unwrap();
    assert!(refusal(&mut state, sign_in(account("again"), 2)).contains("was removed"));
}

#[test]
fn new_groups_claim_ends_sign_ins_only_when_it_works() {
    for (claims, is_kept) in [(&["grups", "groups"][..], true), (&["roles"], false)] {
        let mut state = signed_in();
        for claim in claims {
            let command = with_claim(&state, claim);
            tell(&mut state, command).unwrap();
            assert!(found(&state, 1).is_some());
        }
        tell(&mut state, sign_in(anna(), 2)).unwrap();
        assert_eq!(found(&state, 1).is_some(), is_kept, "{claims:?}");
    }
    let mut state = signed_in();
    let command = with_claim(&state, "roles");
    apply_as(&mut state, "admin", 10, command);
    assert!(found(&state, 1).is_none(), "an entry of version 9 signs everyone out");
}
