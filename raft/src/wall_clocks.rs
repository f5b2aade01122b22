//! Compares the members' wall clocks. The leader keeps the clock of the log at their time, and any node can ask them whether a
//! token has expired while the cluster was off.

use std::time::Duration;

use futures::future::join_all;
use holm_model::command::SetClock;
use holm_model::token_expiry::{ClockStep, Expiry};
use holm_model::version::Feature;
use holm_model::{Actor, Command, Proposal, Timestamp};
use tokio::time::Instant;

use crate::core::Core;
use crate::log_clock::{agree_on, right_time, wall};
use crate::peers::Lane;
use crate::peers::rpc::ProposalResult;

/// Longest wait for a member's clock, and for proposals that are under way.
const ASK: Duration = Duration::from_secs(1);
/// Longest wait for the entry that sets the clock.
const COMMIT: Duration = Duration::from_secs(5);
/// How often a leader compares the members' clocks if nothing seems wrong.
const COMPARE: Duration = Duration::from_secs(60);

impl Core {
    /// As the leader: moves the clock of the log to the members' time if it differs too much, and records the expiry of tokens.
    pub(crate) async fn keep_clock(&self) {
        let (published, now) = (self.state(), self.log_clock.now());
        let is_due = self.clocks_compared.lock().is_none_or(|(_, at)| at.elapsed() >= COMPARE);
        let state = &published.state;
        if is_due
            || self.doubts_clock()
            || state.has_unrecorded_expiry(now)
            || state.has_postponed_expiry(now)
        {
            self.set_clock().await;
        }
    }

    /// As the leader: corrects the clock before a command that creates or uses a token. Just after a restart the clock of the log
    /// is still at the time when the cluster stopped.
    pub(crate) async fn set_clock_for(&self, command: &Command) {
        let is_about_token = matches!(
            command,
            Command::CreateAccessToken(_)
                | Command::ChangePeople(_)
                | Command::CreateJoinToken(_)
                | Command::AdmitNode(_)
                | Command::AddMember(_)
                | Command::AddCell(_)
        );
        if is_about_token && self.doubts_clock() {
            Box::pin(self.set_clock()).await;
        }
    }

    /// See [`Handle::has_expired`](crate::Handle::has_expired).
    pub(crate) async fn has_expired(&self, expiry: Expiry, is_starting: bool) -> bool {
        let from = self.log_clock.now();
        let is_over_at = |to| expiry.after(ClockStep { from, to, is_agreed: true }).at <= to;
        if expiry.at <= from {
            return true;
        }
        let here = wall();
        let is_doubtful = is_over_at(here) || is_starting && self.log_clock.apart_ms(here).is_some();
        if !is_doubtful {
            return false;
        }
        let clocks = Box::pin(self.wall_clocks()).await;
        right_time(clocks.clone()).is_some_and(|time| agree_on(&clocks, time) && is_over_at(time))
    }

    /// Whether this leadership has not compared the clocks yet, or this host's wall clock differs from the clock of the log.
    fn doubts_clock(&self) -> bool {
        let leadership = self.state().state.leadership.map(|leadership| leadership.revision);
        let compared_by = self.clocks_compared.lock().map(|(leadership, _)| leadership);
        compared_by != leadership || self.log_clock.apart_ms(wall()).is_some()
    }

    async fn set_clock(&self) {
        let leadership = self.state().state.leadership;
        let Some(leadership) = leadership.filter(|leadership| leadership.incarnation == self.incarnation)
        else {
            return;
        };
        let asked_at = Instant::now();
        let clocks = self.wall_clocks().await;
        let right = right_time(clocks.clone());
        let has_quorum = clocks.len() * 2 > self.status.borrow().voters.len();
        let is_agreed = has_quorum && right.is_some_and(|right| agree_on(&clocks, right));
        let command = || {
            let since_ms = u64::try_from(asked_at.elapsed().as_millis()).unwrap_or(u64::MAX);
            let apart_ms = right.and_then(|right| self.log_clock.apart_ms(right.after_ms(since_ms)));
            let (published, now) = (self.state(), self.log_clock.now());
            let state = &published.state;
            let is_agreed = is_agreed && state.keeps_token_dates();
            let is_needed = apart_ms.is_some()
                || state.has_unrecorded_expiry(now)
                || is_agreed && state.has_postponed_expiry(now);
            let set = SetClock { leadership: leadership.revision, by_ms: apart_ms.unwrap_or(0) };
            is_needed.then_some(if is_agreed { Command::SetAgreedClock(set) } else { Command::SetClock(set) })
        };
        if command().is_some() {
            // Entries stamped before are applied before, and no entry is stamped until the clock is set.
            let Ok(_alone) = tokio::time::timeout(ASK, self.stamping.write()).await else { return };
            let Some(command) = command() else { return };
            tracing::info!(?command, "adjusting the cluster's clock to the clocks of the hosts");
            let actor = Actor { name: format!("node/{}", self.node()), project: String::new() };
            let proposal = Proposal { key: None, seen: self.state().state.revision, actor, command };
            let outcome = self.stamp_and_commit(proposal, Instant::now() + COMMIT).await;
            if !matches!(outcome, ProposalResult::Committed { .. }) {
                return tracing::debug!(?outcome, "cannot set the cluster's clock yet");
            }
        }
        *self.clocks_compared.lock() = Some((leadership.revision, asked_at));
    }

    /// The wall clocks of all members that answer, converted to the moment of this call.
    async fn wall_clocks(&self) -> Vec<Timestamp> {
        let begun = Instant::now();
        let here = wall();
        let published = self.state();
        // Members of the first release do not know the call.
        let knows = published.state.supports(Feature::PeerCalls);
        let others = published.state.nodes.keys().copied().filter(|node| knows && *node != self.node());
        let asked = others.map(|node| async move {
            let clock = self.peers.call(node, Lane::Calls, ASK, |client, context, caller| async move {
                client.wall_clock(context, caller).await
            });
            let clock = clock.await.ok()?;
            let half_way = u64::try_from(begun.elapsed().as_millis() / 2).unwrap_or(0);
            Some(Timestamp(clock.saturating_sub(half_way)))
        });
        join_all(asked).await.into_iter().flatten().chain([here]).collect()
    }
}
