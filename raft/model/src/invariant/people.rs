//! The properties of people, their groups and their sign-ins.

use std::collections::BTreeSet;

use crate::state::replicated::State;

pub(super) fn check(state: &State) -> Result<(), String> {
    let access = &state.access;
    let mut names = BTreeSet::new();
    if let Some(person) = access.people.values().find(|it| !names.insert(it.name.as_str())) {
        return Err(format!("two people have the name {}", person.name));
    }
    for (group, grant) in &access.groups {
        if grant.project.as_ref().is_some_and(|project| !state.has_project(project)) {
            return Err(format!("the project of group {group} does not exist"));
        }
    }
    for token in access.access_tokens.values() {
        if token.person.is_some_and(|id| access.people.get(&id).is_none_or(|it| it.removed_at.is_some())) {
            return Err(format!("the owner of the token {} is unknown or removed", token.name));
        }
    }
    for sign_in in access.sign_ins.values() {
        let person = sign_in.person.and_then(|id| access.people.get(&id)).filter(|it| {
            it.removed_at.is_none() && access.sso.as_ref().is_some_and(|sso| sso.issuer == it.issuer)
        });
        let grant = sign_in.grant();
        if person.and_then(|it| access.grant_of(&it.groups)).as_ref() != Some(&grant) {
            return Err(format!("a sign-in of {} does not have the rights of that person", sign_in.name));
        }
        let held = access.grants_of_token(sign_in);
        if access
            .credentials_of(sign_in.secret)
            .any(|(it, _)| !held.iter().any(|own| own.includes(&it.grant())))
        {
            return Err(format!("a credential of {} exceeds the rights of that person", sign_in.name));
        }
    }
    Ok(())
}
