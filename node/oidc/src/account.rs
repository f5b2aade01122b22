//! The claims that Holm uses. All but the subject are optional, and a claim of an unknown shape counts as missing.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use crate::error::Error;

pub type Claims = Map<String, Value>;

/// The fields that can name a group that is an object, as in SCIM or Microsoft Graph.
const GROUP_FIELDS: [&str; 5] = ["name", "displayName", "display", "value", "id"];
/// Standard claims that are lists, but never groups.
const OTHER_LISTS: [&str; 2] = ["aud", "amr"];

/// A person as the provider describes them.
#[derive(Debug, PartialEq, Eq)]
pub struct Account {
    pub issuer: String,
    pub subject: String,
    pub user_name: Option<String>,
    pub full_name: Option<String>,
    pub email: Option<String>,
    pub is_email_unverified: bool,
    /// None if the claim is missing.
    pub groups: Option<BTreeSet<String>>,
}

/// An account with the claims that it comes from.
#[derive(Debug)]
pub struct SignedAccount {
    pub account: Account,
    pub id_token: Claims,
    pub user_info: Option<Claims>,
    /// Why the account has only the claims of the ID token.
    pub user_info_failure: Option<Error>,
}

impl Account {
    /// Takes each claim from the first source that has it. The first source is the verified ID token.
    pub(crate) fn of(sources: &[&Claims], groups_claim: &str, separator: Option<&str>) -> Self {
        let text = |claim: &str| sources.iter().find_map(|it| first_text(it.get(claim)?));
        let is_false = |value: &Value| matches!(value.to_string().trim_matches('"'), "false" | "0");
        let is_email_unverified = sources.iter().any(|it| it.get("email_verified").is_some_and(is_false));
        let parts: Vec<_> = ["given_name", "family_name"].into_iter().filter_map(text).collect();
        let groups = sources.iter().find_map(|it| groups(find(it, groups_claim)?, separator));
        Self {
            issuer: text("iss").unwrap_or_default(),
            subject: text("sub").unwrap_or_default(),
            user_name: ["preferred_username", "upn", "unique_name", "username"].into_iter().find_map(text),
            full_name: text("name").or_else(|| (!parts.is_empty()).then(|| parts.join(" "))),
            email: text("email"),
            is_email_unverified,
            // Anyone can enter another person's address at some providers.
            groups: match groups_claim {
                "email" => text("email").map(|it| BTreeSet::from_iter((!is_email_unverified).then_some(it))),
                _ => groups,
            },
        }
    }

    /// The text from which a person without a verified address gets their name.
    pub fn name(&self) -> &str {
        [&self.user_name, &self.full_name, &self.email].into_iter().flatten().next().unwrap_or(&self.subject)
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.groups.is_some() && self.email.is_some() && self.full_name.is_some()
    }
}

impl SignedAccount {
    /// The paths of the claims that have the shape of several groups.
    pub fn possible_groups_claims(&self) -> Vec<String> {
        let mut found = BTreeSet::new();
        for claims in self.user_info.iter().chain([&self.id_token]) {
            collect_lists(claims, "", &mut found);
        }
        found
            .into_iter()
            .filter(|it| !OTHER_LISTS.contains(&it.as_str()) && !it.starts_with("_claim_"))
            .collect()
    }

    /// Whether the provider only refers to `claim`, as Entra ID does for more than 200 groups.
    pub fn has_only_reference(&self, claim: &str) -> bool {
        self.id_token.get("_claim_names").is_some_and(|names| names.get(claim).is_some())
    }
}

fn collect_lists(claims: &Claims, prefix: &str, found: &mut BTreeSet<String>) {
    for (name, value) in claims {
        let path = format!("{prefix}{name}");
        if let Value::Object(inner) = value {
            collect_lists(inner, &format!("{path}."), found);
        }
        if (value.is_array() || value.is_object()) && groups(value, None).is_some_and(|it| !it.is_empty()) {
            found.insert(path);
        }
    }
}

/// A directory attribute can have several values.
fn first_text(value: &Value) -> Option<String> {
    let first = value.as_array().map_or(Some(value), |all| all.first())?;
    first.as_str().filter(|text| !text.trim().is_empty()).map(str::to_owned)
}

/// Each part of a path can itself contain dots, as in `resource_access.holm.example.com.roles`.
fn find<'a>(claims: &'a Claims, path: &str) -> Option<&'a Value> {
    claims.get(path).or_else(|| {
        let mut splits = path.match_indices('.').map(|(at, _)| (&path[..at], &path[at + 1..]));
        splits.find_map(|(outer, rest)| find(claims.get(outer)?.as_object()?, rest))
    })
}

fn groups(value: &Value, separator: Option<&str>) -> Option<BTreeSet<String>> {
    match value {
        // Any character can be part of a name, as in `cn=it,ou=groups` or `former,it`.
        Value::String(text) => {
            let parts = separator.map_or_else(|| vec![text.as_str()], |it| text.split(it).collect());
            Some(parts.into_iter().filter(|it| !it.is_empty()).map(str::to_owned).collect())
        }
        Value::Array(all) => Some(all.iter().filter_map(group).collect()),
        // Zitadel maps each role to the organisations that have granted it.
        Value::Object(all) if all.values().all(|it| it.is_object() || it.is_boolean()) => Some(
            all.iter().filter(|(_, it)| it.as_bool() != Some(false)).map(|(name, _)| name.clone()).collect(),
        ),
        _ => None,
    }
}

fn group(value: &Value) -> Option<String> {
    match value {
        Value::String(name) => Some(name.clone()),
        Value::Number(id) => Some(id.to_string()),
        Value::Object(fields) => {
            GROUP_FIELDS.iter().find_map(|field| fields.get(*field)?.as_str()).map(str::to_owned)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn account(sources: &[Value], claim: &str) -> Account {
        Account::of(&sources.iter().map(|it| it.as_object().unwrap()).collect::<Vec<_>>(), claim, None)
    }

    #[test]
    fn usual_shapes_of_groups_are_accepted() {
        let zitadel = "urn:zitadel:iam:org:project:roles";
        let claims = [json!({
            "one": "it", "a.example/groups": ["it", 7], "realm_access": {"roles": ["it"]},
            "resource_access": {"holm.example": {"roles": ["it"]}}, "joined": "it; desk", "dn": "cn=it,ou=groups",
            "commas": "it,desk", "phrase": "Operators, former",
            "objects": [{"id": "1", "name": "it"}], "switches": {"it": true, "desk": false},
            zitadel: {"it": {"1": "shops.example"}},
        })];
        for (claim, expected) in [
            ("one", Some("it")),
            ("a.example/groups", Some("7|it")),
            ("realm_access.roles", Some("it")),
            ("resource_access.holm.example.roles", Some("it")),
            ("joined", Some("it; desk")),
            ("dn", Some("cn=it,ou=groups")),
            ("commas", Some("it,desk")),
            ("phrase", Some("Operators, former")),
            ("objects", Some("it")),
            ("switches", Some("it")),
            (zitadel, Some("it")),
            ("realm_access", None),
            ("missing", None),
        ] {
            let groups = account(&claims, claim).groups.map(|it| Vec::from_iter(it).join("|"));
            assert_eq!(groups.as_deref(), expected, "{claim}");
        }
    }

    #[test]
    fn only_a_text_is_split_and_only_at_the_separator() {
        for (claim, expected) in [(json!("former,it; desk"), "desk|former,it"), (json!(["a; b"]), "a; b")] {
            assert_eq!(Vec::from_iter(groups(&claim, Some("; ")).unwrap()).join("|"), expected);
        }
    }

    #[test]
    fn user_info_only_completes_the_id_token() {
        let token = json!({"sub": "1", "groups": [], "email": "anna@example.com"});
        let info = json!({"groups": ["it"], "preferred_username": ["anna"], "email_verified": "false"});
        let found = account(&[token, info], "groups");
        assert_eq!(
            (found.name(), &found.groups, found.is_email_unverified),
            ("anna", &Some(BTreeSet::new()), true)
        );
    }

    #[test]
    fn unverified_address_is_not_a_group() {
        for (is_verified, expected) in [(json!(true), 1), (json!(false), 0), (json!(0), 0)] {
            let claims = [json!({"email": "anna@example.com", "email_verified": is_verified})];
            assert_eq!(account(&claims, "email").groups.unwrap().len(), expected);
        }
    }
}
