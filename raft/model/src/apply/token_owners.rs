//! People whom an administrator adds or names, and the tokens that they own.

use uuid::Uuid;

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::apply::people::check_required;
use crate::records::access::{AccessToken, Person, UnownedTokens, is_reserved_name};
use crate::values::id::Timestamp;
use crate::values::reply::{Kind, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn describe_person(
        &mut self,
        name: &str,
        new_id: Uuid,
        display_name: Option<&str>,
    ) -> Result<(), Reason> {
        display_name.iter().try_for_each(|it| check_required("display_name", it, limits::KEY_BYTES_MAX))?;
        let person = match self.state.access.person_named(name) {
            Some(_) => self.present_person(name)?.clone(),
            None => {
                self.check_new_person(name)?;
                self.new_person(new_id, name.to_owned())?
            }
        };
        let person =
            Person { display_name: display_name.map(str::to_owned), revision: self.revision, ..person };
        self.state.access.people.insert(person.id, person);
        self.cluster_event("person-changed", "".into());
        Ok(())
    }

    fn check_new_person(&self, name: &str) -> Result<(), Reason> {
        limits::token_name("name", name)?;
        if is_reserved_name(name) {
            return Err(invalid("name", codes::person_name_reserved(&name)));
        }
        if self.state.access.people.len() >= limits::PEOPLE_MAX {
            return Err(Reason::Limit { message: codes::too_many_people(&limits::PEOPLE_MAX) });
        }
        Ok(())
    }

    /// The person with this name, unless they were removed.
    pub(super) fn present_person(&self, name: &str) -> Result<&Person, Reason> {
        match self.state.access.person_named(name) {
            None => Err(wrong_state(codes::person_not_added(&name))),
            Some(person) if person.removed_at.is_some() => {
                Err(wrong_state(codes::person_removed(&person.name)))
            }
            Some(person) => Ok(person),
        }
    }

    pub(super) fn link_token(&mut self, name: &str, person: Option<&str>) -> Result<(), Reason> {
        let person = person.map(|it| self.present_person(it)).transpose()?.map(|it| it.id);
        let access = &self.state.access;
        let token = access.access_tokens.get(name).ok_or_else(|| not_found(Kind::AccessToken, name))?;
        if token.delegation.is_some() {
            return Err(wrong_state(codes::credential_has_owner(&name)));
        }
        if let Some(top) = self.state.top_of(token) {
            return Err(wrong_state(codes::token_of_top(&name, &top.name)));
        }
        let credentials = access.credentials_of(token.secret).map(|(it, _)| it);
        let changed: Vec<_> = credentials.chain([token]).cloned().collect();
        let (former, created_at) = (token.person.filter(|id| Some(*id) != person), token.created_at);
        // The former owner keeps the name, because they can have created tokens in cells with this one.
        let former = former.filter(|_| !self.supports(Feature::TokenOwners));
        if let Some(former) = former.and_then(|id| self.state.access.people.get_mut(&id)) {
            former.token_names.remove(name);
        }
        self.remember_token(person, name, created_at);
        let is_service = person.is_none() && self.supports(Feature::TokenOwners);
        for token in changed {
            let is_service = is_service && token.delegation.is_none();
            let token = AccessToken { person, is_service, revision: self.revision, ..token };
            self.state.access.access_tokens.insert(token.name.clone(), token);
        }
        self.event(Kind::AccessToken, name, name, "changed", "");
        Ok(())
    }

    /// Deletes the join tokens that `name` has created, and carries out the decision about their tokens without an owner.
    /// Returns the access tokens that it has deleted.
    pub(super) fn end_created_tokens(
        &mut self,
        name: &str,
        unowned: Option<UnownedTokens>,
    ) -> Result<Vec<AccessToken>, Reason> {
        let before = self.state.access.clone();
        let created = before.created_by(name);
        if let Some(refusal) = created.refusal(name, self.at).filter(|_| unowned.is_none()) {
            return Err(wrong_state(refusal));
        }
        let mut deleted = Vec::new();
        for token in created.unowned {
            let (name, tokens) = (&token.name, &mut self.state.access.access_tokens);
            if unowned == Some(UnownedTokens::Keep) {
                tokens.insert(
                    name.clone(),
                    AccessToken { is_service: true, revision: self.revision, ..token.clone() },
                );
                self.event(Kind::AccessToken, name, name, "changed", "");
            } else {
                deleted.extend(tokens.remove(name));
                self.event(Kind::AccessToken, name, name, "deleted", "");
            }
        }
        for token in created.join_tokens {
            self.state.access.join_tokens.remove(&token.id);
            self.event(Kind::JoinToken, token.id, "", "deleted", "");
        }
        Ok(deleted)
    }

    pub(super) fn remember_token(&mut self, owner: Option<Uuid>, name: &str, created_at: Timestamp) {
        let Some(person) = owner.and_then(|id| self.state.access.people.get_mut(&id)) else { return };
        let names = &mut person.token_names;
        if names.len() >= Person::TOKEN_NAMES_MAX
            && let Some((oldest, _)) = names.iter().min_by_key(|(_, at)| **at)
        {
            names.remove(&oldest.clone());
        }
        names.entry(name.to_owned()).or_insert(created_at);
    }
}
