//! The context of a write: the caller, the project, the idempotency key and the preconditions.

use std::sync::Arc;
use std::time::Duration;

use holm_api::Code;
use holm_model::access::AccessRole;
use holm_model::reply::Done;
use holm_model::window::WINDOW;
use holm_model::{Actor, Command, IdempotencyKey, Proposal, Reason, Reply, Revision, State, secret};
use holm_raft::{Handle, Published};
use sha2::{Digest, Sha256};

use super::caller::Caller;
use super::failure::{Failure, Result};
use super::project::Project;
use super::read::READ_TIMEOUT;

/// How long a write may take, elections included, before its outcome is called unknown.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// A copy of the state that a series of writes is tried on.
pub type Rehearsal = Arc<parking_lot::Mutex<State>>;

/// How the client wants a write to be made.
#[derive(Clone, Debug)]
pub struct Intent {
    key: IdempotencyKey,
    /// The revision that the client knew before its first attempt.
    pub seen: Option<Revision>,
    /// The caller, whose name the events get.
    pub caller: Caller,
    /// The project that the write is about; each project has its own idempotency keys.
    pub project: Project,
    /// `If-Match`: the revision the record must still have.
    pub expected: Option<Revision>,
    /// How long the client waits for the answer.
    pub timeout: Duration,
    /// With this, the write changes only a copy of the state.
    pub rehearsal: Option<Rehearsal>,
}

impl Intent {
    /// A write without preconditions. `request` is everything that distinguishes it from another request with the same key. The
    /// write gets a random key, so that this node's own retries take effect once.
    pub fn new(caller: Caller, project: Project, request: &[&[u8]]) -> Self {
        let mut digest = Sha256::new();
        for part in request {
            digest.update((part.len() as u64).to_be_bytes());
            digest.update(part);
        }
        let fingerprint = secret::Digest(digest.finalize().into()).to_string();
        // Keys in the order of time are neighbours in the window, so a batch of them copies one path of its tree.
        let key = IdempotencyKey { key: uuid::Uuid::now_v7().to_string(), fingerprint };
        Self { key, seen: None, caller, project, expected: None, timeout: WRITE_TIMEOUT, rehearsal: None }
    }

    /// Uses the client's idempotency key.
    ///
    /// # Errors
    /// When the key is empty, too long, or not visible ASCII.
    pub fn set_key(&mut self, key: &str) -> Result<()> {
        let is_visible = key.bytes().all(|byte| byte.is_ascii_graphic());
        if !is_visible || !(1..=holm_model::limits::KEY_MAX).contains(&key.len()) {
            return Err(Failure::invalid_header(
                "Idempotency-Key",
                "must be 1 to 128 visible ASCII characters",
            ));
        }
        self.key.key = key.to_owned();
        Ok(())
    }

    pub fn key(&self) -> &IdempotencyKey {
        &self.key
    }

    /// Checks that the caller has at least `role`. Every operation that writes begins with this check.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn require(&self, role: AccessRole) -> Result<()> {
        self.caller.require(role, "this request")
    }

    /// Refuses `If-Match` for writes that have no record to compare with: a precondition must not be ignored.
    pub fn refuse_if_match(&self) -> Result<()> {
        match self.expected {
            Some(_) => Err(Failure::invalid_header("If-Match", "does not apply to this request")),
            None => Ok(()),
        }
    }

    /// Refuses a `Holm-Seen` from the future: no client can have seen that revision, and its key would never expire.
    ///
    /// # Errors
    /// Names the header when `Holm-Seen` is ahead of `current`, which must be a linearizable read.
    pub fn refuse_seen_ahead(&self, current: &State) -> Result<()> {
        match self.seen {
            Some(seen) if seen > current.revision => {
                let message = format!("is {seen}, but the cluster is at revision {}", current.revision);
                Err(Failure::invalid_header("Holm-Seen", &message)
                    .hint("send the `Holm-Revision` of an earlier response"))
            }
            _ => Ok(()),
        }
    }

    /// Wraps `command` with the idempotency key, under which Raft may retry it; `state` is this node's applied state.
    pub(super) fn proposal(&self, state: &State, command: Command) -> Proposal {
        let seen = self.seen.unwrap_or(state.revision);
        Proposal { key: Some(self.key.clone()), seen, actor: self.actor(), command }
    }

    /// The same request once more, after the cluster refused the values that this node had chosen for it.
    pub fn next_try(&self) -> Self {
        self.once_more("next try")
    }

    /// The same request under a new key, derived from the first, so that a repeated request finds the same tries.
    pub(super) fn once_more(&self, why: &str) -> Self {
        let key = secret::Digest::of(format!("{why}: {}", self.key.key).as_bytes()).to_string();
        Self { key: IdempotencyKey { key, ..self.key.clone() }, ..self.clone() }
    }

    /// The state that the write would change: that of its rehearsal, or a linearizable read.
    pub async fn read(&self, raft: &Handle) -> Result<Arc<Published>> {
        match &self.rehearsal {
            Some(copy) => Ok(Arc::new(Published { log_index: 0, state: copy.lock().clone() })),
            None => Ok(raft.read(READ_TIMEOUT).await?),
        }
    }

    /// The user and project that the write acts for.
    pub fn actor(&self) -> Actor {
        Actor { name: self.caller.name.clone(), project: self.project.name().to_owned() }
    }

    /// Whether apply would only repeat an earlier answer, or refuse the key. Such a request must not become a log entry,
    /// because each entry pushes old keys out of the window, and finally its own.
    pub(super) fn is_settled(&self, state: &State) -> bool {
        state.window.answer(self.project.name(), &self.key.key).is_some() || self.expiry(state).is_some()
    }

    /// The refusal of a request whose first attempt may be older than the window.
    pub(super) fn expiry(&self, state: &State) -> Option<Reason> {
        let window = Revision(state.revision.0.saturating_sub(WINDOW));
        self.seen.filter(|seen| *seen < window).map(|seen| Reason::Expired { seen, window })
    }

    /// The answer that an earlier request with the same key and content got, if there was one.
    ///
    /// # Errors
    /// The refusal that the earlier request got, or that its key belongs to another request.
    pub fn answered(&self, state: &State) -> Result<Option<Done>> {
        match state.window.answer(self.project.name(), &self.key.key) {
            None => Ok(None),
            Some((fingerprint, _)) if fingerprint != self.key.fingerprint => Err(Reason::KeyReused.into()),
            Some((_, before)) => repeated(before.clone()).map(Some),
        }
    }
}

/// The result of an earlier request. A refusal is repeated too, even if the write would succeed by now.
pub(super) fn repeated(before: Reply) -> Result<Done> {
    match before {
        Reply::Done(done) => Ok(done),
        Reply::Rejected(reason) => Err(Failure { duplicate: true, ..reason.into() }),
        Reply::Duplicate(_) => Err(Failure::new(
            Code::Internal,
            "the stored response to the repeated request is itself marked as a duplicate",
        )),
    }
}
