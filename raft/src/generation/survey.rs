//! What each reachable node has of the cluster, for the decision which survivor goes on.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::future::join_all;
use holm_model::message_pack;
use holm_model::names::qualified_name;
use holm_model::{ClusterId, NodeId, Revision, Timestamp};
use holm_trust::Trust;
use openraft::Instant as _;
use serde::{Deserialize, Serialize};

use crate::core::Core;
use crate::data_dir::Error;
use crate::identity::{Generation, Identity};
use crate::log_clock::boot_ms;
use crate::membership::credentials::Credentials;
use crate::peers::rpc::Caller;
use crate::peers::{connect, context, open, within};
use crate::rivalry::Choice;
pub use crate::rivalry::Member;
use crate::types::node_id;

/// Longest wait for one node.
const WAIT: Duration = Duration::from_secs(2);

/// What one node has. Sent with field names, so that later versions may add to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    pub cluster: ClusterId,
    pub cluster_name: String,
    pub generation: Generation,
    pub node: NodeId,
    pub name: String,
    /// Term and index of the last log entry.
    pub last_log: (u64, u64),
    /// Revision of the applied state.
    pub revision: Revision,
    /// Milliseconds since the node last heard a leader or, as the leader, a majority; none if it has not since its start.
    pub heard_ms: Option<u64>,
    /// The last change that the node knows.
    pub last_change: Option<(Timestamp, String)>,
    pub members: Vec<Member>,
    /// The voters; two sets while they change.
    pub voters: Vec<BTreeSet<NodeId>>,
    /// The names of the VMs whose disks have copies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replicated_vms: Vec<String>,
    /// A person's choice between two recoveries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub choice: Option<Choice>,
}

/// What this node has, and each other node that it knows, where that answers.
#[derive(Clone, Debug)]
pub struct SurveyResults {
    pub own: Survey,
    pub others: Vec<(Member, Option<Survey>)>,
}

impl Core {
    /// What this node has.
    pub(crate) fn survey(&self) -> Survey {
        let (published, metrics) = (self.state(), self.metrics());
        let state = &published.state;
        let configs = metrics.membership_config.membership().get_joint_config();
        Survey {
            cluster: self.identity.cluster,
            cluster_name: state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default(),
            generation: self.identity.generation(),
            node: self.node(),
            name: self.identity.name.clone(),
            last_log: self.store.last().map_or((0, 0), |last| (last.leader_id.term, last.index)),
            revision: state.revision,
            heard_ms: self.silent_ms(),
            last_change: state.events.last().map(|event| {
                let kind = format!("{:?}", event.kind).to_lowercase();
                (event.at, format!("{kind} {} {}", event.name, event.what))
            }),
            members: self.known_members(state),
            voters: configs.iter().map(|voters| voters.iter().copied().map(node_id).collect()).collect(),
            replicated_vms: state.mirrors().map(|(vm, _)| qualified_name(&vm.project, &vm.name)).collect(),
            choice: self.rivalry.borrow().as_ref().and_then(|it| it.choice),
        }
    }

    /// The nodes of `state`, at the addresses that this node uses.
    pub(super) fn known_members(&self, state: &holm_model::State) -> Vec<Member> {
        let member = |node: &holm_model::node::Node| Member {
            node: node.id,
            name: node.name.clone(),
            addr: self.peers.addr(node.id).unwrap_or_else(|| node.peer_addr.clone()),
        };
        state.nodes.values().map(member).collect()
    }

    /// Milliseconds since this node last heard a leader or, as the leader, a majority; none if it has not since its start.
    pub(crate) fn silent_ms(&self) -> Option<u64> {
        let metrics = self.metrics();
        if metrics.state.is_leader() {
            let silent = metrics.last_quorum_acked?.elapsed();
            return Some(u64::try_from(silent.as_millis()).unwrap_or(u64::MAX));
        }
        let heard = self.leader_heard_ms.load(Ordering::Relaxed);
        (heard > 0).then(|| boot_ms().saturating_sub(heard))
    }
}

impl Survey {
    /// What a caller may know that is no member: the generation, by which it would join.
    pub(crate) fn for_stranger(self) -> Self {
        Self { cluster: self.cluster, generation: self.generation, choice: self.choice, ..Self::default() }
    }
}

/// Asks the node in `data_dir`, which listens at `addr`, and all others that it knows. None if the daemon of this node does not
/// answer.
///
/// # Errors
/// If the node's data cannot be read.
pub fn survey<'a>(data_dir: &'a Path, addr: &'a str) -> BoxFuture<'a, Result<Option<SurveyResults>, Error>> {
    Box::pin(async move {
        let identity = Identity::load(data_dir)?;
        let trust = Credentials::open(data_dir)?.trust(&identity, addr)?;
        let Some(own) = ask(&trust, &identity, identity.node, addr, WAIT).await else { return Ok(None) };
        if own.node != identity.node || own.cluster != identity.cluster {
            return Ok(None);
        }
        let others = own.members.iter().filter(|member| member.node != identity.node).map(|member| async {
            (member.clone(), ask(&trust, &identity, member.node, &member.addr, WAIT).await)
        });
        let others = join_all(others).await;
        Ok(Some(SurveyResults { own, others }))
    })
}

/// Asks the node at `addr`, of which the node in `data_dir` may not have heard: a cluster that was restored from a backup
/// has other members. None if no member of the same cluster answers there.
///
/// # Errors
/// If the node's data cannot be read.
pub fn survey_at<'a>(
    data_dir: &'a Path,
    own_addr: &'a str,
    addr: &'a str,
) -> BoxFuture<'a, Result<Option<Survey>, Error>> {
    Box::pin(async move {
        let identity = Identity::load(data_dir)?;
        let trust = Credentials::open(data_dir)?.trust(&identity, own_addr)?;
        Ok(ask_any(&trust, &identity, addr, WAIT).await)
    })
}

/// Asks whichever node of the cluster is at `addr`. If it does not know this node, it reveals only its generation.
pub(crate) async fn ask_any(
    trust: &Trust,
    identity: &Identity,
    addr: &str,
    wait: Duration,
) -> Option<Survey> {
    let client = open(addr, wait, |stream| trust.connect_to_any(stream)).await.ok()?;
    let caller = Caller::new(identity.group(), identity.node, NodeId(0));
    let answer = within(wait, client.survey(context(wait), caller)).await.ok()?.ok()?;
    message_pack::decode::<Survey>(&answer).ok().filter(|survey| survey.cluster == identity.cluster)
}

/// What the node at `addr` has, if it is of the same cluster.
pub(crate) async fn ask(
    trust: &Trust,
    identity: &Identity,
    node: NodeId,
    addr: &str,
    wait: Duration,
) -> Option<Survey> {
    let caller = Caller::new(identity.group(), identity.node, node);
    // To a node that was away while this one made new keys it is a stranger until it shows the key that is known there.
    for _ in 0..=trust.keys().len() {
        let key = trust.key_for(node);
        let client = connect(trust, node, addr, wait).await.ok()?;
        let answer = within(wait, client.survey(context(wait), caller)).await.ok()?.ok()?;
        let survey: Survey = message_pack::decode(&answer).ok()?;
        if survey.cluster != identity.cluster {
            return None;
        }
        if survey.node == node {
            return Some(survey);
        }
        if !key.is_some_and(|key| trust.note_refused(node, key)) {
            return None;
        }
    }
    None
}
