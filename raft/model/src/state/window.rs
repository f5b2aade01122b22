//! The idempotency window: the replies to keyed proposals of the last [`WINDOW`] revisions. A proposal made before the
//! window began is refused as *expired*, so a key that has left the window can never act a second time.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::command::{IdempotencyKey, Proposal};
use crate::state::table::Table;
use crate::values::id::Revision;
use crate::values::reply::{Outcome, Reason, Reply};
use crate::values::shared::Scoped;

/// Length of the window in revisions.
pub const WINDOW: u64 = 16_384;

/// The reply that one key got.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Answer {
    revision: Revision,
    fingerprint: String,
    reply: Reply,
}

/// Replies by project and key, and the keys by the revision at which they were answered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    answers: Table<Scoped, Answer>,
    by_revision: OrdMap<Revision, Scoped>,
}

/// Decision of the window about a proposal.
pub(crate) enum Verdict {
    /// The proposal is new: apply it.
    New,
    /// Return this reply and change nothing.
    Answered(Reply),
}

impl Window {
    /// The lowest `seen` that is accepted when the state is at revision `now`.
    fn start(now: Revision) -> Revision {
        Revision(now.0.saturating_sub(WINDOW))
    }

    pub(crate) fn check(&self, proposal: &Proposal, now: Revision) -> Verdict {
        let Some(IdempotencyKey { key, fingerprint }) = &proposal.key else { return Verdict::New };
        let id = Scoped::of(&proposal.actor.project, key);
        if let Some(answer) = self.answers.get(&id) {
            return Verdict::Answered(if answer.fingerprint == *fingerprint {
                Reply::Duplicate(Box::new(answer.reply.clone()))
            } else {
                Reply::Rejected(Reason::KeyReused)
            });
        }
        let window = Self::start(now);
        if proposal.seen < window {
            return Verdict::Answered(Reply::Rejected(Reason::Expired { seen: proposal.seen, window }));
        }
        Verdict::New
    }

    /// Keeps the reply given at `now`. Refusals are kept too: after a key was refused, an earlier, slower try of the
    /// same request must not take effect.
    pub(crate) fn record(&mut self, proposal: &Proposal, now: Revision, reply: &Reply) {
        if let Some(IdempotencyKey { key, fingerprint }) = &proposal.key {
            let id = Scoped::of(&proposal.actor.project, key);
            let answer = Answer { revision: now, fingerprint: fingerprint.clone(), reply: reply.clone() };
            self.answers.insert(id.clone(), answer);
            self.by_revision.insert(now, id);
        }
    }

    /// Removes replies that have left the window at `now`.
    pub(crate) fn evict(&mut self, now: Revision) {
        let start = Self::start(now);
        while let Some((revision, id)) =
            self.by_revision.get_min().filter(|(revision, _)| *revision < start).cloned()
        {
            self.by_revision.remove(&revision);
            self.answers.remove(&id);
        }
    }

    /// The fingerprint of the request that came with `key`, and its reply, if it is still kept.
    pub fn answer(&self, project: &str, key: &str) -> Option<(&str, &Reply)> {
        let answer = self.answers.get(&Scoped::of(project, key))?;
        Some((&answer.fingerprint, &answer.reply))
    }

    /// The project and the outcome of the request that took effect at `revision`, if its reply is still kept.
    pub fn outcome_at(&self, revision: Revision) -> Option<(&str, &Outcome)> {
        let key = self.by_revision.get(&revision)?;
        let (project, _) = &**key;
        let Reply::Done(done) = &self.answers.get(key)?.reply else { return None };
        Some((project.as_str(), &done.outcome))
    }

    /// Number of replies that are kept.
    pub fn len(&self) -> usize {
        self.answers.len()
    }

    /// Whether no reply is kept.
    pub fn is_empty(&self) -> bool {
        self.answers.is_empty()
    }
}
