//! The latest use of each access token that this node knows of. It is kept in a local file, so requests add no log entries.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use holm_model::Timestamp;
use holm_model::access::{Access, AccessToken};
use holm_model::secret::Digest;
use holm_raft::Handle;
use holm_vmm::durable;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

pub const FILE: &str = "token-uses.json";
/// Only a token's first use in each such period causes a write.
const SAVE_PERIOD_MS: u64 = 600_000;
const SAVE_PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct TokenUses {
    table: Mutex<Table>,
    unsaved: Notify,
}

#[derive(Default, Serialize, Deserialize)]
struct Table {
    since: Timestamp,
    /// By name. The digest distinguishes a later token of the same name.
    uses: BTreeMap<String, (Digest, Timestamp)>,
}

/// The uses of the present tokens, by name.
#[derive(Serialize, Deserialize)]
pub struct Report {
    /// The time at which the node began to record uses.
    pub since: Timestamp,
    pub uses: BTreeMap<String, Timestamp>,
}

impl TokenUses {
    /// Records a request with the token that has this secret.
    pub fn record(&self, raft: &Handle, secret: Digest) {
        let published = raft.state();
        let access = &published.state.access;
        if let Some(token) = access.access_tokens.values().find(|it| it.secret == secret) {
            self.merge(access, token, raft.now().max(token.created_at));
        }
    }

    /// Records a use of `token`, unless a later one is known.
    pub fn merge(&self, access: &Access, token: &AccessToken, at: Timestamp) {
        let uses = &mut self.table.lock().uses;
        let before = uses.get(&token.name).filter(|(secret, _)| *secret == token.secret).map(|(_, at)| *at);
        if at < token.created_at || before >= Some(at) {
            return;
        }
        uses.insert(token.name.clone(), (token.secret, at));
        // Only a full table is pruned, because the state of a starting node lacks tokens.
        if uses.len() > holm_model::limits::TOKENS_MAX {
            uses.retain(|name, _| access.access_tokens.contains_key(name));
        }
        if before.is_none_or(|before| before.0 / SAVE_PERIOD_MS != at.0 / SAVE_PERIOD_MS) {
            self.unsaved.notify_one();
        }
    }

    pub fn report(&self, access: &Access) -> Report {
        let table = self.table.lock();
        let uses = table.uses.iter().filter(|(name, (secret, _))| {
            access.access_tokens.get(*name).is_some_and(|token| token.secret == *secret)
        });
        Report { since: table.since, uses: uses.map(|(name, (_, at))| (name.clone(), *at)).collect() }
    }

    /// Reads the file of the previous daemon. Without one, the records begin `now`.
    pub fn load(&self, data_dir: &Path, now: Timestamp) {
        let saved: Option<Table> = durable::read_json(&data_dir.join(FILE)).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the last uses of access tokens");
            None
        });
        if saved.is_none() {
            self.unsaved.notify_one();
        }
        *self.table.lock() = saved.unwrap_or(Table { since: now, uses: BTreeMap::new() });
    }

    /// Saves after changes, and when the daemon stops.
    pub async fn keep_saved(self: Arc<Self>, data_dir: PathBuf, stop: CancellationToken) {
        while stop.run_until_cancelled(self.unsaved.notified()).await.is_some() {
            self.save(&data_dir).await;
            stop.run_until_cancelled(tokio::time::sleep(SAVE_PAUSE)).await;
        }
        self.save(&data_dir).await;
    }

    async fn save(&self, data_dir: &Path) {
        let bytes = serde_json::to_vec(&*self.table.lock()).expect("uses are plain data");
        let file = data_dir.join(FILE);
        let write = move || durable::replace(&file, &bytes, 0o600, durable::Sync::Yes);
        let saved = holm_vmm::task::spawn_blocking(write).await;
        if let Err(error) = saved.unwrap_or_else(|error| Err(io::Error::other(error))) {
            tracing::warn!(%error, "cannot save the last uses of access tokens");
        }
    }
}
