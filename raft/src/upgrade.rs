//! The version of the cluster ([`holm_model::version`]): which version each member knows, and how the leader raises the
//! cluster's.
//!
//! Members are asked directly and when it matters: a record of an earlier report would be out of date after a node was
//! started with an older binary. An older binary stops at the entry that raises the version, so nothing else is
//! proposed during the raise: entries before it are of the old version, entries after it of the new.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use holm_model::command::RaiseVersion;
use holm_model::version::CLUSTER_VERSION;
use holm_model::{Actor, Command, NodeId, Proposal, Reason, Reply};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::core::Core;
use crate::peers::rpc::{CallRefusal, ProposalResult};
use crate::peers::{CallError, Lane};
use crate::published::Committed;

/// Longest wait for a member to name its version.
const ASK: Duration = Duration::from_millis(1_500);
/// Longest wait for one entry to be committed.
const TRY: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(50);

/// A member that prevents a raise of the cluster's version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpgradeBlocker {
    pub node: NodeId,
    pub name: String,
    pub lags: BlockReason,
}

/// Why a member is a [`UpgradeBlocker`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockReason {
    OlderRelease,
    /// The member does not answer, and may run any release.
    Silent,
}

impl fmt::Display for UpgradeBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        match self.lags {
            BlockReason::OlderRelease => write!(f, "{name} runs an older release. Upgrade it"),
            BlockReason::Silent => {
                write!(
                    f,
                    "{name} is not responding. Start it, or remove it with `holm node remove {name}`. If it has VMs, \
                     power it off before the removal, and add `--confirm-node-off`"
                )
            }
        }
    }
}

/// Result of an attempt to raise the version.
enum RaiseResult {
    Done,
    /// The cluster has other nodes than those that were asked.
    OtherNodes,
    /// The raise was certainly not begun.
    No(ProposalResult),
}

impl Core {
    pub(crate) async fn laggards(&self, version: u32) -> Vec<UpgradeBlocker> {
        let published = self.state();
        let others = published.state.nodes.values().filter(|node| node.id != self.node());
        let asked = others.map(|node| async {
            let lags = match self.version_known_by(node.id).await {
                Some(known) if known >= version => return None,
                Some(_) => BlockReason::OlderRelease,
                None => BlockReason::Silent,
            };
            Some(UpgradeBlocker { node: node.id, name: node.name.clone(), lags })
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// The highest cluster version that the binary of `node` knows; none if it does not answer.
    pub(crate) async fn version_known_by(&self, node: NodeId) -> Option<u32> {
        let deadline = Instant::now() + ASK;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let asked = self.peers.call(node, Lane::Calls, left, |client, context, caller| async move {
                client.standing(context, caller.asking_for_version()).await
            });
            match asked.await {
                Err(CallError::Refused(_, CallRefusal::Protocol(known))) => return Some(known),
                // The member may have been started a moment ago.
                _ if Instant::now() + PAUSE < deadline => sleep(PAUSE).await,
                _ => return None,
            }
        }
    }

    /// As the leader: raises the cluster to version `to`, if it is lower. Proposals of nodes and controllers never
    /// raise it, or an upgrade could not be taken back.
    pub(crate) async fn make_ready(
        self: &Arc<Self>,
        to: u32,
        actor: &Actor,
        deadline: Instant,
    ) -> Result<(), ProposalResult> {
        let refuse =
            |message: String| Err(ProposalResult::Refused(Reason::WrongState { message: message.into() }));
        loop {
            let published = self.state();
            if published.state.version() >= to {
                return Ok(());
            }
            if let Some(run) = published.state.switching_upgrade() {
                return refuse(format!(
                    "this change requires cluster version {to}, which must wait until the upgrade to {} has ended. \
                     Follow it with `holm cluster upgrade --follow`",
                    run.order.release
                ));
            }
            if to > crate::held_version::limited(CLUSTER_VERSION) {
                return refuse(format!("cluster version {to} requires a newer release than the leader runs"));
            }
            if actor.is_daemon() {
                return refuse(format!(
                    "this change requires cluster version {to}. Run `holm cluster upgrade` first"
                ));
            }
            let laggards = self.laggards(to).await;
            if !laggards.is_empty() {
                let laggards: Vec<String> = laggards.iter().map(ToString::to_string).collect();
                return refuse(format!("{}. Then try again", laggards.join(". ")));
            }
            let nodes = published.state.nodes.keys().copied().collect();
            // In a task of its own, since this call may be dropped, and a raise that has begun must be followed to its
            // end.
            let raise = tokio::spawn(raise(Arc::clone(self), to, actor.clone(), nodes));
            match timeout_at(deadline, raise).await {
                Ok(Ok(RaiseResult::Done)) => return Ok(()),
                Ok(Ok(RaiseResult::OtherNodes)) => {}
                Ok(Ok(RaiseResult::No(outcome))) => return Err(outcome),
                Ok(Err(_)) | Err(_) => {
                    return Err(ProposalResult::Unavailable(
                        "the cluster version is being raised".to_owned(),
                    ));
                }
            }
        }
    }

    /// The reply to a proposal that was refused before it was made.
    pub(crate) fn refused(&self, reason: Reason) -> Committed {
        Committed { log_index: self.state().log_index, reply: Reply::Rejected(reason) }
    }
}

/// Raises the version while no other proposal is under way, and ends only when the outcome is known.
async fn raise(core: Arc<Core>, to: u32, actor: Actor, asked: BTreeSet<NodeId>) -> RaiseResult {
    let _alone = core.stamping.write().await;
    let mut proposed = false;
    loop {
        // Entries that are already in the log are applied before this one, including entries whose proposers have given
        // up.
        let caught_up = matches!(timeout(TRY, core.raft.write_blank()).await, Ok(Ok(_)));
        if !core.is_leader() || core.is_leaving() {
            return RaiseResult::No(ProposalResult::NotLeader(None));
        }
        if !caught_up && !proposed {
            return RaiseResult::No(ProposalResult::Unavailable(
                "the last leader has lost contact with a majority of the nodes".to_owned(),
            ));
        }
        if caught_up {
            let published = core.state();
            let state = &published.state;
            if state.version() >= to {
                tracing::info!(version = to, "raised the cluster version");
                return RaiseResult::Done;
            }
            if !state.nodes.keys().copied().eq(asked.iter().copied()) {
                return RaiseResult::OtherNodes;
            }
            if !core.is_leading() {
                return RaiseResult::No(ProposalResult::NotLeader(None));
            }
            let command = Command::RaiseVersion(RaiseVersion { to });
            let proposal = Proposal { key: None, seen: state.revision, actor: actor.clone(), command };
            proposed = true;
            let outcome = core.stamp_and_commit(proposal, Instant::now() + TRY).await;
            if let ProposalResult::Committed { reply: Reply::Rejected(reason), .. } = outcome {
                return RaiseResult::No(ProposalResult::Refused(reason));
            }
            continue;
        }
        sleep(PAUSE).await;
    }
}
