//! Keeps the membership. The replicated state says which nodes should be members; the leader changes Raft's membership
//! to match, one step at a time ([`crate::membership::next_step`]). Every member learns the addresses of the others,
//! and whether it was removed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use holm_model::command::RecordVoters;
use holm_model::version::Feature;
use holm_model::{Actor, Command, NodeId, Proposal};
use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep, timeout};

use crate::cadence;
use crate::core::Core;
use crate::leadership::leases::TICK_SHIFT;
use crate::membership::address_overrides::AddressOverrides;
use crate::membership::contacts::Contacts;
use crate::membership::next_step::{Step, next_step};
use crate::peers::Lane;
use crate::planted;
use crate::published::Published;
use crate::types::{Metrics, is_settled, node_id};

/// Longest wait for one change of membership.
const CHANGE: Duration = Duration::from_secs(10);
/// Pause before a check. Each looks at every member, and under load the state is published all the time. Meanwhile a removed
/// member is sent the commit of its removal.
const PACE: Duration = Duration::from_millis(20);
/// Pause between two checks if no change wakes the task.
const PERIOD: Duration = Duration::from_millis(500);
/// Pause before the data of this node is prepared again for the cluster's version: the disk may be full.
const RETRY: Duration = Duration::from_secs(10);

/// Makes Raft's membership match the state, while this process leads. The vote of a member that is silent for `patience` goes to
/// another.
pub(crate) async fn run(core: Arc<Core>, patience: Duration) {
    let mut published = core.published.clone();
    let mut contacts = Contacts::new(patience);
    loop {
        let leads = core.is_leader() || core.is_yielding();
        tokio::select! {
            biased;
            changed = published.changed() => match changed {
                Ok(()) => sleep(PACE).await,
                Err(_) => return core.await_the_end().await,
            },
            // A new leadership begins with a change of the state.
            () = sleep(cadence::shifted_pause(PERIOD, TICK_SHIFT)), if leads => {}
        }
        published.mark_unchanged();
        if !core.is_leading() {
            continue;
        }
        let (state, metrics, status) = (core.state(), core.metrics(), core.status.borrow().clone());
        let members = metrics.membership_config.membership().nodes().map(|(id, _)| node_id(*id));
        contacts.note(members, &status, Instant::now());
        match next_step(core.node(), &state.state, &metrics, &status, &contacts) {
            None => record_voters(&core, &state, &metrics).await,
            Some(Step::HandOver(successor)) => {
                if let Err(error) = core.transfer_leadership(Some(successor)).await {
                    tracing::debug!(%error, "this node was removed, but cannot transfer its leadership yet");
                    sleep(PERIOD).await;
                }
            }
            Some(Step::Change(change)) => {
                tracing::info!(?change, "changing the membership");
                match timeout(CHANGE, core.raft.change_membership(change, true)).await {
                    Ok(Ok(_)) => continue,
                    Ok(Err(error)) => {
                        tracing::warn!(%error, "cannot change the membership, retrying");
                    }
                    Err(_) => tracing::warn!("the membership change timed out, retrying"),
                }
                // Under load the state is published all the time, and a failed change must not be repeated as often.
                sleep(PERIOD).await;
            }
        }
    }
}

/// Records which nodes vote, if that changed: people read of it in the events.
async fn record_voters(core: &Arc<Core>, published: &Published, metrics: &Metrics) {
    let state = &published.state;
    let Some(leadership) = state.leadership.filter(|_| state.supports(Feature::Voters)) else { return };
    let configs = metrics.membership_config.membership().get_joint_config();
    // A change that is under way has two sets.
    let ([voters], true) = (configs.as_slice(), is_settled(metrics)) else { return };
    let voters: BTreeSet<NodeId> = voters.iter().copied().map(node_id).collect();
    if state.voters.iter().eq(&voters) {
        return;
    }
    let command = Command::RecordVoters(RecordVoters { leadership: leadership.revision, voters });
    let actor = Actor { name: format!("node/{}", core.node()), project: String::new() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let outcome = core.propose_as_leader(&proposal, Instant::now() + CHANGE).await;
    tracing::debug!(?outcome, "recorded the voters");
}

/// Keeps addresses and `node.json` up to date, and notices that this node was removed: no member informs a removed
/// node, so a node that hears no leader asks.
pub(crate) async fn follow(core: Arc<Core>) {
    let mut published = core.published.clone();
    let (mut required, mut next_try) = (1, Instant::now());
    let mut nodes = holm_model::State::default().nodes;
    let mut told = AddressOverrides::open(&core.data_dir);
    loop {
        planted::in_a_task();
        let version = core.state().state.version();
        if version > required && Instant::now() >= next_try {
            match core.store.require(version).await {
                Ok(()) => required = version,
                Err(error) => {
                    tracing::warn!(%error, "cannot prepare this node's data for the cluster's version yet");
                    next_try = Instant::now() + RETRY;
                }
            }
        }
        let before = std::mem::replace(&mut nodes, core.state().state.nodes.clone());
        if !before.ptr_eq(&nodes) {
            nodes.values().for_each(|node| core.peers.learn_from_state(node.id, &node.peer_addr));
        }
        told.follow(&core.state().state, &core.peers).await;
        core.follow_members();
        if let Ok(Err(_)) = timeout(cadence::pause(4 * PERIOD), published.changed()).await {
            return core.await_the_end().await;
        }
        let removed_here = {
            let state = &core.state().state;
            state.cluster.is_some()
                && core.node() <= state.last_node_id
                && !state.nodes.contains_key(&core.node())
        };
        if removed_here {
            core.peers.note_removed();
        } else if !core.is_leader() && (hears_no_leader(&core) || has_moved(&core)) {
            ask_around(&core).await;
        }
    }
}

fn hears_no_leader(core: &Core) -> bool {
    core.raft.metrics().borrow_watched().current_leader.is_none()
}

/// Whether the state has this node at another address. Raft may go on naming the leader that it heard at the old one.
fn has_moved(core: &Core) -> bool {
    core.moved_from().is_some()
}

/// Asks the other members for the leader; [`crate::peers::Peers`] notes a refusal that says that this node was removed.
/// If this node has moved, the leader looks for it at the old address, and must learn the new one by this call: a
/// change of the state may need this node's vote.
async fn ask_around(core: &Core) {
    for node in core.peers.known() {
        let asked = core.peers.call(node, Lane::Calls, 2 * PERIOD, |client, context, caller| async move {
            client.standing(context, caller).await
        });
        let Ok(standing) = asked.await else { continue };
        // Raft may name a leader that has moved too. Proposals then never ask the other members for its address.
        if let (Some(leader), Some(addr)) = (standing.leader, standing.leader_addr)
            && core.addr_of(leader).as_ref() != Some(&addr)
        {
            core.peers.learn_from_member(leader, &addr);
        }
        if has_moved(core) && core.version_known_by(node).await >= Some(Feature::PeerCalls.version()) {
            let addr = core.advertise.clone();
            let told = core.peers.call(node, Lane::Calls, 2 * PERIOD, |client, context, caller| async move {
                client.moved(context, caller, addr).await
            });
            let _ = told.await;
        }
    }
}

impl Core {
    /// Waits until removed nodes have left Raft's membership, for `limit` at most. Returns whether none of them votes.
    pub(crate) async fn await_removals(&self, limit: Duration) -> bool {
        let deadline = Instant::now() + limit;
        loop {
            let (published, metrics) = (self.state(), self.metrics());
            let (state, membership) = (&published.state, metrics.membership_config.membership());
            let is_removed =
                |id: u64| node_id(id) <= state.last_node_id && !state.nodes.contains_key(&node_id(id));
            let votes = membership.voter_ids().any(is_removed);
            // A learner leaves only after the change of voters is committed, and never hears of its own leaving.
            let learns = membership.learner_ids().any(|id| is_removed(id) && id != metrics.id);
            if !(votes || learns) || Instant::now() >= deadline {
                return !votes;
            }
            sleep(PACE).await;
        }
    }

    /// The address at which the cluster looks for this node, if the node has moved from there.
    pub(crate) fn moved_from(&self) -> Option<String> {
        let published = self.state();
        let recorded = &published.state.nodes.get(&self.node())?.peer_addr;
        (*recorded != self.advertise).then(|| recorded.clone())
    }

    /// Address of `node`, as far as this node knows.
    pub(crate) fn addr_of(&self, node: NodeId) -> Option<String> {
        if let Some(known) = self.state().state.nodes.get(&node) {
            return Some(known.peer_addr.clone());
        }
        let metrics = self.metrics();
        metrics.membership_config.membership().get_node(&node.0).map(|node| node.addr.clone())
    }
}
