//! Writes: build a command from the state, propose it with an idempotency key, and wait for the outcome.
//!
//! A command is built from this node's own copy of the state, and names records by id. If this node does not find a
//! name, it looks the name up again in a state that a quorum confirms. It does the same if apply does not find the
//! id, because the name may now belong to another record. A repeated request gets its first result from the
//! idempotency window, without a log entry.

use std::sync::Arc;
use std::time::Instant;

use futures::future::BoxFuture;
use holm_api::Code;
use holm_model::reply::{Done, Kind};
use holm_model::{Command, Reason, Reply, State};
use holm_raft::{Committed, Handle, ProposeError, Published};

use super::failure::{Failure, Result};
use super::intent::{Intent, repeated};
use super::read::READ_TIMEOUT;

/// A write that took effect.
pub struct Accepted {
    pub done: Done,
    /// Whether an earlier request with the same key made the write.
    pub duplicate: bool,
    /// A state that contains the write.
    pub published: Arc<Published>,
}

impl Failure {
    /// The failure of a write that took effect, but whose record was deleted before it could be shown.
    pub fn gone(kind: Kind, accepted: &Accepted) -> Self {
        let revision = accepted.done.revision;
        let detail =
            format!("the request succeeded at revision {revision}, but the {kind} has been deleted since");
        Self { duplicate: accepted.duplicate, ..Self::new(Code::NotFound, detail) }
    }

    /// The failure of a write whose outcome is of another kind than the command: a defect.
    pub fn unexpected(accepted: &Accepted) -> Self {
        Self::new(Code::Internal, format!("unexpected outcome {:?}", accepted.done.outcome))
    }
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
    pub fn of(kind: Kind, name_or_id: &str) -> Self {
        Self::of_all([(kind, name_or_id)])
    }

    /// Chooses the basis for a command that names several records.
    pub fn of_all<'a>(named: impl IntoIterator<Item = (Kind, &'a str)>) -> Self {
        let names = named.into_iter().filter(|(_, name)| !is_id(name)).map(|(kind, _)| kind);
        let worst = names.map(|kind| match kind {
            // A VM, an image, an aggregate or a group may have been renamed, and a key pair is copied into the command.
            Kind::Vm | Kind::Image | Kind::Aggregate | Kind::Group | Kind::Keypair => Self::Fresh,
            _ => Self::Names,
        });
        worst.max().unwrap_or(Self::Local)
    }
}

/// Whether `name_or_id` is an id: no name looks like one, and an id can never come to mean another record.
fn is_id(name_or_id: &str) -> bool {
    uuid::Uuid::parse_str(name_or_id).is_ok() || name_or_id.parse::<u64>().is_ok()
}

/// Builds the command of a write from a state. It is a trait object, so that all operations share the code of a write.
pub type Build<'a> = dyn Fn(&State) -> Result<Command> + Send + Sync + 'a;

/// Builds a command, proposes it and waits for its outcome.
pub fn perform<'a>(
    raft: &'a Handle,
    intent: &'a Intent,
    basis: Basis,
    build: impl Fn(&State) -> Result<Command> + Send + Sync + 'a,
) -> BoxFuture<'a, Result<Accepted>> {
    perform_boxed(raft, intent, basis, Box::new(build))
}

/// Makes a write whose command names the revision of the record that it was computed from. If another request changed the
/// record first, the command is computed again, unless the client itself asked for a revision.
pub async fn perform_until_current(raft: &Handle, intent: &Intent, build: &Build<'_>) -> Result<Accepted> {
    const TRIES: usize = 128;
    let mut intent = intent.clone();
    for _ in 0..TRIES {
        match perform(raft, &intent, Basis::Fresh, build).await {
            Err(failure) if failure.code == Code::RevisionMismatch && intent.expected.is_none() => {
                intent = intent.next_try();
            }
            outcome => return outcome,
        }
    }
    let detail = "the change was not made, because other requests kept changing the same record";
    Err(Failure::new(Code::WrongState, detail).hint("try again"))
}

fn perform_boxed<'a>(
    raft: &'a Handle,
    intent: &'a Intent,
    basis: Basis,
    build: Box<Build<'a>>,
) -> BoxFuture<'a, Result<Accepted>> {
    Box::pin(async move { Ok(attempt(raft, intent, basis, &*build).await??) })
}

/// Makes a write as [`perform`] does, but returns a refusal by apply separately from other failures. The future is boxed, because
/// the futures of callers are copied several times.
pub fn attempt<'a>(
    raft: &'a Handle,
    intent: &'a Intent,
    basis: Basis,
    build: &'a Build<'a>,
) -> BoxFuture<'a, Result<std::result::Result<Accepted, Reason>>> {
    Box::pin(async move {
        let build = |state: &State| {
            intent.project.known(state)?;
            let command = build(state)?;
            crate::versions::refuse_raise(state, &command)?;
            crate::recovery::refuse_beside_rival(raft, state, &intent.caller, &command)?;
            crate::lvm_filter::refuse_unfiltered(state, &command)?;
            Ok(command)
        };
        match &intent.rehearsal {
            Some(copy) => rehearse(raft, intent, &mut copy.lock(), &build),
            None => attempt_by_names(raft, intent, basis, &build).await,
        }
    })
}

fn rehearse(
    raft: &Handle,
    intent: &Intent,
    copy: &mut State,
    build: &Build<'_>,
) -> Result<std::result::Result<Accepted, Reason>> {
    let proposal =
        holm_model::Proposal { key: None, seen: copy.revision, actor: intent.actor(), command: build(copy)? };
    Ok(match holm_model::apply_hypothetically(copy, raft.now(), proposal) {
        Reply::Rejected(reason) => Err(reason),
        reply => {
            let published = Arc::new(Published { log_index: 0, state: copy.clone() });
            Ok(Accepted { done: repeated(reply)?, duplicate: false, published })
        }
    })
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

/// Looks names up in the leader's own state, if this node leads. None if nothing was proposed: another node leads, or
/// the answer needs a state that a quorum confirms, because a name is not found or the key is known.
async fn attempt_as_leader(
    raft: &Handle,
    intent: &Intent,
    build: &Build<'_>,
) -> std::result::Result<Option<Committed>, ProposeError> {
    let Some(read) = raft.read_as_leader().await else { return Ok(None) };
    let state = &read.published.state;
    match build(state) {
        Ok(command) if intent.refuse_seen_ahead(state).is_ok() && !intent.is_settled(state) => {
            raft.propose_under(&read, intent.proposal(state, command), intent.timeout).await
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
        _ if intent.is_settled(&here.state) => None,
        // This node may lag behind what the client has seen elsewhere; the leader does not.
        Basis::Local | Basis::Names if intent.refuse_seen_ahead(&here.state).is_ok() => {
            build(&here.state).ok()
        }
        Basis::Local | Basis::Names | Basis::Fresh => None,
    };
    let command = match local {
        Some(command) => command,
        None => {
            let left = intent.timeout.saturating_sub(start.elapsed());
            let published = raft.read(READ_TIMEOUT.min(left)).await?;
            intent.refuse_seen_ahead(&published.state)?;
            if let Some(done) = intent.answered(&published.state)? {
                return Ok(Ok(Accepted { done, duplicate: true, published }));
            }
            if let Some(reason) = intent.expiry(&published.state) {
                return Ok(Err(reason));
            }
            build(&published.state)?
        }
    };
    let left = intent.timeout.saturating_sub(start.elapsed());
    let proposal = intent.proposal(&raft.state().state, command);
    outcome(raft, raft.propose(proposal, left).await?)
}

fn outcome(raft: &Handle, committed: Committed) -> Result<std::result::Result<Accepted, Reason>> {
    let published = applied(raft, committed.log_index)?;
    Ok(match committed.reply {
        Reply::Done(done) => {
            holm_node_base::audit::notes::write(&published.state, &done);
            Ok(Accepted { done, duplicate: false, published })
        }
        Reply::Rejected(reason) => Err(reason),
        Reply::Duplicate(before) => Ok(Accepted { done: repeated(*before)?, duplicate: true, published }),
    })
}

/// This node's state, if it holds the entry: what the client reads here next contains its write.
fn applied(raft: &Handle, log_index: u64) -> Result<Arc<Published>> {
    let published = raft.state();
    if published.log_index >= log_index {
        return Ok(published);
    }
    let detail = format!(
        "the request is committed at log index {log_index}, but this node has not applied it yet and cannot \
             show the outcome"
    );
    Err(Failure::new(Code::OutcomeUnknown, detail)
        .hint("send the request again with the same Idempotency-Key, to this node or another one"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_looked_up_where_they_are_current_and_ids_anywhere() {
        const ID: &str = "0192d3a0-0000-7000-8000-000000000001";
        for (named, basis) in [
            (vec![(Kind::Image, ID), (Kind::Aggregate, ID), (Kind::Node, "3")], Basis::Local),
            (vec![(Kind::Image, ID), (Kind::Flavor, "small"), (Kind::Node, "3")], Basis::Names),
            (vec![(Kind::Aggregate, "rack"), (Kind::Node, "n3")], Basis::Fresh),
        ] {
            assert_eq!(Basis::of_all(named.iter().copied()), basis, "{named:?}");
        }
    }
}
