//! The sessions and sign-in links of browsers. They are only on this node, so signing in needs no leader. Each belongs to an
//! access token, which the gate checks on every request. Only digests of secrets are stored. A file in the run directory keeps the
//! sessions through a restart of the daemon.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use holm_model::secret::Digest;
use holm_trust::token::new_secret;
use holm_vmm::durable;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

pub const LINK_TTL: Duration = Duration::from_secs(60);
/// The most sessions, and the most links, of one token. A further one replaces the least recently used one.
const PER_TOKEN_MAX: usize = 64;

/// Sessions and links by the digests of their secrets. Tokens are identified in the same way.
#[derive(Default)]
pub struct Sessions {
    sessions: BTreeMap<Digest, Entry<Proof>>,
    links: BTreeMap<Digest, Entry<()>>,
    file: Option<PathBuf>,
}

/// A session in the file. A daemon of another release may read it.
#[derive(Serialize, Deserialize)]
struct Saved {
    header: Digest,
    cookie: Digest,
    token: Digest,
}

struct Entry<T> {
    token: Digest,
    used_at: Instant,
    data: T,
}

struct Proof {
    cookie: Digest,
    ended: CancellationToken,
}

/// The two secrets of a session. The cookie is hidden from scripts. The other secret is hidden from servers on other ports of the
/// same address, to which browsers also send the cookie.
pub struct Secrets {
    pub cookie: String,
    pub header: String,
}

/// The session of a request.
pub struct SignedIn {
    pub token: Digest,
    /// Cancel this to end the session.
    pub ended: CancellationToken,
}

impl Sessions {
    /// The sessions of the previous daemon. If they cannot be read, their users sign in again.
    pub fn open(run_dir: &Path, now: Instant) -> Self {
        let file = run_dir.join("sessions.json");
        let saved: Vec<Saved> = durable::read_json(&file).ok().flatten().unwrap_or_default();
        let entry = |Saved { header, cookie, token }| {
            (header, Entry { token, used_at: now, data: Proof { cookie, ended: CancellationToken::new() } })
        };
        Self { sessions: saved.into_iter().map(entry).collect(), links: BTreeMap::new(), file: Some(file) }
    }

    /// Call this after a session has begun or ended. An outdated file would bring an ended session back, so a failure removes it.
    pub fn save(&self) {
        let Some(file) = &self.file else { return };
        let live = self.sessions.iter().filter(|(_, entry)| !entry.data.ended.is_cancelled());
        let saved = Vec::from_iter(live.map(|(header, it)| Saved {
            header: *header,
            cookie: it.data.cookie,
            token: it.token,
        }));
        let bytes = serde_json::to_vec(&saved).expect("digests are plain data");
        if let Err(error) = durable::replace(file, &bytes, 0o600, durable::Sync::No) {
            let is_removed = std::fs::remove_file(file).is_ok();
            tracing::warn!(%error, is_removed, "cannot save the sessions of browsers, so a restart will end them");
        }
    }

    /// Begins a session of `token`.
    pub fn begin(&mut self, token: Digest, now: Instant) -> Secrets {
        let secrets = Secrets { cookie: new_secret(), header: new_secret() };
        let data = Proof { cookie: digest(&secrets.cookie), ended: CancellationToken::new() };
        let entry = Entry { token, used_at: now, data };
        if let Some(replaced) = insert(&mut self.sessions, &secrets.header, entry) {
            replaced.ended.cancel();
        }
        self.save();
        secrets
    }

    /// The session that has the secret `header` and one of `cookies`.
    pub fn find(&mut self, header: &str, cookies: &[&str], now: Instant) -> Option<SignedIn> {
        let entry = self.sessions.get_mut(&digest(header))?;
        let Proof { cookie, ended } = &entry.data;
        if ended.is_cancelled() || !cookies.iter().any(|sent| digest(sent) == *cookie) {
            return None;
        }
        entry.used_at = now;
        Some(SignedIn { token: entry.token, ended: ended.clone() })
    }

    /// Creates a link for `token`, and returns its secret.
    pub fn create_link(&mut self, token: Digest, now: Instant) -> String {
        let secret = new_secret();
        insert(&mut self.links, &secret, Entry { token, used_at: now, data: () });
        secret
    }

    /// Uses up a link, and returns its token.
    pub fn redeem_link(&mut self, secret: &str, now: Instant) -> Option<Digest> {
        let link = self.links.remove(&digest(secret))?;
        (now.duration_since(link.used_at) < LINK_TTL).then_some(link.token)
    }

    /// Frees the memory of sessions that have ended, and of the sessions and links of deleted tokens.
    pub fn prune(&mut self, token_exists: impl Fn(Digest) -> bool) {
        self.sessions.retain(|_, entry| !entry.data.ended.is_cancelled() && token_exists(entry.token));
        self.links.retain(|_, entry| token_exists(entry.token));
    }
}

fn digest(secret: &str) -> Digest {
    Digest::of(secret.as_bytes())
}

/// Adds `entry`, and returns the data of the entry that it replaces because of the limit.
fn insert<T>(table: &mut BTreeMap<Digest, Entry<T>>, secret: &str, entry: Entry<T>) -> Option<T> {
    let of_token = || table.iter().filter(|(_, other)| other.token == entry.token);
    let is_full = of_token().count() >= PER_TOKEN_MAX;
    let oldest = of_token().min_by_key(|(_, other)| other.used_at).map(|(key, _)| *key).filter(|_| is_full);
    table.insert(digest(secret), entry);
    table.remove(&oldest?).map(|replaced| replaced.data)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANNA: Digest = Digest([1; 32]);
    const BEN: Digest = Digest([2; 32]);

    fn owner(sessions: &mut Sessions, secrets: &Secrets, now: Instant) -> Option<Digest> {
        sessions.find(&secrets.header, &[&secrets.cookie], now).map(|found| found.token)
    }

    #[test]
    fn session_needs_its_own_two_secrets() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let (anna, ben) = (sessions.begin(ANNA, now), sessions.begin(BEN, now));
        assert_eq!(owner(&mut sessions, &anna, now), Some(ANNA));
        assert!(sessions.find(&anna.header, &[&ben.cookie, &anna.header], now).is_none());
        assert!(sessions.find(&anna.cookie, &[&anna.cookie], now).is_none());
    }

    #[test]
    fn link_works_once_and_for_one_minute() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let (early, late) = (sessions.create_link(ANNA, now), sessions.create_link(ANNA, now));
        assert_eq!(sessions.redeem_link(&early, now + Duration::from_secs(59)), Some(ANNA));
        assert_eq!(sessions.redeem_link(&early, now + Duration::from_secs(59)), None);
        assert_eq!(sessions.redeem_link(&late, now + Duration::from_secs(60)), None);
    }

    #[test]
    fn limit_ends_only_the_least_recently_used_session_of_the_same_token() {
        let (mut sessions, start) = (Sessions::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let ben = sessions.begin(BEN, at(0));
        let anna: Vec<_> = (1..=64).map(|second| sessions.begin(ANNA, at(second))).collect();
        owner(&mut sessions, &anna[0], at(65));
        sessions.begin(ANNA, at(66));
        let owners =
            [&ben, &anna[0], &anna[1], &anna[2]].map(|secrets| owner(&mut sessions, secrets, at(67)));
        assert_eq!(owners, [Some(BEN), Some(ANNA), None, Some(ANNA)]);
    }
}
