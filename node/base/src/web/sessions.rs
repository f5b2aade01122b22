//! The sessions and sign-in links of browsers. Each is stored only on the node that created it, its home, so signing in needs no
//! leader. Its secret begins with the id of that node, which other nodes consult. Each belongs to an access token, which the gate
//! checks on every request. A file in the run directory keeps the sessions through a restart of the daemon.

mod remote;
mod table;
#[cfg(test)]
mod table_tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use holm_model::NodeId;
use holm_model::secret::Digest;
use holm_raft::Handle;
use holm_trust::token::new_secret;
use holm_vmm::durable;
use parking_lot::Mutex;
use tokio::sync::watch;

pub use self::remote::ACTION_HEADER;
use self::remote::Remote;
pub use self::table::{Action, LINK_TTL, Proof, Refusal, Verdict};
use self::table::{Session, Table};

pub struct Sessions {
    table: Mutex<Table>,
    file: PathBuf,
    remote: Remote,
}

/// The two secrets of a session. The cookie is hidden from scripts. The other secret is hidden from servers on other ports of the
/// same address, to which browsers also send the cookie.
pub struct Secrets {
    pub cookie: String,
    pub header: String,
}

impl Sessions {
    /// The sessions of the previous daemon. If they cannot be read, their users sign in again.
    pub fn open(run_dir: &Path) -> Arc<Self> {
        let file = run_dir.join("sessions.json");
        let saved: Vec<Session> = durable::read_json(&file).ok().flatten().unwrap_or_default();
        Arc::new(Self { table: Mutex::new(Table::of(saved)), file, remote: Remote::default() })
    }

    /// Begins a session of `token`.
    pub fn begin(&self, raft: &Handle, token: Digest) -> Secrets {
        let secrets = Secrets { cookie: new_secret(), header: secret_with_home(raft) };
        let [header, cookie] = [&secrets.header, &secrets.cookie].map(|it| Digest::of(it.as_bytes()));
        self.change(|table, now_ms| {
            // Under the lock, so that `follow_limits` cannot miss this session.
            let limits = raft.state().state.access.session_limits;
            table.begin(Session::new(header, cookie, token, limits, now_ms));
        });
        secrets
    }

    /// Creates a link for `token`, and returns its secret.
    pub fn create_link(&self, raft: &Handle, token: Digest) -> String {
        let secret = secret_with_home(raft);
        self.change(|table, now_ms| table.add_link(Digest::of(secret.as_bytes()), token, now_ms));
        secret
    }

    /// Performs `action` on the node `home`.
    pub async fn perform(&self, raft: &Handle, home: NodeId, action: &Action) -> Verdict {
        if home == raft.node_id() {
            self.change(|table, now_ms| table.perform(action, now_ms))
        } else {
            Box::pin(self.remote.perform(raft, home, action)).await
        }
    }

    /// Frees the memory of the sessions and links of deleted tokens.
    pub fn prune(&self, raft: &Handle) {
        let mut table = self.table.lock();
        let published = raft.state();
        table.prune(|token| published.state.access.token_of(token).is_some());
    }

    /// Applies each change of the cluster's limits. Until the daemon has caught up, its state may have outdated ones.
    pub async fn follow_limits(self: Arc<Self>, raft: Handle, mut caught_up: watch::Receiver<bool>) {
        let mut changes = raft.watch_part(|a, b| a.access.session_limits == b.access.session_limits);
        let mut is_running = caught_up.wait_for(|it| *it).await.is_ok();
        while is_running {
            self.change(|table, now_ms| table.set_limits(raft.state().state.access.session_limits, now_ms));
            is_running = changes.changed().await.is_ok();
        }
    }

    fn change<T>(&self, change: impl FnOnce(&mut Table, u64) -> T) -> T {
        let mut table = self.table.lock();
        let result = change(&mut table, holm_vmm::host::boottime_ns() / 1_000_000);
        if let Some(sessions) = table.take_unsaved() {
            self.save(&sessions);
        }
        result
    }

    /// An outdated file would bring an ended session back, so a failure removes it.
    fn save(&self, sessions: &[&Session]) {
        let bytes = serde_json::to_vec(sessions).expect("sessions are plain data");
        if let Err(error) = durable::replace(&self.file, &bytes, 0o600, durable::Sync::No) {
            let is_removed = std::fs::remove_file(&self.file).is_ok();
            tracing::warn!(%error, is_removed, "cannot save the sessions of browsers, so a restart will end them");
        }
    }
}

fn secret_with_home(raft: &Handle) -> String {
    format!("{}.{}", raft.node_id(), new_secret())
}

/// The node that has created a secret. The secrets of release 0.5.0 do not name it.
pub fn home_of(secret: &str) -> Option<NodeId> {
    secret.split_once('.')?.0.parse().ok().map(NodeId)
}
