//! People, their provider and their groups. Every reader sees events, so these name neither people nor groups.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::apply::context::{Cx, invalid, wrong_state};
use crate::apply::scheduling::check_requirement;
use crate::command::PeopleChange;
use crate::records::access::{AccessRole, Creator, Grant, Person, SessionLimits, Sso, UnownedTokens};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::shared::Shared;
use crate::values::version::Feature;
use crate::values::{codes, limits};

/// The longest text in the provider's settings, and the longest list of its authorities.
const SETTING_BYTES_MAX: usize = 2_048;
const AUTHORITIES_BYTES_MAX: usize = 65_536;
/// The keys and values of a limit to cells. Nodes send them to each other in a header.
const CELL_LIMIT_BYTES_MAX: usize = 4_096;

pub(super) fn check_required(field: &str, text: &str, max: usize) -> Result<(), Reason> {
    if text.is_empty() { Err(invalid(field, codes::empty())) } else { limits::text(field, text, max) }
}

fn check_length(field: &str, length: usize, max: usize) -> Result<(), Reason> {
    if length > max { Err(invalid(field, codes::too_long(&length, &max))) } else { Ok(()) }
}

impl Cx<'_> {
    pub(super) fn change_people(&mut self, change: &PeopleChange) -> Result<Outcome, Reason> {
        match change {
            PeopleChange::SetSso(sso) => self.set_sso(sso)?,
            PeopleChange::RemoveSso => self.remove_sso(),
            PeopleChange::MapGroup { group, grant } => self.map_group(group, grant)?,
            PeopleChange::UnmapGroup { group } => self.unmap_group(group)?,
            PeopleChange::SignIn(sign_in) => self.sign_in(sign_in)?,
            PeopleChange::EndSignIn { secret } => self.end_sign_ins(&|it| it.secret == *secret),
            PeopleChange::Remove { name, new_id, unowned } => self.remove_person(name, *new_id, *unowned)?,
            PeopleChange::Readmit { name } => self.readmit_person(name)?,
            PeopleChange::SetSessionLimits(wanted) => self.set_session_limits(*wanted)?,
            PeopleChange::Describe { name, new_id, display_name } => {
                self.describe_person(name, *new_id, display_name.as_deref())?
            }
            PeopleChange::Link { token, person } => self.link_token(token, person.as_deref())?,
        }
        self.delete_orphaned_credentials();
        Ok(Outcome::Nothing)
    }

    /// The creator of a token that this entry creates.
    pub(super) fn token_creator(&self) -> Option<Box<Creator>> {
        self.supports(Feature::People).then(|| Box::new(self.state.access.creator(&self.actor.name)))
    }

    pub(super) fn check_grant(&self, grant: &Grant) -> Result<(), Reason> {
        if let Some(project) = &grant.project {
            self.check_project(project)?;
            if grant.role == AccessRole::Administrator {
                return Err(invalid("project", codes::administrator_with_project()));
            }
        }
        if let Some(top) = self.state.top.as_ref().filter(|_| !grant.cells.is_empty()) {
            return Err(invalid("cells", codes::cell_limit_in_cell(&top.name)));
        }
        limits::count("cells", grant.cells.len())?;
        grant.cells.iter().try_for_each(|it| check_requirement("cells", it))?;
        let texts = grant.cells.iter().flat_map(|it| it.values.iter().chain([&it.key]));
        check_length("cells", texts.map(String::len).sum(), CELL_LIMIT_BYTES_MAX)
    }

    fn set_sso(&mut self, sso: &Sso) -> Result<(), Reason> {
        check_required("issuer", &sso.issuer, SETTING_BYTES_MAX)?;
        check_required("client_id", &sso.client_id, SETTING_BYTES_MAX)?;
        check_required("groups_claim", &sso.groups_claim, SETTING_BYTES_MAX)?;
        sso.groups_separator
            .iter()
            .try_for_each(|it| check_required("groups_separator", it, SETTING_BYTES_MAX))?;
        limits::text("scopes", &sso.scopes.join(" "), SETTING_BYTES_MAX)?;
        let secret_bytes = sso.client_secret.as_ref().map_or(0, |it| it.reveal().len());
        check_length("client_secret", secret_bytes, SETTING_BYTES_MAX)?;
        check_length(
            "ca_certificate",
            sso.ca_certificate.as_ref().map_or(0, String::len),
            AUTHORITIES_BYTES_MAX,
        )?;
        let key_bytes = sso.key.reveal().len();
        if key_bytes != Sso::KEY_BYTES {
            return Err(invalid("key", codes::out_of_range(&key_bytes, &Sso::KEY_BYTES, &Sso::KEY_BYTES)));
        }
        let tries_claim_first = self.supports(Feature::Identities);
        let access = &mut self.state.access;
        let old =
            access.sso.as_ref().filter(|old| old.issuer == sso.issuer && old.client_id == sso.client_id);
        let proven_claim = old.map(|old| access.former_groups_claim.as_ref().unwrap_or(&old.groups_claim));
        let keeps_sign_ins = proven_claim.is_some_and(|it| tries_claim_first || *it == sso.groups_claim);
        access.former_groups_claim =
            proven_claim.filter(|it| keeps_sign_ins && **it != sso.groups_claim).cloned();
        // The accounts of a former provider would keep the names that their owners need at the new one.
        let kept = access.people.values().filter_map(|it| {
            match it.issuer == sso.issuer || it.removed_at.is_some() {
                true => Some(it.clone()),
                false => (it.issuer.is_empty() || access.owns_tokens(it.id)).then(|| it.without_account()),
            }
        });
        access.people = kept.map(|it| (it.id, it)).collect();
        access.sso = Some(Shared::new(sso.clone()));
        self.end_sign_ins(&|_| !keeps_sign_ins);
        self.cluster_event("sso-changed", "".into());
        Ok(())
    }

    fn remove_sso(&mut self) {
        if self.state.access.sso.take().is_some() {
            self.state.access.former_groups_claim = None;
            self.end_sign_ins(&|_| true);
            self.cluster_event("sso-removed", "".into());
        }
    }

    fn map_group(&mut self, group: &str, grant: &Grant) -> Result<(), Reason> {
        check_required("group", group, limits::KEY_BYTES_MAX)?;
        self.check_grant(grant)?;
        let groups = &mut self.state.access.groups;
        if !groups.contains_key(group) && groups.len() >= limits::MAPPED_GROUPS_MAX {
            return Err(Reason::Limit { message: codes::too_many_mapped_groups(&limits::MAPPED_GROUPS_MAX) });
        }
        groups.insert(group.to_owned(), grant.clone());
        self.update_sign_ins();
        self.cluster_event("sso-groups-changed", "".into());
        Ok(())
    }

    fn unmap_group(&mut self, group: &str) -> Result<(), Reason> {
        if self.state.access.groups.remove(group).is_none() {
            return Err(wrong_state(codes::group_not_mapped(&group)));
        }
        self.update_sign_ins();
        self.cluster_event("sso-groups-changed", "".into());
        Ok(())
    }

    fn remove_person(
        &mut self,
        name: &str,
        new_id: Uuid,
        unowned: Option<UnownedTokens>,
    ) -> Result<(), Reason> {
        let access = &self.state.access;
        let mut tokens: BTreeSet<_> = access.tokens_named(name).map(|it| it.name.clone()).collect();
        let mut person = match access.person_behind(name) {
            Some(person) => person.clone(),
            None if tokens.is_empty() => return Err(wrong_state(codes::person_unknown(&name))),
            None => self.new_person(new_id, name.to_owned())?,
        };
        tokens.extend(access.tokens_of(&person).map(|it| it.name.clone()));
        let others: Vec<_> =
            tokens.iter().filter(|it| it.contains('@') && !person.is_known_as(it)).cloned().collect();
        person.other_addresses.extend(others);
        let deleted = match self.supports(Feature::TokenOwners) {
            true => self.end_created_tokens(name, unowned)?,
            false => Vec::new(),
        };
        (person.removed_at, person.revision) = (person.removed_at.or(Some(self.at)), self.revision);
        self.end_sign_ins(&|it| it.person == Some(person.id));
        let id = person.id;
        self.state.access.people.insert(id, person);
        // Their copies can have created tokens in cells.
        deleted.iter().for_each(|it| self.remember_token(Some(id), &it.name, it.created_at));
        for token in tokens {
            self.state.access.access_tokens.remove(&token);
            self.event(Kind::AccessToken, &token, &token, "deleted", "");
        }
        self.cluster_event("person-removed", "".into());
        Ok(())
    }

    /// A record without an account, which is not stored yet.
    pub(super) fn new_person(&self, id: Uuid, name: String) -> Result<Person, Reason> {
        if self.state.access.people.contains_key(&id) {
            return Err(invalid("id", codes::id_taken()));
        }
        Ok(Person {
            id,
            issuer: String::new(),
            subject: String::new(),
            name,
            email: None,
            groups: BTreeSet::new(),
            signed_in_at: None,
            removed_at: None,
            revision: self.revision,
            display_name: None,
            full_name: None,
            user_name: None,
            other_addresses: BTreeSet::new(),
            token_names: Default::default(),
        })
    }

    fn readmit_person(&mut self, name: &str) -> Result<(), Reason> {
        let access = &mut self.state.access;
        let person =
            access.person_named(name).cloned().ok_or_else(|| wrong_state(codes::person_unknown(&name)))?;
        if person.removed_at.is_none() {
            return Ok(());
        }
        if access.sso.as_ref().is_some_and(|sso| sso.issuer == person.issuer) {
            let other_addresses = BTreeSet::new();
            access.people.insert(
                person.id,
                Person { removed_at: None, revision: self.revision, other_addresses, ..person },
            );
        } else {
            access.people.remove(&person.id);
        }
        self.cluster_event("person-readmitted", "".into());
        Ok(())
    }

    fn set_session_limits(&mut self, wanted: SessionLimits) -> Result<(), Reason> {
        let max_s = limits::ACCESS_TOKEN_TTL_MS_MAX / 1_000;
        for (field, limit_ms) in [("idle_s", wanted.idle_ms), ("total_s", wanted.total_ms)] {
            if let Some(seconds) = limit_ms.map(|ms| ms / 1_000).filter(|it| !(1..=max_s).contains(it)) {
                return Err(invalid(field, codes::out_of_range(&seconds, &1, &max_s)));
            }
        }
        self.state.access.session_limits = wanted;
        self.cluster_event("session-limits-changed", "".into());
        Ok(())
    }
}
