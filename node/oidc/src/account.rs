//! The claims that Holm uses.

use std::collections::BTreeSet;

use serde_json::Value;

/// A person as the provider describes them.
#[derive(Debug, PartialEq, Eq)]
pub struct Account {
    pub issuer: String,
    pub subject: String,
    pub name: String,
    pub email: Option<String>,
    pub is_email_unverified: bool,
    /// None if the claim is missing.
    pub groups: Option<BTreeSet<String>>,
}

impl Account {
    /// Takes each claim from the first source that has it. The first source is the verified ID token.
    pub(crate) fn of(sources: &[&Value], groups_claim: &str) -> Self {
        let text = |claim: &str| {
            sources
                .iter()
                .find_map(|it| it[claim].as_str().filter(|text| !text.is_empty()))
                .map(str::to_owned)
        };
        let is_false = |value: &Value| value.as_bool() == Some(false) || value.as_str() == Some("false");
        Self {
            issuer: text("iss").unwrap_or_default(),
            subject: text("sub").unwrap_or_default(),
            name: ["preferred_username", "name", "email", "sub"]
                .into_iter()
                .find_map(text)
                .unwrap_or_default(),
            email: text("email"),
            is_email_unverified: sources.iter().any(|it| is_false(&it["email_verified"])),
            groups: sources.iter().find_map(|it| groups(it, groups_claim)),
        }
    }
}

/// The name of a claim can itself contain dots, as in `https://example.com/groups`.
fn groups(claims: &Value, claim: &str) -> Option<BTreeSet<String>> {
    let nested = || claim.split('.').try_fold(claims, |value, key| value.get(key));
    match claims.get(claim).or_else(nested)? {
        Value::String(only) => Some(BTreeSet::from([only.clone()])),
        Value::Array(all) => Some(all.iter().filter_map(Value::as_str).map(str::to_owned).collect()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn groups_are_a_list_or_a_text_at_any_depth() {
        let claims = json!({"one": "it", "a.example/groups": ["it", 7], "realm_access": {"roles": ["it"]}});
        for claim in ["one", "a.example/groups", "realm_access.roles"] {
            assert_eq!(groups(&claims, claim), Some(BTreeSet::from(["it".to_owned()])), "{claim}");
        }
        assert_eq!(groups(&claims, "realm_access"), None);
    }

    #[test]
    fn user_info_only_completes_the_id_token() {
        let token = json!({"sub": "1", "groups": [], "email": "anna@example.com"});
        let info = json!({"groups": ["it"], "preferred_username": "anna", "email_verified": "false"});
        let Account { name, groups, is_email_unverified, .. } = Account::of(&[&token, &info], "groups");
        assert_eq!((name.as_str(), groups, is_email_unverified), ("anna", Some(BTreeSet::new()), true));
    }
}
