//! The switch of the OpenStack API, its revoked sessions, and application credentials.

use imbl::OrdMap;

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::command::{CreateCredential, RevokeSession, SetOpenStack};
use crate::records::access::{AccessRole, AccessToken};
use crate::records::openstack::{KEY_BYTES, OpenStack, REVOKED_MAX};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::{Digest, Secret};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn set_openstack(&mut self, c: &SetOpenStack) -> Result<Outcome, Reason> {
        let cluster = self.state.cluster.clone().ok_or_else(|| not_found(Kind::Cluster, ""))?;
        if let Some(length) =
            c.key.as_ref().map(|key| key.reveal().len()).filter(|length| *length != KEY_BYTES)
        {
            return Err(invalid("key", codes::out_of_range(&length, &KEY_BYTES, &KEY_BYTES)));
        }
        if self.state.openstack.is_some() != c.key.is_some() {
            let revision = self.revision;
            self.state.openstack =
                c.key.clone().map(|key| OpenStack { key, revoked: OrdMap::new(), revision });
            let what = if c.key.is_some() { "openstack-enabled" } else { "openstack-disabled" };
            self.event(Kind::Cluster, cluster.id, &cluster.name, what, "");
        }
        Ok(Outcome::Nothing)
    }

    pub(super) fn revoke_session(&mut self, c: &RevokeSession) -> Result<Outcome, Reason> {
        // Turning the API off has ended all sessions.
        let Some(api) = &mut self.state.openstack else { return Ok(Outcome::Nothing) };
        let expired: Vec<_> =
            api.revoked.iter().filter(|(_, end)| **end <= self.at).map(|(id, _)| *id).collect();
        if api.revoked.len() - expired.len() >= REVOKED_MAX {
            self.end_sessions();
            return Ok(Outcome::Nothing);
        }
        for id in expired {
            api.revoked.remove(&id);
        }
        api.revoked.insert(c.id, c.expires_at);
        Ok(Outcome::Nothing)
    }

    pub(super) fn end_sessions(&mut self) {
        if let Some(api) = &mut self.state.openstack {
            (api.revision, api.revoked) = (self.revision, OrdMap::new());
        }
    }

    /// Apply has no randomness, so the key is derived from the authority's new one.
    pub(super) fn replace_session_key(&mut self, authority: &Secret) {
        if let Some(api) = &mut self.state.openstack {
            api.key =
                Secret::new(Digest::of(&[b"openstack sessions", authority.reveal()].concat()).0.to_vec());
        }
        self.end_sessions();
    }

    pub(super) fn create_credential(&mut self, c: &CreateCredential) -> Result<Outcome, Reason> {
        let (access, wanted) = (&self.state.access, &c.delegation);
        limits::name("name", &c.name)?;
        if wanted.label.is_empty() {
            return Err(invalid("name", codes::empty()));
        }
        limits::text("name", &wanted.label, limits::KEY_BYTES_MAX)?;
        limits::text("description", &wanted.description, limits::KEY_BYTES_MAX)?;
        self.check_project(&wanted.project)?;
        let exceeds = || wrong_state(codes::credential_exceeds_owner());
        let owner = access.token_of(wanted.owner);
        let owner =
            owner.filter(|it| it.delegation.is_none() && !it.has_expired(self.at)).ok_or_else(exceeds)?;
        let held = if self.supports(Feature::Identities) {
            access.grants_of_token(owner)
        } else {
            vec![owner.grant()]
        };
        let fitting = held
            .into_iter()
            .filter(|it| it.role >= c.role && it.project.as_ref().is_none_or(|only| *only == wanted.project));
        let grant = fitting.min_by_key(|it| it.cells.len()).ok_or_else(exceeds)?;
        if c.expires_at.is_some_and(|at| at <= self.at) {
            return Err(invalid("expires_at", codes::time_has_passed()));
        }
        if access.credentials_of(wanted.owner).any(|(_, other)| other.label == wanted.label) {
            return Err(Reason::NameTaken { kind: Kind::AccessToken, name: wanted.label.clone() });
        }
        if access.access_tokens.contains_key(&c.name) || access.token_of(c.secret).is_some() {
            return Err(invalid("id", codes::id_taken()));
        }
        if access.credentials_of(wanted.owner).count() >= limits::CREDENTIALS_OF_TOKEN_MAX {
            return Err(Reason::Limit {
                message: codes::too_many_credentials(&limits::CREDENTIALS_OF_TOKEN_MAX),
            });
        }
        if access.access_tokens.len() >= limits::TOKENS_MAX {
            return Err(Reason::Limit { message: codes::too_many_access_tokens(&limits::TOKENS_MAX) });
        }
        let token = AccessToken {
            name: c.name.clone(),
            secret: c.secret,
            role: c.role,
            project: (c.role != AccessRole::Administrator).then(|| wanted.project.clone()),
            created_at: self.at,
            expires_at: c.expires_at.into_iter().chain(owner.expires_at).min(),
            revision: self.revision,
            delegation: Some(Box::new(wanted.clone())),
            cells: grant.cells,
            creator: self.token_creator(),
            person: owner.person,
            is_service: false,
        };
        let message = codes::credential_of(&wanted.label, &owner.name);
        // If a step of the clock has postponed the owner's expiry, its correction must also apply to the credential.
        let date = owner.expires_at.map(|at| access.expiry(owner.secret, at).date);
        if let Some(date) = date.filter(|date| token.expires_at.is_some_and(|at| *date < at)) {
            self.state.access.token_dates.insert(c.secret, date);
        }
        self.state.access.access_tokens.insert(c.name.clone(), token);
        self.event(Kind::AccessToken, &c.name, &c.name, "created", message);
        Ok(Outcome::AccessToken(c.name.clone()))
    }

    /// Deletes the application credentials whose owner was deleted or replaced.
    pub(super) fn delete_orphaned_credentials(&mut self) {
        let access = &self.state.access;
        let is_orphan = |token: &&AccessToken| {
            token.delegation.as_ref().is_some_and(|delegation| access.token_of(delegation.owner).is_none())
        };
        let names: Vec<_> =
            access.access_tokens.values().filter(is_orphan).map(|it| it.name.clone()).collect();
        for name in names {
            self.state.access.access_tokens.remove(&name);
            self.event(Kind::AccessToken, &name, &name, "deleted", codes::owner_deleted());
        }
    }
}
