//! Prepares this host for the links to its peers. All calls block.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use holm_model::NodeId;
use holm_model::replication::Transport;
use holm_net::Scope;
use holm_net::mesh::{self, Config, Mesh, PrivateKey};
use holm_node_base::app::replication_links::{Ends, MeshHealth, Prepared};
use holm_node_base::diagnostics::error_chain::chain;
use holm_trust::NodeKey;

use super::peers::{Member, Peers, plain_ends};
use crate::peer_addresses::PeerAddresses;

/// The state that is kept between checks.
pub struct Host {
    mesh: Mesh,
    port: u16,
    addresses: PeerAddresses,
    /// Whether the host is known to have no part of the mesh, so that a node that needs none does no work.
    is_clean: bool,
    prepared: Prepared,
    health: MeshHealth,
}

/// Why this node is not in the mesh.
#[derive(Debug, thiserror::Error)]
enum JoinError {
    /// The cluster has no usable key or address of this node.
    #[error("{0}")]
    Record(String),
    #[error("WireGuard is not ready: {0}")]
    Host(String),
}

/// The ends for each peer in the mesh.
type Joined = Result<BTreeMap<NodeId, Ends>, JoinError>;

/// The result of a check.
pub struct Outcome {
    pub prepared: Prepared,
    pub health: MeshHealth,
    /// Whether an early check could not improve anything.
    pub is_settled: bool,
}

impl Host {
    pub fn new(scope: Scope, port: u16) -> Self {
        let (addresses, prepared, health) = Default::default();
        Self { mesh: Mesh::new(scope), port, addresses, is_clean: false, prepared, health }
    }

    /// Makes the host match `peers`. `identities` are this node's keys, the oldest first.
    pub fn check(&mut self, peers: Option<&Peers>, identities: &[Arc<NodeKey>]) -> Outcome {
        let (mut in_mesh, mut health) = (BTreeMap::new(), MeshHealth::default());
        match peers.filter(|peers| peers.needs_mesh()) {
            Some(peers) => {
                let joined = self.join_mesh(peers, identities);
                health = mesh_health(peers, &joined);
                let ends = |other: &Member| match &joined {
                    Ok(links) => links.get(&other.id).cloned(),
                    Err(error) => Some(Err(error.to_string())),
                };
                in_mesh.extend(peers.mirrored_in_mesh().iter().filter_map(|it| Some((it.id, ends(it)?))));
            }
            None => self.remove_mesh(),
        }
        if let Some(problem) = health.problem.as_ref().filter(|_| health != self.health) {
            tracing::warn!("{problem}");
        }
        self.health.clone_from(&health);
        let prepared = peers.map(|peers| self.prepare_mirrors(peers, in_mesh)).unwrap_or_default();
        self.prepared.clone_from(&prepared);
        let is_settled = health.problem.is_none() && prepared.values().all(|(_, ends)| ends.is_ok());
        Outcome { prepared, health, is_settled }
    }

    fn prepare_mirrors(&mut self, peers: &Peers, mut in_mesh: BTreeMap<NodeId, Ends>) -> Prepared {
        let mut prepared = Prepared::new();
        for other in &peers.mirrored {
            let ends = match peers.transport {
                Transport::WireGuard => in_mesh.remove(&other.id),
                Transport::Plain => Some(self.resolve(&peers.own, other)),
                Transport::TrustedLink => None,
            };
            let Some(link) = ends.map(|ends| (peers.transport, ends)) else { continue };
            if let (Err(reason), true) = (&link.1, self.prepared.get(&other.id) != Some(&link)) {
                tracing::warn!(
                    peer = other.name,
                    reason,
                    "the link for the replication of disks is not ready"
                );
            }
            prepared.insert(other.id, link);
        }
        prepared
    }

    fn remove_mesh(&mut self) {
        if !self.is_clean {
            match self.mesh.remove() {
                Ok(is_clean) => self.is_clean = is_clean,
                Err(error) => tracing::debug!(error = chain(&error), "cannot remove the WireGuard interface"),
            }
        }
    }

    /// A node that cannot be a peer does not affect the others.
    fn join_mesh(&mut self, peers: &Peers, identities: &[Arc<NodeKey>]) -> Joined {
        self.is_clean = false;
        let keys = identities.iter().rev().map(|identity| PrivateKey::derive(identity.pkcs8().reveal()));
        let key = peers.own.choose_key(keys).map_err(JoinError::Record)?;
        let address = peers.own.inner_address().map_err(JoinError::Record)?;
        let mut config = Config { key, port: self.port, address, peers: Vec::new() };
        let mut links = BTreeMap::new();
        let tunnelled = peers.tunnelled.iter().flatten().map(|other| (other.id, (other, false)));
        let mirrored = peers.mirrored_in_mesh().iter().map(|other| (other.id, (other, true)));
        for (other, is_mirrored) in tunnelled.chain(mirrored).collect::<BTreeMap<_, _>>().into_values() {
            let host = self.addresses.find(&other.peer_addr).first().copied();
            // The guests of daemons on one host reach each other without a tunnel.
            if !is_mirrored && host.is_some_and(is_this_host) {
                continue;
            }
            let ends = other.as_peer(host).and_then(|peer| {
                config.peers.push(peer);
                peer.endpoint.ok_or_else(|| other.unresolved())?;
                Ok((IpAddr::V4(address), IpAddr::V4(peer.address)))
            });
            links.insert(other.id, ends);
        }
        self.mesh.apply(&config).map_err(|error| JoinError::Host(chain(&error)))?;
        Ok(links)
    }

    fn resolve(&mut self, own: &Member, other: &Member) -> Ends {
        let remote =
            self.addresses.find(&other.peer_addr).first().copied().ok_or_else(|| other.unresolved())?;
        plain_ends(&self.addresses.find(&own.peer_addr), remote, mesh::source_towards)
    }
}

fn is_this_host(address: IpAddr) -> bool {
    address.is_loopback() || mesh::source_towards(address) == Some(address)
}

/// The effect of an attempt on encrypted networks. A peer without a key reports that itself.
fn mesh_health(peers: &Peers, joined: &Joined) -> MeshHealth {
    let Some(tunnelled) = peers.tunnelled.as_ref().filter(|_| peers.own.has_reported()) else {
        return MeshHealth::default();
    };
    let (failure, reason) = match joined {
        Err(JoinError::Host(reason)) => (Some(reason.clone()), Some(reason.clone())),
        Err(JoinError::Record(reason)) => (None, Some(reason.clone())),
        Ok(links) => {
            let with_key = tunnelled.iter().filter(|other| other.facts.mesh_key.is_some());
            (None, with_key.filter_map(|other| links.get(&other.id)).find_map(|ends| ends.clone().err()))
        }
    };
    let problem =
        reason.map(|reason| format!("VMs on encrypted networks cannot reach other nodes: {reason}"));
    MeshHealth { failure, problem }
}

#[cfg(test)]
mod tests {
    use holm_model::mirror::{MeshKey, ReplicationFacts};

    use super::*;

    fn member(id: u64, has_key: bool) -> Member {
        let facts = ReplicationFacts { mesh_key: has_key.then_some(MeshKey([7; 32])), ..Default::default() };
        Member { id: NodeId(id), name: format!("n{id}"), peer_addr: String::new(), facts }
    }

    fn health(own: Member, other: Member, joined: &Joined) -> (bool, bool) {
        let tunnelled = Some(vec![other]);
        let peers = Peers { transport: Transport::WireGuard, own, mirrored: Vec::new(), tunnelled };
        let MeshHealth { failure, problem } = mesh_health(&peers, joined);
        (failure.is_some(), problem.is_some())
    }

    #[test]
    fn failure_of_the_host_is_reported() {
        let joined = Err(JoinError::Host("port taken".into()));
        assert_eq!(health(member(1, true), member(2, true), &joined), (true, true));
    }

    #[test]
    fn new_node_has_no_problem_before_its_first_report() {
        let joined = Err(JoinError::Record("no key".into()));
        assert_eq!(health(member(1, false), member(2, true), &joined), (false, false));
    }

    #[test]
    fn failed_link_is_reported_unless_the_peer_lacks_a_key() {
        let joined = Ok([(NodeId(2), Err("failed".to_owned()))].into());
        assert_eq!(health(member(1, true), member(2, true), &joined), (false, true));
        assert_eq!(health(member(1, true), member(2, false), &joined), (false, false));
    }
}
