//! Sign-ins. Each has the rights that the groups of its person have now, and its credentials never have more.

use uuid::Uuid;

use crate::apply::context::{Cx, invalid, wrong_state};
use crate::apply::people::check_required;
use crate::command::SignIn;
use crate::records::access::{AccessToken, Grant, Person};
use crate::values::reply::{Kind, Reason};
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
        let (person, forgotten) = match access.person_of(identity) {
            Some(known) => (known.clone(), None),
            None => (self.new_person(c.new_id, access.name_for(identity))?, self.person_to_forget()?),
        };
        let own: Vec<_> = access.sign_ins_of(person.id).filter(|it| !it.has_expired(now)).collect();
        let oldest = own.iter().min_by_key(|it| it.revision).map(|it| it.secret);
        let replaced = oldest.filter(|_| own.len() >= limits::SIGN_INS_OF_PERSON_MAX);
        let ends = |it: &AccessToken| it.has_expired(now) || Some(it.secret) == replaced;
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
        };
        self.end_sign_ins(&ends);
        let access = &mut self.state.access;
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

    /// In a full table, a new person replaces the one who has been absent longest. Removed people are never forgotten.
    fn person_to_forget(&self) -> Result<Option<Uuid>, Reason> {
        let people = &self.state.access.people;
        if people.len() < limits::PEOPLE_MAX {
            return Ok(None);
        }
        match people.values().filter(|it| it.removed_at.is_none()).min_by_key(|it| it.revision) {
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
            let Some(grant) = grant_of(old).filter(|grant| *grant != old.grant()) else { continue };
            for (credential, _) in
                before.credentials_of(old.secret).filter(|(it, _)| !grant.includes(&it.grant()))
            {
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
