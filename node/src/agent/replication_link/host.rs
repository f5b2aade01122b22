//! Prepares this host for the links to its peers. All calls block.

use std::net::IpAddr;
use std::sync::Arc;

use holm_model::replication::Transport;
use holm_net::Scope;
use holm_net::mesh::{self, Config, Mesh, PrivateKey};
use holm_trust::NodeKey;

use super::peers::{Member, Peers, plain_ends};
use crate::agent::peer_addresses::PeerAddresses;
use crate::app::replication_links::{Ends, Prepared};
use crate::error_chain::chain;

/// The state that is kept between checks.
pub struct Host {
    mesh: Mesh,
    port: u16,
    addresses: PeerAddresses,
    /// Whether the host is known to have no part of the mesh, so that a node without copies does no work.
    is_clean: bool,
    prepared: Prepared,
}

/// The result of a check.
pub struct Outcome {
    pub prepared: Prepared,
    /// Whether an early check could not improve anything.
    pub is_settled: bool,
}

impl Host {
    pub fn new(scope: Scope, port: u16) -> Self {
        let addresses = PeerAddresses::default();
        Self { mesh: Mesh::new(scope), port, addresses, is_clean: false, prepared: Prepared::new() }
    }

    /// Makes the host match `peers`. `identities` are this node's keys, the oldest first.
    pub fn check(&mut self, peers: Option<&Peers>, identities: &[Arc<NodeKey>]) -> Outcome {
        if peers.is_none_or(|peers| peers.transport != Transport::WireGuard) {
            self.remove_mesh();
        }
        let mut prepared = Prepared::new();
        if let Some(peers) = peers {
            let ends: Vec<Ends> = match peers.transport {
                Transport::WireGuard => self
                    .join_mesh(peers, identities)
                    .unwrap_or_else(|reason| vec![Err(reason); peers.others.len()]),
                Transport::Plain => {
                    peers.others.iter().map(|other| self.resolve(&peers.own, other)).collect()
                }
                Transport::TrustedLink => Vec::new(),
            };
            for (other, ends) in peers.others.iter().zip(ends) {
                let link = (peers.transport, ends);
                if let (Err(reason), true) = (&link.1, self.prepared.get(&other.id) != Some(&link)) {
                    tracing::warn!(
                        peer = other.name,
                        reason,
                        "the link for the replication of disks is not ready"
                    );
                }
                prepared.insert(other.id, link);
            }
        }
        self.prepared.clone_from(&prepared);
        Outcome { is_settled: prepared.values().all(|(_, ends)| ends.is_ok()), prepared }
    }

    fn remove_mesh(&mut self) {
        if !self.is_clean {
            match self.mesh.remove() {
                Ok(is_clean) => self.is_clean = is_clean,
                Err(error) => tracing::debug!(error = chain(&error), "cannot remove the WireGuard interface"),
            }
        }
    }

    /// The ends for each of the other nodes. A node that cannot be a peer does not affect the others.
    fn join_mesh(&mut self, peers: &Peers, identities: &[Arc<NodeKey>]) -> Result<Vec<Ends>, String> {
        self.is_clean = false;
        let keys = identities.iter().rev().map(|identity| PrivateKey::derive(identity.pkcs8().reveal()));
        let (key, address) = (peers.own.choose_key(keys)?, peers.own.inner_address()?);
        let mut config = Config { key, port: self.port, address, peers: Vec::new() };
        let mut add = |other: &Member| -> Ends {
            let peer = other.as_peer(self.addresses.find(&other.peer_addr).first().copied())?;
            config.peers.push(peer);
            peer.endpoint.ok_or_else(|| other.unresolved())?;
            Ok((IpAddr::V4(address), IpAddr::V4(peer.address)))
        };
        let ends = peers.others.iter().map(&mut add).collect();
        self.mesh.apply(&config).map_err(|error| format!("WireGuard is not ready: {}", chain(&error)))?;
        Ok(ends)
    }

    fn resolve(&mut self, own: &Member, other: &Member) -> Ends {
        let remote =
            self.addresses.find(&other.peer_addr).first().copied().ok_or_else(|| other.unresolved())?;
        plain_ends(&self.addresses.find(&own.peer_addr), remote, mesh::source_towards)
    }
}
