//! How a write is made: build the command from the state, propose it under an idempotency key, wait for the answer, and
//! show the record in the resulting state.
//!
//! A command is built from this node's own copy of the state, and names records by id. Most records keep their name while
//! they exist, so a name that means another record by now leads to an id that apply does not find: then the name is looked
//! up again, in a state that a quorum confirms, as is a name that this node does not know. A repeated request whose
//! record is gone gets its first answer again, from the idempotency window.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use futures::future::BoxFuture;
use holm_api::{Code, header as holm};
use holm_model::reply::{Done, Kind};
use holm_model::{Actor, Command, IdempotencyKey, Proposal, Reason, Reply, Revision, State, secret};
use holm_raft::{Committed, Handle, ProposeError, Published};
use sha2::{Digest, Sha256};

use super::caller::Caller;
use super::extract::{Named, is_id};
use super::problem::{Failure, Result};
use super::project::Project;
use super::read::READ_TIMEOUT;

/// How long a write may take, elections included, before its outcome is called unknown.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// How the client wants a write to be made.
#[derive(Clone, Debug)]
pub struct Intent {
    key: IdempotencyKey,
    seen: Option<Revision>,
    /// The caller, whose name the events get.
    pub caller: Caller,
    /// The project that the write is about; each project has its own idempotency keys.
    pub project: Project,
    /// `If-Match`: the revision the record must still have.
    pub expected: Option<Revision>,
    /// How long the client waits for the answer.
    patience: Duration,
}

impl Intent {
    /// Reads the head of the request; `canonical` is the body in its canonical form. A request without a key gets a
    /// random one, so that this node's own retries take effect once.
    pub fn new(request: &Parts, canonical: &[u8]) -> Result<Self> {
        let Parts { method, uri, headers, extensions, .. } = request;
        let key = match headers.get(holm::IDEMPOTENCY_KEY) {
            // Keys in the order of time are neighbours in the window, so a batch of them copies one path of its tree.
            None => uuid::Uuid::now_v7().to_string(),
            Some(key) => key
                .to_str()
                .ok()
                .filter(|key| (1..=holm_model::limits::KEY_MAX).contains(&key.len()))
                .filter(|key| key.bytes().all(|byte| byte.is_ascii_graphic()))
                .ok_or_else(|| bad_header("Idempotency-Key", "must be 1 to 128 visible ASCII characters"))?
                .to_owned(),
        };
        let seen = revision(headers, "Holm-Seen", holm::SEEN, Some)?;
        let expected = revision(headers, "If-Match", header::IF_MATCH.as_str(), |text| {
            text.strip_prefix('"').and_then(|text| text.strip_suffix('"'))
        })?;
        let mut digest = Sha256::new();
        let target = uri.path_and_query().map_or(uri.path(), |target| target.as_str());
        for part in [method.as_str().as_bytes(), target.as_bytes(), canonical] {
            digest.update((part.len() as u64).to_be_bytes());
            digest.update(part);
        }
        let fingerprint = secret::Digest(digest.finalize().into()).to_string();
        let caller = Caller::of(extensions)?;
        let project = Project::of(headers, &caller)?;
        let patience = preferred_wait(headers).map_or(WRITE_TIMEOUT, |wait| wait.min(WRITE_TIMEOUT));
        Ok(Self { key: IdempotencyKey { key, fingerprint }, seen, caller, project, expected, patience })
    }

    /// Refuses `If-Match` for writes that have no record to compare with: a precondition must not be ignored.
    pub fn refuse_if_match(&self) -> Result<()> {
        match self.expected {
            Some(_) => Err(bad_header("If-Match", "does not apply to this request")),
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
                Err(bad_header("Holm-Seen", &message).hint("send a `Holm-Revision` that was answered before"))
            }
            _ => Ok(()),
        }
    }

    /// Wraps `command` with the idempotency key, under which Raft may retry it; `state` is this node's applied state.
    fn proposal(&self, state: &State, command: Command) -> Proposal {
        let seen = self.seen.unwrap_or(state.revision);
        Proposal { key: Some(self.key.clone()), seen, actor: self.actor(), command }
    }

    /// The same request once more, after the cluster refused the values that this node had chosen for it.
    pub fn next_try(&self) -> Self {
        self.once_more("next try")
    }

    /// The same request under a new key, derived from the first, so that a repeated request finds the same tries.
    fn once_more(&self, why: &str) -> Self {
        let key = secret::Digest::of(format!("{why}: {}", self.key.key).as_bytes()).to_string();
        Self { key: IdempotencyKey { key, ..self.key.clone() }, ..self.clone() }
    }

    /// The user and project that the write acts for.
    pub fn actor(&self) -> Actor {
        Actor { name: self.caller.name.clone(), project: self.project.name().to_owned() }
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

/// Reads `Prefer: wait=N`. RFC 7240 says to ignore preferences that are unknown or invalid.
fn preferred_wait(headers: &HeaderMap) -> Option<Duration> {
    let preferences = headers.get_all(holm::PREFER).iter().filter_map(|value| value.to_str().ok());
    let mut preferences = preferences.flat_map(|preferences| preferences.split([',', ';']));
    let seconds = preferences.find_map(|preference| {
        let (name, value) = preference.split_once('=')?;
        name.trim().eq_ignore_ascii_case("wait").then(|| value.trim().parse::<u32>().ok()).flatten()
    });
    seconds.filter(|seconds| *seconds > 0).map(|seconds| Duration::from_secs(seconds.into()))
}

fn revision<'a>(
    headers: &'a HeaderMap,
    shown: &str,
    name: &str,
    unquote: impl Fn(&'a str) -> Option<&'a str>,
) -> Result<Option<Revision>> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let parsed = value.to_str().ok().and_then(unquote).and_then(|text| text.parse::<Revision>().ok());
    // The API describes revisions as signed 64-bit integers; none will ever be greater.
    let parsed = parsed.filter(|revision| i64::try_from(revision.0).is_ok());
    match parsed {
        Some(revision) => Ok(Some(revision)),
        None if shown == "If-Match" => {
            Err(bad_header(shown, "must be one revision in double quotes, such as \"42\""))
        }
        None => Err(bad_header(shown, "must be a revision, such as 42")),
    }
}

fn bad_header(name: &str, message: &str) -> Failure {
    Failure::new(Code::InvalidHeader, format!("`{name}` {message}")).field(name)
}

/// A write that took effect.
pub struct Accepted {
    pub done: Done,
    /// Whether an earlier request with the same key made the write.
    pub duplicate: bool,
    /// A state that contains the write.
    pub published: Arc<Published>,
}

/// Whether the command may be built from this node's own copy of the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Basis {
    Local,
    /// It may, but a name may mean another record by now: apply does not find the old one then.
    Names,
    /// Apply could not notice an outdated look-up: it takes a state that holds every acknowledged write.
    Fresh,
}

impl Basis {
    /// Chooses the basis for a command about one record.
    pub fn of(kind: Kind, subject: &Named) -> Self {
        Self::of_all([(kind, subject.0.as_str())])
    }

    /// Chooses the basis for a command that names several records.
    pub fn of_all<'a>(named: impl IntoIterator<Item = (Kind, &'a str)>) -> Self {
        let names = named.into_iter().filter(|(_, name)| !is_id(name)).map(|(kind, _)| kind);
        let worst = names.map(|kind| match kind {
            // An aggregate or a group may have got another name, and a key pair is copied into the command.
            Kind::Aggregate | Kind::Group | Kind::Keypair => Self::Fresh,
            _ => Self::Names,
        });
        worst.max().unwrap_or(Self::Local)
    }
}

/// Builds the command of a write from a state. A trait object, so that all handlers share the code of a write.
type Build<'a> = dyn Fn(&State) -> Result<Command> + Sync + 'a;

/// Builds a command, proposes it and waits for its outcome.
pub async fn perform(
    raft: &Handle,
    intent: &Intent,
    basis: Basis,
    build: impl Fn(&State) -> Result<Command> + Sync,
) -> Result<Accepted> {
    Ok(attempt(raft, intent, basis, build).await??)
}

/// Makes a write as [`perform`] does, but returns the state machine's refusal apart from other failures.
pub async fn attempt(
    raft: &Handle,
    intent: &Intent,
    basis: Basis,
    build: impl Fn(&State) -> Result<Command> + Sync,
) -> Result<std::result::Result<Accepted, Reason>> {
    let build = |state: &State| {
        intent.project.known(state)?;
        build(state)
    };
    attempt_boxed(raft, intent, basis, &build).await
}

/// Keeps the futures of handlers small, which are copied several times on their way.
fn attempt_boxed<'a>(
    raft: &'a Handle,
    intent: &'a Intent,
    basis: Basis,
    build: &'a Build<'a>,
) -> BoxFuture<'a, Result<std::result::Result<Accepted, Reason>>> {
    Box::pin(attempt_by_names(raft, intent, basis, build))
}

async fn attempt_by_names(
    raft: &Handle,
    intent: &Intent,
    basis: Basis,
    build: &Build<'_>,
) -> Result<std::result::Result<Accepted, Reason>> {
    let start = Instant::now();
    let attempted = attempt_once(raft, intent, basis, build, start).await;
    let is_gone = match &attempted {
        Ok(Err(reason)) => matches!(reason, Reason::NotFound { .. }),
        // An earlier request with this key may have found the record after that.
        Err(failure) => failure.duplicate && failure.code == Code::NotFound,
        Ok(Ok(_)) => false,
    };
    if basis == Basis::Names && is_gone {
        return attempt_once(raft, &intent.once_more("name looked up again"), Basis::Fresh, build, start)
            .await;
    }
    attempted
}

async fn attempt_once(
    raft: &Handle,
    intent: &Intent,
    basis: Basis,
    build: &Build<'_>,
    start: Instant,
) -> Result<std::result::Result<Accepted, Reason>> {
    let uncertain = match basis {
        Basis::Local | Basis::Names => None,
        Basis::Fresh => match attempt_as_leader(raft, intent, build).await {
            Ok(Some(committed)) => return outcome(raft, committed),
            Ok(None) => None,
            Err(error) => Some(error),
        },
    };
    match (attempt_anywhere(raft, intent, basis, build, start).await, uncertain) {
        // The first try may still take effect, so its unknown outcome counts, not the failure of the second.
        (Err(failure), Some(error)) if !failure.duplicate => Err(error.into()),
        (attempted, _) => attempted,
    }
}

/// Looks names up in the leader's own state, if this node leads. None if nothing was proposed: another node leads, or a
/// name is not found, which only a quorum can confirm.
async fn attempt_as_leader(
    raft: &Handle,
    intent: &Intent,
    build: &Build<'_>,
) -> std::result::Result<Option<Committed>, ProposeError> {
    let Some(read) = raft.read_as_leader().await else { return Ok(None) };
    let state = &read.published.state;
    match build(state) {
        Ok(command) if intent.refuse_seen_ahead(state).is_ok() => {
            raft.propose_under(&read, intent.proposal(state, command), intent.patience).await
        }
        _ => Ok(None),
    }
}

async fn attempt_anywhere(
    raft: &Handle,
    intent: &Intent,
    basis: Basis,
    build: &Build<'_>,
    start: Instant,
) -> Result<std::result::Result<Accepted, Reason>> {
    let here = raft.state();
    let local = match basis {
        // This node may lag behind what the client has seen elsewhere; the leader does not.
        Basis::Local | Basis::Names if intent.refuse_seen_ahead(&here.state).is_ok() => {
            build(&here.state).ok()
        }
        Basis::Local | Basis::Names | Basis::Fresh => None,
    };
    let command = match local {
        Some(command) => command,
        None => {
            let left = intent.patience.saturating_sub(start.elapsed());
            let published = raft.read(READ_TIMEOUT.min(left)).await?;
            intent.refuse_seen_ahead(&published.state)?;
            if let Some(done) = intent.answered(&published.state)? {
                return Ok(Ok(Accepted { done, duplicate: true, published }));
            }
            build(&published.state)?
        }
    };
    let left = intent.patience.saturating_sub(start.elapsed());
    let proposal = intent.proposal(&raft.state().state, command);
    outcome(raft, raft.propose(proposal, left).await?)
}

fn outcome(raft: &Handle, committed: Committed) -> Result<std::result::Result<Accepted, Reason>> {
    let published = applied(raft, committed.log_index)?;
    Ok(match committed.reply {
        Reply::Done(done) => Ok(Accepted { done, duplicate: false, published }),
        Reply::Rejected(reason) => Err(reason),
        Reply::Duplicate(before) => Ok(Accepted { done: repeated(*before)?, duplicate: true, published }),
    })
}

/// The result of an earlier request. A refusal is repeated too, even if the write would succeed by now.
fn repeated(before: Reply) -> Result<Done> {
    match before {
        Reply::Done(done) => Ok(done),
        Reply::Rejected(reason) => Err(Failure { duplicate: true, ..reason.into() }),
        Reply::Duplicate(_) => Err(Failure::new(
            Code::Internal,
            "the stored answer to the repeated request is itself marked as a duplicate",
        )),
    }
}

/// This node's state, if it holds the entry: what the client reads here next contains its write.
fn applied(raft: &Handle, log_index: u64) -> Result<Arc<Published>> {
    let published = raft.state();
    if published.log_index >= log_index {
        return Ok(published);
    }
    let detail =
        format!("it is committed at log index {log_index}, but this node lags and cannot show the outcome");
    Err(Failure::new(Code::OutcomeUnknown, detail)
        .hint("send it again with the same Idempotency-Key, perhaps to another node"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn intent(headers: &[(&'static str, &'static str)]) -> Result<Intent> {
        let request = axum::http::Request::post("/v1/vms").extension(Caller::root());
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        Intent::new(&request.body(()).unwrap().into_parts().0, b"{}")
    }

    #[test]
    fn headers_of_a_write_are_read_strictly() {
        let good = intent(&[("if-match", "\"42\""), ("holm-seen", "7"), ("idempotency-key", "k")]).unwrap();
        assert_eq!(
            (good.expected, good.seen, good.key.key.as_str()),
            (Some(Revision(42)), Some(Revision(7)), "k")
        );
        for (name, value) in [
            ("if-match", "42"),
            ("if-match", "W/\"42\""),
            ("if-match", "\"4\", \"5\""),
            ("holm-seen", "-1"),
            ("holm-seen", "9223372036854775808"),
            ("idempotency-key", ""),
            ("idempotency-key", "two words"),
        ] {
            let failure = intent(&[(name, value)]).expect_err(value);
            assert_eq!(failure.code, Code::InvalidHeader, "{name}: {value}");
            assert!(failure.field.is_some_and(|field| field.eq_ignore_ascii_case(name)));
        }
    }

    #[test]
    fn a_client_may_ask_for_an_answer_sooner_but_not_later() {
        for (preference, seconds) in [
            ("wait=3", 3),
            ("respond-async, Wait = 4; x=y", 4),
            ("wait=60", 10),
            ("wait=0", 10),
            ("wait=soon", 10),
            ("return=minimal", 10),
        ] {
            let patience = intent(&[("prefer", preference)]).unwrap().patience;
            assert_eq!(patience, Duration::from_secs(seconds), "{preference}");
        }
    }

    #[test]
    fn names_are_looked_up_where_they_are_current_and_ids_anywhere() {
        const ID: &str = "0192d3a0-0000-7000-8000-000000000001";
        for (named, basis) in [
            (vec![(Kind::Image, ID), (Kind::Aggregate, ID), (Kind::Node, "3")], Basis::Local),
            (vec![(Kind::Image, ID), (Kind::Image, "guest"), (Kind::Node, "3")], Basis::Names),
            (vec![(Kind::Aggregate, "rack"), (Kind::Node, "n3")], Basis::Fresh),
        ] {
            assert_eq!(Basis::of_all(named.iter().copied()), basis, "{named:?}");
        }
    }

    #[test]
    fn a_request_without_a_key_gets_its_own() {
        assert_ne!(intent(&[]).unwrap().key.key, intent(&[]).unwrap().key.key);
        assert_eq!(intent(&[]).unwrap().key.fingerprint, intent(&[]).unwrap().key.fingerprint);
    }
}
