//! The sessions and links that this node has created, and their expiry. Only digests of secrets are stored. The caller passes the
//! time in milliseconds since the host's boot, so neither a restart of the daemon nor a change of the date extends a session.

use std::collections::BTreeMap;
use std::time::Duration;

use holm_model::access::SessionLimits;
use holm_model::secret::Digest;
use serde::{Deserialize, Serialize};

pub const LINK_TTL: Duration = Duration::from_secs(60);
/// The most sessions, and the most links, of one token. A further one replaces the least recently used one.
const PER_TOKEN_MAX: usize = 64;
/// Activity is recorded at most this often, because each record rewrites the file.
const ACTIVITY_STEP_MS: u64 = 500;

/// The digests of the secrets that a browser has sent.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Proof {
    pub header: Digest,
    pub cookies: Vec<Digest>,
}

/// A request to the node that has created a session or a link. Nodes of different releases exchange it.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Check(Proof),
    /// Checks the session, and restarts its idle time.
    Touch(Proof),
    End(Proof),
    RedeemLink(Digest),
}

/// Why a session or a link is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Refusal {
    Unknown,
    Idle {
        limit_ms: u64,
    },
    Total {
        limit_ms: u64,
    },
    /// Its node does not respond, but may be restarting.
    NodeAway,
    /// Its node has not responded for longer than a restart takes.
    NodeLost,
}

/// The digest of the access token to which a session or a link belongs.
pub type Verdict = Result<Digest, Refusal>;

/// A session, also in the file. Release 0.5.0 reads and writes only the digests, so its sessions count from the host's boot.
#[derive(Serialize, Deserialize)]
pub struct Session {
    header: Digest,
    cookie: Digest,
    token: Digest,
    #[serde(default)]
    began_ms: u64,
    #[serde(default)]
    active_ms: u64,
    /// A copy, because a daemon that has just started may not have applied the cluster's limits yet.
    #[serde(default)]
    limits: SessionLimits,
    /// An expired session stays in memory, so that its user learns the reason.
    #[serde(skip)]
    expiry: Option<Refusal>,
}

impl Session {
    pub fn new(header: Digest, cookie: Digest, token: Digest, limits: SessionLimits, now_ms: u64) -> Self {
        Self { header, cookie, token, began_ms: now_ms, active_ms: now_ms, limits, expiry: None }
    }

    /// Ends the session if it has reached a limit. Returns whether this call ended it.
    fn expire(&mut self, now_ms: u64) -> bool {
        if self.expiry.is_some() {
            return false;
        }
        let SessionLimits { idle_ms, total_ms } = self.limits;
        let idle =
            idle_ms.map(|limit_ms| (self.active_ms.saturating_add(limit_ms), Refusal::Idle { limit_ms }));
        let total =
            total_ms.map(|limit_ms| (self.began_ms.saturating_add(limit_ms), Refusal::Total { limit_ms }));
        let first = total.into_iter().chain(idle).min_by_key(|(end_ms, _)| *end_ms);
        self.expiry = first.filter(|(end_ms, _)| *end_ms <= now_ms).map(|(_, refusal)| refusal);
        self.expiry.is_some()
    }
}

struct Link {
    token: Digest,
    created_ms: u64,
}

#[derive(Default)]
pub struct Table {
    sessions: BTreeMap<Digest, Session>,
    links: BTreeMap<Digest, Link>,
    is_unsaved: bool,
}

impl Table {
    pub fn of(saved: Vec<Session>) -> Self {
        Self { sessions: saved.into_iter().map(|it| (it.header, it)).collect(), ..Self::default() }
    }

    /// The new content of the file, if it has changed since the last call.
    pub fn take_unsaved(&mut self) -> Option<Vec<&Session>> {
        if !std::mem::take(&mut self.is_unsaved) {
            return None;
        }
        Some(self.sessions.values().filter(|it| it.expiry.is_none()).collect())
    }

    pub fn begin(&mut self, session: Session) {
        make_room(&mut self.sessions, |it| (it.token == session.token).then_some(it.active_ms));
        self.sessions.insert(session.header, session);
        self.is_unsaved = true;
    }

    pub fn add_link(&mut self, secret: Digest, token: Digest, now_ms: u64) {
        make_room(&mut self.links, |it| (it.token == token).then_some(it.created_ms));
        self.links.insert(secret, Link { token, created_ms: now_ms });
    }

    pub fn perform(&mut self, action: &Action, now_ms: u64) -> Verdict {
        match action {
            Action::Check(proof) => self.find(proof, now_ms).map(|session| session.token),
            Action::Touch(proof) => {
                let session = self.find(proof, now_ms)?;
                let token = session.token;
                if now_ms.abs_diff(session.active_ms) >= ACTIVITY_STEP_MS {
                    session.active_ms = now_ms;
                    self.is_unsaved = true;
                }
                Ok(token)
            }
            Action::End(proof) => {
                let token = self.find(proof, now_ms)?.token;
                self.sessions.remove(&proof.header);
                self.is_unsaved = true;
                Ok(token)
            }
            Action::RedeemLink(secret) => {
                let link = self.links.remove(secret).ok_or(Refusal::Unknown)?;
                let age = Duration::from_millis(now_ms.saturating_sub(link.created_ms));
                if age < LINK_TTL { Ok(link.token) } else { Err(Refusal::Unknown) }
            }
        }
    }

    fn find(&mut self, proof: &Proof, now_ms: u64) -> Result<&mut Session, Refusal> {
        let session = self.sessions.get_mut(&proof.header).filter(|it| proof.cookies.contains(&it.cookie));
        let session = session.ok_or(Refusal::Unknown)?;
        self.is_unsaved |= session.expire(now_ms);
        match session.expiry {
            Some(refusal) => Err(refusal),
            None => Ok(session),
        }
    }

    /// Applies `limits` to all sessions. Those that have reached their previous limits stay ended.
    pub fn set_limits(&mut self, limits: SessionLimits, now_ms: u64) {
        for session in self.sessions.values_mut().filter(|it| it.limits != limits) {
            session.expire(now_ms);
            session.limits = limits;
            self.is_unsaved = true;
        }
    }

    pub fn prune(&mut self, token_exists: impl Fn(Digest) -> bool) {
        self.sessions.retain(|_, session| token_exists(session.token));
        self.links.retain(|_, link| token_exists(link.token));
    }
}

/// Removes the oldest entry of a token that has reached its limit. `used_ms` returns none for the entries of other tokens.
fn make_room<T>(entries: &mut BTreeMap<Digest, T>, used_ms: impl Fn(&T) -> Option<u64>) {
    let own: Vec<_> = entries.iter().filter_map(|(key, entry)| Some((used_ms(entry)?, *key))).collect();
    if let Some((_, oldest)) = own.iter().min().filter(|_| own.len() >= PER_TOKEN_MAX) {
        entries.remove(oldest);
    }
}
