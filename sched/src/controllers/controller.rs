//! A controller: one of the leader's decision loops. It reads the applied state and a few volatile facts
//! and answers with commands; it has no clock, no memory and no IO, so the same inputs give the same
//! decision. The driver runs it only after its process' `BeginLeadership` was applied, and again only
//! when the outcome of its last commands is known.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::command::Command;
use holm_model::{NodeId, Revision, State, Timestamp};

/// Facts that a leader knows and that are not in the replicated state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    pub now: Timestamp,
    /// For each node this process has watched as leader, milliseconds since it was last heard, counted
    /// from the beginning of this leadership at the earliest; the leader itself is at 0. A node that is
    /// missing here is not judged.
    pub silent_ms: BTreeMap<NodeId, u64>,
    /// Nodes this leadership has not heard yet at all. It may be too young to call them down, but places no VM there.
    pub unheard: BTreeSet<NodeId>,
    /// Nodes of which every lease has ended, whoever granted it (FENCING.md, rule 8).
    pub fenceable: BTreeSet<NodeId>,
    /// Leases given under an earlier, longer ttl have ended.
    pub longer_leases_ended: bool,
    /// The freeze of which every lease has ended.
    pub thawed: Option<Revision>,
    /// The voters by Raft's own membership.
    pub voters: BTreeSet<NodeId>,
    /// Nodes that have stored the log up to a recent entry, and up to the latest change of a rolling reboot.
    pub caught_up: BTreeSet<NodeId>,
    /// Whether the running upgrade has a window, and the time of day is outside it.
    pub is_upgrade_window_closed: bool,
}

/// A decision to change nothing, and the inputs it was made on. The driver keeps it, so that a controller is not asked
/// again before something that it reads has changed.
#[derive(Clone, Debug)]
pub struct IdleDecision {
    /// The latest state in which the controller would have decided the same.
    pub state: State,
    pub facts: Facts,
    /// When time alone changes the decision.
    pub until: Timestamp,
}

/// A pure decision.
pub trait Controller: Send + Sync {
    /// For logs, metrics and the actor of its commands: `controller/<name>`.
    fn name(&self) -> &'static str;

    /// Whether the passing of time alone changes the decision. Such a controller is asked once a period, not after
    /// every entry, so it may look at every VM.
    fn is_timed(&self) -> bool {
        false
    }

    /// After a decision to change nothing: until when the decision holds if only time passes. `None` if the controller
    /// must be asked again in any case.
    fn rests_until(&self, _state: &State, _facts: &Facts) -> Option<Timestamp> {
        None
    }

    /// Whether everything that the controller reads is as it was when it came to rest.
    fn sees_the_same(&self, _rest: &IdleDecision, _state: &State, _facts: &Facts) -> bool {
        false
    }

    /// The commands that this state calls for; empty when nothing should change.
    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command>;

    /// [`Controller::decide`], but without asking a controller at rest: that gives no commands, and updates `rest` to
    /// this state.
    fn decide_unless_at_rest(
        &self,
        rest: &mut Option<IdleDecision>,
        state: &State,
        facts: &Facts,
    ) -> Vec<Command> {
        if let Some(rest) = rest
            && facts.now < rest.until
            && self.sees_the_same(rest, state, facts)
        {
            rest.state = state.clone();
            return Vec::new();
        }
        let commands = self.decide(state, facts);
        let until = if commands.is_empty() { self.rests_until(state, facts) } else { None };
        *rest = until.map(|until| IdleDecision { state: state.clone(), facts: facts.clone(), until });
        commands
    }
}
