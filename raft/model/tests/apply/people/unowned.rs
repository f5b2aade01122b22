//! The tokens that a removed person has created.

use holm_model::access::UnownedTokens;
use holm_model::version::RULES;

use super::*;

fn names(state: &State) -> Vec<&str> {
    state.access.access_tokens.keys().map(String::as_str).collect()
}

/// Anna has created `cron` with her deleted token `laptop`, and `cron` has created `deep`.
fn with_unowned_tokens() -> State {
    let mut state = cluster();
    tell(&mut state, sign_in(anna(), 1)).unwrap();
    for (actor, create) in [
        ("admin", access_token("other")),
        (ANNA, CreateAccessToken { person: Some(ANNA.into()), ..access_token("laptop") }),
        ("laptop", access_token("cron")),
        ("cron", access_token("deep")),
        (ANNA, CreateAccessToken { is_service: true, ..access_token("ci") }),
        ("ci", access_token("job")),
    ] {
        apply_as(&mut state, actor, RULES, Command::CreateAccessToken(create));
    }
    tell(&mut state, Command::DeleteAccessToken(DeleteAccessToken { name: "laptop".into(), expected: None }))
        .unwrap();
    state
}

#[test]
fn removal_needs_a_decision_about_unowned_tokens() {
    for (unowned, left) in [
        (UnownedTokens::Delete, &["ci", "job", "other"][..]),
        (UnownedTokens::Keep, &["ci", "cron", "deep", "job", "other"]),
    ] {
        let mut state = with_unowned_tokens();
        assert!(refusal(&mut state, remove(ANNA)).contains("no owner: cron, deep."));
        let decided = PeopleChange::Remove { name: ANNA.into(), new_id: Uuid::nil(), unowned: Some(unowned) };
        tell(&mut state, decided.into()).unwrap();
        assert_eq!(names(&state), left);
        tell(&mut state, remove(ANNA)).unwrap();
    }
}

#[test]
fn token_that_loses_its_owner_is_a_service() {
    let mut state = with_unowned_tokens();
    tell(&mut state, PeopleChange::Link { token: "cron".into(), person: None }.into()).unwrap();
    tell(&mut state, remove(ANNA)).unwrap();
}

#[test]
fn removal_of_version_10_leaves_unowned_tokens() {
    let mut state = with_unowned_tokens();
    apply_as(&mut state, "admin", 11, remove(ANNA));
    assert!(state.access.sign_ins.is_empty() && names(&state).contains(&"cron"));
}
