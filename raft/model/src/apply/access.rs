//! Access: the certificate authority, the keys of nodes, the access mode and tokens.

use crate::apply::context::{Cx, check_expected, invalid, not_found, some_names, wrong_state};
use crate::command::{
    AdmitNode, CreateAccessToken, CreateJoinToken, DeleteAccessToken, DeleteJoinToken, ReplaceAuthority,
    SetAccessMode, SetAuthority, SetNodeKey,
};
use crate::records::access::{
    AccessMode, AccessToken, Authority, FormerAuthority, Grant, JoinToken, Rotation,
};
use crate::records::node::Node;
use crate::values::id::NodeId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::{Certificate, Digest, Secret};
use crate::values::version::Feature;
use crate::values::{codes, limits};

/// Longest certificate and longest private key, in bytes; those of an elliptic curve have a few hundred.
const DER_MAX: usize = 4096;
/// The actor of requests without a token: from root on a node, and from everyone while the cluster is open.
const ROOT: &str = "admin";

fn check_der(field: &'static str, der: &[u8]) -> Result<(), Reason> {
    let length = der.len();
    if (1..=DER_MAX).contains(&length) {
        return Ok(());
    }
    Err(invalid(field, codes::der_length(&length, &DER_MAX)))
}

fn check_authority(certificate: &Certificate, key: &Secret) -> Result<(), Reason> {
    check_der("certificate", certificate.der())?;
    check_der("key", key.reveal())
}

impl Cx<'_> {
    pub(super) fn set_authority(&mut self, c: &SetAuthority) -> Result<Outcome, Reason> {
        if let Some(authority) = &self.state.access.authority {
            let fingerprint = authority.certificate.fingerprint();
            return Err(wrong_state(codes::authority_exists(&fingerprint)));
        }
        check_authority(&c.certificate, &c.key)?;
        let fingerprint = c.certificate.fingerprint();
        self.state.access.authority =
            Some(Authority { certificate: c.certificate.clone(), key: c.key.clone(), former: None });
        self.cluster_event("authority-made", codes::authority_fingerprint(&fingerprint));
        Ok(Outcome::Nothing)
    }

    pub(super) fn rotate_keys(&mut self) -> Result<Outcome, Reason> {
        if self.state.access.mode != AccessMode::Closed {
            return Err(wrong_state(codes::cluster_not_closed()));
        }
        let nodes = self.state.nodes.keys().copied().collect();
        self.state.access.rotation = Some(Rotation { needs_authority: true, nodes });
        if self.supports(Feature::TopLink) && self.state.top.is_some() {
            self.state.top_link.renewal.is_due = true;
        }
        self.cluster_event("rotation-begun", Message::default());
        Ok(Outcome::Nothing)
    }

    pub(super) fn replace_authority(&mut self, c: &ReplaceAuthority) -> Result<Outcome, Reason> {
        let is_due = self.state.access.rotation.as_ref().is_some_and(|rotation| rotation.needs_authority);
        let former = self.state.access.authority.as_ref().map(|former| &former.certificate);
        let former = former.filter(|former| is_due && former.fingerprint() == c.former).cloned();
        let former = former.ok_or_else(|| wrong_state(codes::authority_not_due()))?;
        check_authority(&c.certificate, &c.key)?;
        if let Some(voucher) = &c.voucher {
            check_der("voucher", voucher.der())?;
        }
        let fingerprint = c.certificate.fingerprint();
        self.state.access.authority = Some(Authority {
            certificate: c.certificate.clone(),
            key: c.key.clone(),
            former: c.voucher.clone().map(|voucher| FormerAuthority { certificate: former, voucher }),
        });
        // They name the former authority, in whose name anybody who stole its key could answer a joining node.
        self.state.access.join_tokens.clear();
        if self.supports(Feature::SessionKeyRotation) {
            self.replace_session_key(&c.key);
        }
        if let Some(rotation) = &mut self.state.access.rotation {
            rotation.needs_authority = false;
        }
        self.cluster_event("authority-replaced", codes::authority_fingerprint(&fingerprint));
        self.end_finished_rotation();
        Ok(Outcome::Nothing)
    }

    /// Notes that `node` has replaced its key, or has left.
    pub(super) fn leave_rotation(&mut self, node: NodeId) {
        if let Some(rotation) = &mut self.state.access.rotation {
            rotation.nodes.remove(&node);
            self.end_finished_rotation();
        }
    }

    fn end_finished_rotation(&mut self) {
        let is_finished = |rotation: &mut Rotation| !rotation.needs_authority && rotation.nodes.is_empty();
        if self.state.access.rotation.take_if(is_finished).is_some() {
            self.cluster_event("rotation-ended", Message::default());
        }
    }

    pub(super) fn set_node_key(&mut self, c: &SetNodeKey) -> Result<Outcome, Reason> {
        let node = self.state.nodes.get(&c.node).ok_or_else(|| not_found(Kind::Node, c.node))?;
        if node.key == Some(c.key) {
            return Ok(Outcome::Node(c.node));
        }
        let name = node.name.clone();
        self.check_key_is_free(c.key)?;
        self.put_node_key(c.node, c.key);
        self.event(Kind::Node, c.node, &name, "key-set", "");
        self.leave_rotation(c.node);
        Ok(Outcome::Node(c.node))
    }

    /// Two hosts with the same key are a host and its copy.
    fn check_key_is_free(&self, key: Digest) -> Result<(), Reason> {
        match self.state.nodes.values().find(|node| node.key == Some(key)) {
            Some(other) => Err(invalid("key", codes::key_of_other_node(&other.name))),
            None => Ok(()),
        }
    }

    fn put_node_key(&mut self, id: NodeId, key: Digest) {
        let revision = self.revision;
        let mut node = self.state.nodes.get_mut(&id).expect("the node was found before");
        node.key = Some(key);
        node.revision = revision;
    }

    pub(super) fn set_access_mode(&mut self, c: &SetAccessMode) -> Result<Outcome, Reason> {
        if c.mode == self.state.access.mode {
            return Ok(Outcome::Nothing);
        }
        if c.mode == AccessMode::Closed {
            let keyless = self.state.nodes.values().filter(|node| node.key.is_none());
            let keyless = some_names(keyless.map(|node| node.name.as_str()));
            if !keyless.is_empty() {
                let message = codes::nodes_without_key(&keyless);
                return Err(wrong_state(message));
            }
            if self.state.access.authority.is_none() {
                return Err(wrong_state(codes::no_authority()));
            }
        }
        self.check_no_encryption_is_chosen()?;
        let needs_authority = |rotation: &Rotation| rotation.needs_authority;
        if self.state.access.rotation.as_ref().is_some_and(needs_authority)
            && self.supports(Feature::KeyRotation)
        {
            return Err(wrong_state(codes::authority_being_replaced()));
        }
        let before = self.state.access.mode.as_str();
        self.state.access.mode = c.mode;
        // An open cluster relies on no keys.
        self.state.access.rotation = None;
        if self.supports(Feature::SafeNetworks) {
            self.follow_access_mode();
        }
        self.cluster_event("access-changed", codes::access_changed(&before, &c.mode.as_str()));
        Ok(Outcome::Nothing)
    }

    pub(super) fn cluster_event(&mut self, what: &str, message: Message) {
        let cluster = self.state.cluster.as_ref();
        let (id, name) = cluster.map(|cluster| (cluster.id, cluster.name.clone())).unwrap_or_default();
        self.event(Kind::Cluster, id, &name, what, message);
    }

    pub(super) fn create_join_token(&mut self, c: &CreateJoinToken) -> Result<Outcome, Reason> {
        if self.state.access.authority.is_none() && !c.for_cells {
            return Err(wrong_state(codes::no_authority_for_token()));
        }
        if !(1..=limits::JOIN_TOKEN_TTL_MS_MAX).contains(&c.ttl_ms) {
            let most = limits::JOIN_TOKEN_TTL_MS_MAX / 1_000;
            return Err(invalid("ttl_s", codes::join_token_ttl(&most)));
        }
        if c.uses == 0 || c.uses as usize > limits::NODES_MAX {
            return Err(invalid("uses", codes::out_of_range(&c.uses, &1, &limits::NODES_MAX)));
        }
        let now = self.at;
        let is_live = |token: &JoinToken| token.expires_at > now;
        let live = self.state.access.join_tokens.values().filter(|token| is_live(token));
        if live.count() >= limits::TOKENS_MAX {
            return Err(Reason::Limit { message: codes::too_many_join_tokens(&limits::TOKENS_MAX) });
        }
        if self.state.access.join_tokens.contains_key(&c.id) {
            return Err(invalid("id", codes::id_taken()));
        }
        if let Some(replaces) = c.replaces {
            if c.uses != 1 {
                return Err(invalid("uses", codes::replacement_token_uses()));
            }
            let old = self.state.nodes.get(&replaces.node);
            let old = old.ok_or_else(|| not_found(Kind::Node, replaces.node))?;
            self.check_replacement(old, replaces.confirm_node_off)?;
        }
        let token = JoinToken {
            id: c.id,
            secret: c.secret,
            uses_left: c.uses,
            created_at: self.at,
            expires_at: self.at.after_ms(c.ttl_ms),
            replaces: c.replaces,
            for_cells: c.for_cells,
            creator: self.token_creator(),
            revision: self.revision,
        };
        let expired = self.state.access.join_tokens.values().filter(|token| !is_live(token));
        for id in expired.map(|token| token.id).collect::<Vec<_>>() {
            self.state.access.join_tokens.remove(&id);
        }
        self.state.access.join_tokens.insert(c.id, token);
        self.event(Kind::JoinToken, c.id, "", "created", "");
        Ok(Outcome::JoinToken(c.id))
    }

    pub(super) fn delete_join_token(&mut self, c: &DeleteJoinToken) -> Result<Outcome, Reason> {
        let token = self.state.access.join_tokens.get(&c.id);
        let token = token.ok_or_else(|| not_found(Kind::JoinToken, c.id))?;
        check_expected(c.expected, token.revision)?;
        self.state.access.join_tokens.remove(&c.id);
        self.event(Kind::JoinToken, c.id, "", "deleted", "");
        Ok(Outcome::JoinToken(c.id))
    }

    pub(super) fn admit_by_token(&mut self, c: &AdmitNode) -> Result<NodeId, Reason> {
        let token = self.state.access.join_tokens.get(&c.token);
        // The refusal does not tell whether the id or the secret is wrong.
        let token = token.filter(|token| token.secret == c.secret);
        let mut token = token.cloned().ok_or_else(|| not_found(Kind::JoinToken, c.token))?;
        // The node repeats its request, since the answer was lost.
        let is_it = |node: &&Node| node.key == Some(c.key) && node.name == c.add.name;
        if let Some(id) = self.state.nodes.values().find(is_it).map(|node| node.id) {
            return Ok(id);
        }
        if token.for_cells {
            return Err(wrong_state(codes::token_is_for_cells()));
        }
        if token.expires_at <= self.at {
            return Err(wrong_state(codes::join_token_expired()));
        }
        if token.uses_left == 0 {
            return Err(wrong_state(codes::join_token_used_up()));
        }
        self.check_key_is_free(c.key)?;
        let id = self.enter(&c.add, token.replaces)?;
        self.put_node_key(id, c.key);
        token.uses_left -= 1;
        token.revision = self.revision;
        self.state.access.join_tokens.insert(c.token, token);
        Ok(id)
    }

    pub(super) fn create_access_token(&mut self, c: &CreateAccessToken) -> Result<Outcome, Reason> {
        if self.supports(Feature::People) {
            limits::token_name("name", &c.name)?;
        } else {
            limits::name("name", &c.name)?;
        }
        if c.name == ROOT {
            return Err(invalid("name", codes::token_name_reserved(&ROOT)));
        }
        if let Some(person) = self.state.access.person_behind(&c.name).filter(|it| it.removed_at.is_some()) {
            return Err(wrong_state(codes::person_removed(&person.name)));
        }
        self.check_grant(&Grant { role: c.role, project: c.project.clone(), cells: c.cells.clone() })?;
        if c.ttl_ms.is_some_and(|ttl| !(1..=limits::ACCESS_TOKEN_TTL_MS_MAX).contains(&ttl)) {
            let most = limits::ACCESS_TOKEN_TTL_MS_MAX / 1_000;
            return Err(invalid("ttl_s", codes::access_token_ttl(&most)));
        }
        let person = c.person.as_deref().map(|it| self.present_person(it)).transpose()?.map(|it| it.id);
        let tokens = &self.state.access.access_tokens;
        let before = tokens.get(&c.name);
        if before.is_some_and(|token| !token.has_expired(self.at)) {
            return Err(Reason::NameTaken { kind: Kind::AccessToken, name: c.name.clone() });
        }
        // Secrets are random, certificates are not.
        let is_same = |token: &&AccessToken| token.secret == c.secret && token.name != c.name;
        if let Some(same) =
            tokens.values().find(is_same).filter(|_| self.supports(Feature::DistinctCertificates))
        {
            let message = codes::certificate_in_use(&same.name);
            return Err(invalid("certificate", message));
        }
        if before.is_none() && tokens.len() >= limits::TOKENS_MAX {
            let message = codes::too_many_access_tokens(&limits::TOKENS_MAX);
            return Err(Reason::Limit { message });
        }
        let token = AccessToken {
            name: c.name.clone(),
            secret: c.secret,
            role: c.role,
            project: c.project.clone(),
            created_at: self.at,
            expires_at: c.ttl_ms.map(|ttl| self.at.after_ms(ttl)),
            revision: self.revision,
            delegation: None,
            cells: c.cells.clone(),
            creator: self.token_creator(),
            person,
            is_service: c.is_service && person.is_none(),
        };
        let message = match &c.project {
            Some(project) => codes::role_in_project(&c.role.as_str(), &project),
            None => c.role.as_str().into(),
        };
        // A certificate has the same digest in each token that is made for it.
        self.state.access.token_dates.remove(&c.secret);
        self.state.access.access_tokens.insert(c.name.clone(), token);
        self.remember_token(person, &c.name, self.at);
        self.event(Kind::AccessToken, &c.name, &c.name, "created", message);
        self.delete_orphaned_credentials();
        Ok(Outcome::AccessToken(c.name.clone()))
    }

    pub(super) fn delete_access_token(&mut self, c: &DeleteAccessToken) -> Result<Outcome, Reason> {
        let token = self.state.access.access_tokens.get(&c.name);
        let token = token.ok_or_else(|| not_found(Kind::AccessToken, &c.name))?;
        check_expected(c.expected, token.revision)?;
        self.state.access.access_tokens.remove(&c.name);
        self.event(Kind::AccessToken, &c.name, &c.name, "deleted", "");
        self.delete_orphaned_credentials();
        Ok(Outcome::AccessToken(c.name.clone()))
    }
}
