//! The other end of a connection, and the origin of its requests.

use std::net::SocketAddr;
use std::sync::Arc;

use holm_model::NodeId;
use holm_model::secret::Digest;
use holm_trust::{Peer, PeerRelation, Trust};

use super::owner_only::OwnerOnly;
use super::proxy::Forwarded;

/// The source of a request. Every request has it as an extension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The Unix socket: root.
    Local,
    /// The top of this cluster, over a connection that this node opened. It says on whose behalf it asks.
    Top,
    /// The network. `node` is the member whose certificate the client showed, `holder` tells the key of any other certificate.
    Remote { address: SocketAddr, encrypted: bool, node: Option<NodeId>, holder: Option<Digest> },
}

/// The other end of a connection.
pub enum Client {
    Local,
    Remote { address: SocketAddr, peer: Peer, trust: Arc<Trust>, owner_only: Option<OwnerOnly> },
}

impl Client {
    pub fn owner_only(&self) -> Option<&OwnerOnly> {
        match self {
            Self::Local => None,
            Self::Remote { owner_only, .. } => owner_only.as_ref(),
        }
    }

    /// The origin of the client's next request. None if that is plain text and the cluster is closed.
    pub fn origin(&self, forwarded: Option<Forwarded>) -> Option<Origin> {
        let Self::Remote { address, peer, trust, .. } = self else { return Some(Origin::Local) };
        let encrypted = forwarded.and_then(|it| it.is_https).unwrap_or(*peer != Peer::Plain);
        let node = match trust.standing(peer) {
            // Not a node that this one has yet to hear of: REST believes what a node says of its callers.
            PeerRelation::Member(node) if trust.members().keys.contains_key(&node) => Some(node),
            PeerRelation::NonMember if !encrypted => return None,
            _ => None,
        };
        if let Some(Forwarded { address, .. }) = forwarded.filter(|_| node.is_none()) {
            // The certificate is that of the proxy, and must not authenticate its clients.
            return Some(Origin::Remote { address, encrypted, node: None, holder: None });
        }
        let holder = peer.holder().filter(|_| node.is_none());
        Some(Origin::Remote { address: *address, encrypted, node, holder })
    }
}
