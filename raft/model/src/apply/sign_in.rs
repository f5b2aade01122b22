//! Sign-ins. Each records the main grant that the groups of its person have now, and its credentials never exceed one of their
//! grants.

use uuid::Uuid;

use crate::apply::context::{Cx, invalid, wrong_state};
use crate::apply::people::check_required;
use crate::command::SignIn;
use crate::records::access::{AccessToken, Grant, Person};
use crate::values::reply::{Kind, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

/// The number of attempts that cannot be repeated. An earlier one is refused because it has expired or its code is used.
const USED_ATTEMPTS_MAX: usize = 1_000;

impl Cx<'_> {
    pub(super) fn sign_in(&mut self, c: &SignIn) -> Result<(), Reason> {
        let (access, identity, now) = (&self.state.access, &c.identity, self.at);
        check_required("subject", &identity.subject, limits::KEY_BYTES_MAX)?;
        let Grant { role, project, cells } = access.admit(identity, c.attempt).map_err(wrong_state)?;
        if access.token_of(c.secret).is_some() {
            return Err(invalid("id", codes::id_taken()));
        }
        for name in identity.full_name.iter().chain(&identity.user_name) {
            check_required("name", name, limits::KEY_BYTES_MAX)?;
        }
        let (person, forgotten) = match access.person_of(identity) {
            Some(known) => (known.clone(), None),
            None => (self.new_person(c.new_id, access.name_for(identity))?, self.person_to_forget()?),
        };
        let own: Vec<_> = access.sign_ins_of(person.id).filter(|it| !it.has_expired(now)).collect();
        let oldest = own.iter().min_by_key(|it| it.revision).map(|it| it.secret);
        let replaced = oldest.filter(|_| own.len() >= limits::SIGN_INS_OF_PERSON_MAX);
        // This sign-in shows that a new claim works, so groups from the former one stop counting.
        let has_new_claim = access.former_groups_claim.is_some();
        let ends = |it: &AccessToken| has_new_claim || it.has_expired(now) || Some(it.secret) == replaced;
        if access.sign_ins.values().filter(|it| !ends(it)).count() >= limits::SIGN_INS_MAX {
            return Err(Reason::Limit { message: codes::too_many_sign_ins(&limits::SIGN_INS_MAX) });
        }
        let is_address = |it: &String| {
            it.contains('@') && it.len() <= limits::KEY_BYTES_MAX && !it.contains(char::is_control)
        };
        let person = Person {
            email: identity.email.clone().filter(is_address).or(person.email),
            issuer: identity.issuer.clone(),
            subject: identity.subject.clone(),
            groups: identity.groups.iter().filter(|it| access.groups.contains_key(*it)).cloned().collect(),
            signed_in_at: Some(now),
            full_name: identity.full_name.clone().or(person.full_name),
            user_name: identity.user_name.clone().or(person.user_name),
            revision: self.revision,
            ..person
        };
        let token = AccessToken {
            name: person.name.clone(),
            secret: c.secret,
            role,
            project,
            created_at: now,
            expires_at: Some(now.after_ms(limits::SIGN_IN_TTL_MS)),
            revision: self.revision,
            delegation: None,
            cells,
            creator: None,
            person: Some(person.id),
            is_service: false,
        };
        self.end_sign_ins(&ends);
        let access = &mut self.state.access;
        access.former_groups_claim = None;
        if let Some(id) = forgotten {
            access.people.remove(&id);
        }
        access.people.insert(person.id, person);
        access.sign_ins.insert(c.secret, token);
        let attempts = &mut access.used_attempts;
        let first = attempts.iter().min_by_key(|(_, revision)| **revision).map(|(attempt, _)| *attempt);
        if let Some(first) = first.filter(|_| attempts.len() >= USED_ATTEMPTS_MAX) {
            attempts.remove(&first);
        }
        attempts.insert(c.attempt, self.revision);
        self.update_sign_ins();
        Ok(())
    }

    /// In a full table, a new person replaces the one who has been absent longest. Removed people and the owners of
    /// tokens are never forgotten.
    fn person_to_forget(&self) -> Result<Option<Uuid>, Reason> {
        let people = &self.state.access.people;
        if people.len() < limits::PEOPLE_MAX {
            return Ok(None);
        }
        let may_go = |it: &&Person| it.removed_at.is_none() && !self.state.access.owns_tokens(it.id);
        match people.values().filter(may_go).min_by_key(|it| it.revision) {
            Some(person) => Ok(Some(person.id)),
            None => Err(Reason::Limit { message: codes::too_many_people(&limits::PEOPLE_MAX) }),
        }
    }

    pub(super) fn end_sign_ins(&mut self, ends: &dyn Fn(&AccessToken) -> bool) {
        let access = &mut self.state.access;
        for sign_in in access.sign_ins.clone().values().filter(|it| ends(it)) {
            access.sign_ins.remove(&sign_in.secret);
            access.token_dates.remove(&sign_in.secret);
        }
    }

    /// Gives each sign-in the current rights of its person, and deletes the credentials that exceed them.
    pub(super) fn update_sign_ins(&mut self) {
        let before = self.state.access.clone();
        let grant_of = |it: &AccessToken| before.grant_of(&before.people.get(&it.person?)?.groups);
        self.end_sign_ins(&|it| grant_of(it).is_none());
        for old in before.sign_ins.values() {
            let Some(grant) = grant_of(old) else { continue };
            let held = match self.supports(Feature::Identities) {
                true => before.grants_of_token(old),
                false if grant == old.grant() => continue,
                false => vec![grant.clone()],
            };
            let exceeds = |token: &AccessToken| !held.iter().any(|it| it.includes(&token.grant()));
            for (credential, _) in before.credentials_of(old.secret).filter(|(it, _)| exceeds(it)) {
                let name = &credential.name;
                self.state.access.access_tokens.remove(name);
                self.event(Kind::AccessToken, name, name, "deleted", codes::owner_lost_rights());
            }
            let Grant { role, project, cells } = grant;
            self.state
                .access
                .sign_ins
                .insert(old.secret, AccessToken { role, project, cells, ..old.clone() });
        }
    }
}
