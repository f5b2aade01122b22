//! The tokens that a person has created but does not own. Only the record of their creator connects them to the person.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Access, AccessToken, Creator, JoinToken, is_same_name};
use crate::values::codes;
use crate::values::id::Timestamp;
use crate::values::message::Message;
use crate::values::secret::Digest;

/// What the removal of a person does with the tokens that they have created and that have no owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum UnownedTokens {
    Delete,
    /// Declares them services.
    Keep,
}

/// The tokens that a person has created, also through other tokens without an owner. Some may have expired.
#[derive(Debug)]
pub struct Created<'a> {
    /// Those that have no owner and are not services.
    pub unowned: Vec<&'a AccessToken>,
    pub join_tokens: Vec<&'a JoinToken>,
}

impl Created<'_> {
    /// The reason to refuse a removal of `name` that does not decide about these tokens.
    pub fn refusal(&self, name: &str, now: Timestamp) -> Option<Message> {
        let valid = self.unowned.iter().filter(|it| !it.has_expired(now));
        let names = Vec::from_iter(valid.map(|it| it.name.as_str())).join(", ");
        (!names.is_empty()).then(|| codes::tokens_without_owner(&name, &names))
    }
}

impl Access {
    /// Whether `token` is neither a service nor a person's, by its owner or by its name.
    pub fn is_unowned(&self, token: &AccessToken) -> bool {
        token.delegation.is_none()
            && token.person.is_none()
            && !token.is_service
            && self.person_named(&token.name).is_none()
    }

    /// The tokens that were created by the person, or by the holder of the token, with this name.
    pub fn created_by(&self, name: &str) -> Created<'_> {
        let person = self.person_behind(name);
        let own = person.iter().flat_map(|it| self.tokens_of(it)).chain(self.tokens_named(name));
        let own: BTreeSet<Digest> = own.map(|it| it.secret).collect();
        let is_theirs = |creator: Option<&Creator>, at: Timestamp, known: &BTreeSet<Digest>| {
            let Some(creator) = creator else { return false };
            let has_used_deleted_token = || {
                let since = person.and_then(|it| it.token_names.get(&creator.name));
                since.is_some_and(|since| *since <= at)
                    && creator.token.is_some_and(|it| self.token_of(it).is_none())
            };
            is_same_name(person.map_or(name, |it| &it.name), &creator.name)
                || creator.token.is_some_and(|it| known.contains(&it))
                || has_used_deleted_token()
        };
        let mut others: Vec<_> = self
            .access_tokens
            .values()
            .filter(|it| !own.contains(&it.secret) && self.is_unowned(it))
            .collect();
        let (mut known, mut unowned) = (own, Vec::new());
        while let Some(at) =
            others.iter().position(|it| is_theirs(it.creator.as_deref(), it.created_at, &known))
        {
            known.insert(others[at].secret);
            unowned.push(others.remove(at));
        }
        unowned.sort_by_key(|it| &it.name);
        let joining = self.join_tokens.values();
        let join_tokens =
            joining.filter(|it| is_theirs(it.creator.as_deref(), it.created_at, &known)).collect();
        Created { unowned, join_tokens }
    }
}
