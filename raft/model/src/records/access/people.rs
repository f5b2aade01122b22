//! People, their identity provider, and the rules that admit and name them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{Access, AccessToken, Grant};
use crate::values::id::{Revision, Timestamp};
use crate::values::message::Message;
use crate::values::secret::{Digest, Secret};
use crate::values::{codes, limits};

/// Names that would suggest that Holm itself, or root on a node, has acted.
const RESERVED_NAMES: [&str; 10] =
    ["admin", "administrator", "anybody", "drill", "holm", "init", "recovery", "root", "system", "top"];
/// The characters of a name before the suffix that makes it unique.
const STEM_CHARS: usize = 48;

/// The settings of single sign-on with OpenID Connect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sso {
    pub issuer: String,
    pub client_id: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_secret: Option<Secret>,
    /// The authorities of the provider's certificate, in PEM format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_certificate: Option<String>,
    pub scopes: Vec<String>,
    pub groups_claim: String,
    /// Separates the groups in a claim that is a text. Without it, such a claim is one group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_separator: Option<String>,
    /// Seals unfinished sign-ins, so that nodes need not store them.
    pub key: Secret,
}

impl Sso {
    pub const KEY_BYTES: usize = 32;
}

/// The limits that an administrator has set for sessions of the web page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionLimits {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total_ms: Option<u64>,
}

/// A person who has signed in through the provider, whom an administrator has added, or who was removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    pub id: Uuid,
    /// Identifies the person, with `subject`. Both are empty for a person without an account.
    pub issuer: String,
    pub subject: String,
    /// Unique among people. It never changes, so a new name at the provider cannot hide earlier actions.
    pub name: String,
    /// The latest address that the provider reported, verified or not. It can only bar an account, and never gives access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// The person's groups that had a mapping at the last sign-in.
    pub groups: BTreeSet<String>,
    pub signed_in_at: Option<Timestamp>,
    /// A removed person cannot sign in.
    pub removed_at: Option<Timestamp>,
    pub revision: Revision,
    /// An administrator's choice, which takes precedence over `full_name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// These two are the latest that the provider reported. The person may have chosen them, so they never give access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_name: Option<String>,
    /// The addresses that were names of the tokens of a removed person. They are barred too.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub other_addresses: BTreeSet<String>,
    /// The names of the tokens that the person was given, with the time at which each name was first created. They stay after a
    /// token is deleted, because other tokens have only the name of their creator.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub token_names: BTreeMap<String, Timestamp>,
}

impl Person {
    /// With more names, the oldest is forgotten.
    pub const TOKEN_NAMES_MAX: usize = 256;

    /// The person after a change of the provider.
    pub(crate) fn without_account(&self) -> Self {
        Self { issuer: String::new(), subject: String::new(), groups: BTreeSet::new(), ..self.clone() }
    }

    /// The name for people to read, in any script.
    pub fn shown_name(&self) -> Option<&str> {
        self.display_name.as_ref().or(self.full_name.as_ref()).or(self.user_name.as_ref()).map(String::as_str)
    }

    /// Whether `name` is the person's name or email address.
    pub fn is_known_as(&self, name: &str) -> bool {
        self.email.iter().chain([&self.name]).chain(&self.other_addresses).any(|own| is_same_name(own, name))
    }
}

/// The provider's statements about the person who signs in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub issuer: String,
    pub subject: String,
    /// Any text, which the person may have chosen.
    pub name: String,
    pub email: Option<String>,
    /// Whether the provider reports that it has not verified `email`.
    pub is_email_unverified: bool,
    pub groups: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_name: Option<String>,
}

impl Identity {
    fn verified_email(&self) -> Option<&str> {
        self.email.as_deref().filter(|it| !self.is_email_unverified && limits::is_email(it))
    }
}

/// The creator of a token. `person` and `token` distinguish it from a later holder of the same name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Creator {
    pub name: String,
    /// The person who had the name in this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<Uuid>,
    /// The digest of the token that had the name in this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<Digest>,
}

impl Creator {
    pub const TOP_PREFIX: &str = "top/";

    /// The creator of a cell's copy of a token. `token` is derived from the top's id, because tops can have the same name.
    pub fn top(top: &crate::records::cell::Top) -> Self {
        let token = Some(Digest::of(top.id.0.as_bytes()));
        Self { name: format!("{}{}", Self::TOP_PREFIX, top.name), person: None, token }
    }
}

pub fn is_reserved_name(name: &str) -> bool {
    RESERVED_NAMES.iter().any(|it| it.eq_ignore_ascii_case(name))
}

/// Whether two names belong to one person. The case of an email address does not matter.
pub fn is_same_name(one: &str, other: &str) -> bool {
    one == other || (one.contains('@') && one.eq_ignore_ascii_case(other))
}

impl Access {
    pub fn person_named(&self, name: &str) -> Option<&Person> {
        self.people.values().find(|person| is_same_name(&person.name, name))
    }

    /// The person with this name, or else the present or removed owner of the access token with this name.
    pub fn person_behind(&self, name: &str) -> Option<&Person> {
        let owner = || self.tokens_named(name).find_map(|it| self.people.get(&it.person?));
        let former =
            || self.people.values().find(|it| it.other_addresses.iter().any(|own| is_same_name(own, name)));
        self.person_named(name).or_else(owner).or_else(former)
    }

    /// The person of an account. A new account belongs to the person without an account whose name is its verified address.
    pub fn person_of(&self, identity: &Identity) -> Option<&Person> {
        let awaited = || {
            let person = self.person_named(identity.verified_email()?);
            person.filter(|it| it.issuer.is_empty() && it.removed_at.is_none())
        };
        let mut people = self.people.values();
        people.find(|it| it.issuer == identity.issuer && it.subject == identity.subject).or_else(awaited)
    }

    /// The sign-ins of a person, expired or not.
    pub fn sign_ins_of(&self, person: Uuid) -> impl Iterator<Item = &AccessToken> {
        self.sign_ins.values().filter(move |it| it.person == Some(person))
    }

    /// The access tokens with this name, in any case of an email address.
    pub fn tokens_named(&self, name: &str) -> impl Iterator<Item = &AccessToken> {
        self.access_tokens.values().filter(move |it| it.delegation.is_none() && is_same_name(&it.name, name))
    }

    /// The access tokens that a person owns, or that have their name and no owner.
    pub fn tokens_of<'a>(&'a self, person: &'a Person) -> impl Iterator<Item = &'a AccessToken> {
        self.access_tokens.values().filter(|it| {
            let has_name = || is_same_name(&it.name, &person.name);
            it.delegation.is_none() && it.person.map_or_else(has_name, |owner| owner == person.id)
        })
    }

    /// Whether a token names the person as its owner, so that the record must stay.
    pub(crate) fn owns_tokens(&self, person: Uuid) -> bool {
        self.access_tokens.values().any(|it| it.delegation.is_none() && it.person == Some(person))
    }

    /// All rights of a member of `groups`, beginning with [`Self::grant_of`]. No grant is included in an earlier one.
    pub fn grants_of(&self, groups: &BTreeSet<String>) -> Vec<Grant> {
        let mut others: Vec<_> = groups.iter().filter_map(|group| self.groups.get(group)).collect();
        others.sort_by_key(|it| (Reverse(it.role), it.project.is_some(), it.cells.len()));
        let mut all = Vec::from_iter(self.grant_of(groups));
        for grant in others {
            if !all.iter().any(|known| known.includes(grant)) {
                all.push(grant.clone());
            }
        }
        all
    }

    /// All rights of the holder of `token`, beginning with its own. Only a sign-in can have several.
    pub fn grants_of_token(&self, token: &AccessToken) -> Vec<Grant> {
        let person = token.person.filter(|_| self.sign_ins.contains_key(&token.secret));
        match person.and_then(|id| self.people.get(&id)) {
            Some(person) => self.grants_of(&person.groups),
            None => vec![token.grant()],
        }
    }

    /// The one grant that stands for a member of `groups` where only one fits. The groups with the highest role are combined as
    /// far as one grant can express them. Otherwise the first by name applies.
    pub fn grant_of(&self, groups: &BTreeSet<String>) -> Option<Grant> {
        let grants = || groups.iter().filter_map(|group| self.groups.get(group));
        let role = grants().map(|it| it.role).max()?;
        grants().filter(|it| it.role == role).cloned().reduce(|all, next| all.union(&next).unwrap_or(all))
    }

    /// The rights that a sign-in would get. A node checks this first, so that a refusal adds no entry to the log.
    ///
    /// # Errors
    /// The reason why the person cannot sign in.
    pub fn admit(&self, identity: &Identity, attempt: Digest) -> Result<Grant, Message> {
        if self.sso.as_ref().is_none_or(|sso| sso.issuer != identity.issuer) {
            return Err(codes::sso_changed());
        }
        if self.used_attempts.contains_key(&attempt) {
            return Err(codes::sign_in_repeated());
        }
        // An account that is created again has a new subject, so the address is barred too. The name also connects a new
        // account to a person who had a token, or an account at a former provider.
        let bars = |person: &&Person| {
            let has_address = identity.email.as_deref().is_some_and(|it| person.is_known_as(it));
            let has_name =
                person.issuer != identity.issuer && identity.name.eq_ignore_ascii_case(&person.name);
            // Without an address, the user name is often one.
            let has_user_name = identity.user_name.iter().filter(|it| it.contains('@')).any(|own| {
                person.is_known_as(own) || person.user_name.iter().any(|it| is_same_name(it, own))
            });
            person.removed_at.is_some() && (has_address || has_name || has_user_name)
        };
        let known = self.person_of(identity).filter(|it| !it.issuer.is_empty());
        let person = known.or_else(|| self.people.values().find(bars));
        if let Some(removed) = person.filter(|it| it.removed_at.is_some()) {
            return Err(codes::person_removed(&removed.name));
        }
        self.grant_of(&identity.groups).ok_or_else(codes::person_unmapped)
    }

    /// The name for a new person. Only a verified email address can be the name of an existing token.
    pub fn name_for(&self, identity: &Identity) -> String {
        let is_person = |name: &str| self.people.values().any(|it| it.name.eq_ignore_ascii_case(name));
        let is_free = |name: &str| {
            // The name of a deleted token is still shown as the creator of other tokens.
            let creators = self.access_tokens.values().filter_map(|it| it.creator.as_deref());
            let creators = creators.chain(self.join_tokens.values().filter_map(|it| it.creator.as_deref()));
            let creators = creators.filter(|it| it.person.is_none()).map(|it| &it.name);
            let mut taken =
                self.access_tokens.keys().chain(creators).map(String::as_str).chain(RESERVED_NAMES);
            !is_person(name) && !taken.any(|it| it.eq_ignore_ascii_case(name))
        };
        let email = identity.verified_email();
        if let Some(email) = email.filter(|it| !is_person(it)) {
            return email.to_ascii_lowercase();
        }
        let is_kept = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_');
        let chosen = email.unwrap_or(&identity.name).chars().skip_while(|c| !c.is_ascii_alphanumeric());
        let mut stem: String = chosen.take(STEM_CHARS).map(|c| if is_kept(c) { c } else { '-' }).collect();
        if limits::name("name", &stem).is_err() {
            stem = format!("person-{stem}").trim_end_matches('-').to_owned();
        }
        let (mut name, mut number) = (stem.clone(), 1);
        while !is_free(&name) {
            number += 1;
            name = format!("{stem}-{number}");
        }
        name
    }

    /// The creator of a token that `actor` creates now. An application credential acts for its owner.
    pub(crate) fn creator(&self, actor: &str) -> Creator {
        let delegation = self.access_tokens.get(actor).and_then(|it| it.delegation.as_ref());
        let name =
            delegation.and_then(|it| self.token_of(it.owner)).map_or(actor, |owner| owner.name.as_str());
        Creator {
            name: name.to_owned(),
            person: self.person_named(name).map(|it| it.id),
            token: self.access_tokens.get(name).map(|it| it.secret),
        }
    }
}
