//! The part of an account that enters the log.

use holm_model::State;
use holm_model::access::Identity;
use holm_model::limits::{self, KEY_BYTES_MAX};
use holm_model::version::Feature;
use holm_oidc::Account;

use crate::people::readable;

pub(super) fn identity(state: &State, account: &Account) -> Identity {
    // A sign-in must not finish an upgrade.
    let recorded =
        |name: &Option<String>| readable(name.as_ref()?).filter(|_| state.supports(Feature::Identities));
    let groups = account.groups.iter().flatten();
    // An address such as `o'hara@…` cannot be a name. As the user name, it is still barred by a removal.
    let odd_address = account.email.clone().filter(|it| it.contains('@') && !limits::is_email(it));
    let user_name = account.user_name.clone().filter(|it| it.contains('@') || odd_address.is_none());
    Identity {
        issuer: account.issuer.clone(),
        subject: account.subject.clone(),
        name: in_latin_letters(account.name()),
        email: account.email.clone().filter(|it| limits::is_email(it)),
        is_email_unverified: account.is_email_unverified,
        groups: groups.filter(|it| state.access.groups.contains_key(*it)).cloned().collect(),
        full_name: recorded(&account.full_name),
        user_name: recorded(&user_name.or(odd_address)),
    }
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
