//! The members by which a node tells its cluster from strangers. Copied from the replicated state, and kept on disk
//! beside it: a node that starts has to speak with the others before it has applied anything.

use std::collections::BTreeMap;

use holm_model::access::{AccessMode, Authority, Rotation};
use holm_model::secret::Digest;
use holm_model::{ClusterId, NodeId, Revision, State};
use serde::{Deserialize, Serialize};

use crate::peer::{Peer, PeerRelation};

/// The members of a cluster with their keys, as of one revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    pub cluster: ClusterId,
    /// Of the state that it was taken from.
    pub revision: Revision,
    pub mode: AccessMode,
    pub authority: Option<Authority>,
    /// None of a member that has not reported its key yet.
    pub keys: BTreeMap<NodeId, Option<Digest>>,
    pub last_node_id: NodeId,
    /// The replacement of the authority and of all nodes' keys, while it is unfinished.
    #[serde(default)]
    pub rotation: Option<Rotation>,
}

impl Members {
    /// A cluster of which only the id is known.
    pub fn unknown(cluster: ClusterId) -> Self {
        Self {
            cluster,
            revision: Revision::default(),
            mode: AccessMode::Open,
            authority: None,
            keys: BTreeMap::new(),
            last_node_id: NodeId::default(),
            rotation: None,
        }
    }

    /// A new cluster that is closed from its first moment on.
    pub fn closed(cluster: ClusterId, authority: Authority) -> Self {
        Self { mode: AccessMode::Closed, authority: Some(authority), ..Self::unknown(cluster) }
    }

    /// The members in `state`; none before its cluster has begun.
    pub fn of(state: &State) -> Option<Self> {
        let cluster = state.cluster.as_ref().filter(|_| state.leadership.is_some())?;
        Some(Self {
            cluster: cluster.id,
            revision: state.revision,
            mode: state.access.mode,
            authority: state.access.authority.clone(),
            keys: state.nodes.values().map(|node| (node.id, node.key)).collect(),
            last_node_id: state.last_node_id,
            rotation: state.access.rotation.clone(),
        })
    }

    /// Whether `state` says something else than this, and is no older. Asked for every applied batch of entries, so it
    /// copies nothing.
    pub(crate) fn differ_from(&self, state: &State) -> bool {
        state.leadership.is_some()
            && state.revision >= self.revision
            && (self.mode != state.access.mode
                || self.last_node_id != state.last_node_id
                || self.authority != state.access.authority
                || self.rotation != state.access.rotation
                || !state
                    .nodes
                    .values()
                    .map(|node| (node.id, node.key))
                    .eq(self.keys.iter().map(|(id, key)| (*id, *key))))
    }

    /// Finds the member that holds the key of `peer`, or says that there is none.
    pub(crate) fn standing(&self, peer: &Peer) -> PeerRelation {
        let is_closed = self.mode == AccessMode::Closed;
        let stranger = if is_closed { PeerRelation::NonMember } else { PeerRelation::Unchecked };
        let Peer::Encrypted(Some(shown)) = peer else { return stranger };
        let Some(node) = shown.node.filter(|_| shown.cluster == Some(self.cluster)) else { return stranger };
        match self.keys.get(&node) {
            Some(Some(key)) if *key == shown.key => PeerRelation::Member(node),
            Some(Some(_)) => stranger,
            // Until the cluster is closed a name is believed, as it is on a plain connection.
            Some(None) if !is_closed || shown.is_signed => PeerRelation::Member(node),
            // It was admitted by entries that this replica has yet to apply.
            None if node > self.last_node_id && (!is_closed || shown.is_signed) => PeerRelation::Member(node),
            None if node <= self.last_node_id && shown.is_signed => PeerRelation::Removed(node),
            _ => stranger,
        }
    }
}
