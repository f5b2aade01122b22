//! The part of an account that enters the log.

use holm_model::access::{Access, Identity};
use holm_model::limits::KEY_BYTES_MAX;
use holm_model::secret::Digest;
use holm_model::version::Feature;
use holm_model::{Message, State, codes};
use holm_oidc::Account;

use crate::people::address::has_address;
use crate::people::readable;

pub(super) fn identity(state: &State, account: &Account) -> Identity {
    // A sign-in must not finish an upgrade.
    let recorded =
        |name: &Option<String>| readable(name.as_ref()?).filter(|_| state.supports(Feature::Identities));
    let groups = account.groups.iter().flatten();
    Identity {
        issuer: account.issuer.clone(),
        subject: account.subject.clone(),
        name: in_latin_letters(account.name()),
        email: account.email.clone().filter(|it| it.contains('@') && readable(it).as_ref() == Some(it)),
        is_email_unverified: account.is_email_unverified,
        groups: groups.filter(|it| state.access.groups.contains_key(*it)).cloned().collect(),
        full_name: recorded(&account.full_name),
        user_name: recorded(&account.user_name),
    }
}

/// Why the person cannot sign in. A new account is also barred by another spelling of a removed person's address.
pub(super) fn refusal_of(access: &Access, identity: &Identity, attempt: Digest) -> Option<Message> {
    let is_new = access.person_of(identity).is_none_or(|it| it.issuer.is_empty());
    let mut removed = access.people.values().filter(|it| is_new && it.removed_at.is_some());
    let barred = removed
        .find(|person| identity.email.iter().chain(&identity.user_name).any(|it| has_address(person, it)));
    barred.map(|it| codes::person_removed(&it.name)).or_else(|| access.admit(identity, attempt).err())
}

pub(super) fn shown_name(account: &Account) -> Option<String> {
    readable(account.full_name.as_ref().or(account.user_name.as_ref())?)
}

/// Names in headers and commands are ASCII. The table of letters can change, so apply must not use it.
fn in_latin_letters(name: &str) -> String {
    let short: String = name.chars().take(KEY_BYTES_MAX).collect();
    deunicode::deunicode(&short).trim().chars().take(KEY_BYTES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_in_any_script_stays_recognisable() {
        for (name, expected) in [("özlem.çelik", "ozlem.celik"), ("张伟", "Zhang Wei"), ("Иван", "Ivan")]
        {
            assert_eq!(in_latin_letters(name), expected);
        }
    }
}
