//! The nodes with which this node shares a mirror or an encrypted network, and the decisions about their addresses and
//! keys. Pure.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use holm_model::mirror::ReplicationFacts;
use holm_model::replication::{Transport, transport};
use holm_model::{NodeId, State, firewall};
use holm_net::mesh::{self, PrivateKey};
use holm_node_base::app::replication_links::Ends;
use holm_wording::Worded;
use ipnet::IpNet;

/// The part of the state on which the links of one node depend.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peers {
    pub transport: Transport,
    pub own: Member,
    /// The nodes that share a mirror with this node.
    pub mirrored: Vec<Member>,
    /// The nodes of the encrypted networks, or none if this node needs no mesh for them.
    pub tunnelled: Option<Vec<Member>>,
}

/// The part of a node's record on which its links depend.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub id: NodeId,
    pub name: String,
    pub peer_addr: String,
    pub facts: ReplicationFacts,
}

impl Peers {
    /// None if `me` needs no link. `has_networks` is false on a node that makes no networks for its guests.
    pub fn of(state: &State, me: NodeId, has_networks: bool) -> Option<Self> {
        let members = |nodes: BTreeSet<NodeId>| -> Vec<Member> {
            nodes.into_iter().filter_map(|node| Member::of(state, node)).collect()
        };
        let mirrored = state.mirrors_on(me).filter_map(|(_, mirror)| Some(mirror.other_than(me)?.node));
        let mirrored = members(mirrored.collect());
        let tunnelled = tunnelled_nodes(state, me).filter(|_| has_networks).map(members);
        if mirrored.is_empty() && tunnelled.is_none() {
            return None;
        }
        Some(Self { transport: transport(state), own: Member::of(state, me)?, mirrored, tunnelled })
    }

    /// The nodes to which disks are replicated through the mesh.
    pub fn mirrored_in_mesh(&self) -> &[Member] {
        if self.transport == Transport::WireGuard { &self.mirrored } else { &[] }
    }

    pub fn needs_mesh(&self) -> bool {
        self.tunnelled.is_some() || !self.mirrored_in_mesh().is_empty()
    }
}

/// The other nodes that can run VMs, if `me` can, they are on several hosts, and any network is encrypted. All of them are peers, so that a VM that
/// starts or migrates never waits for a handshake.
pub fn tunnelled_nodes(state: &State, me: NodeId) -> Option<BTreeSet<NodeId>> {
    if !state.networks.values().any(|network| network.settings.is_encrypted) || !firewall::spans_hosts(state)
    {
        return None;
    }
    let mut nodes: BTreeSet<NodeId> =
        state.nodes.values().filter(|node| !node.witness).map(|node| node.id).collect();
    nodes.remove(&me).then_some(nodes)
}

impl Member {
    pub fn of(state: &State, id: NodeId) -> Option<Self> {
        let node = state.nodes.get(&id)?;
        let facts = node.replication_facts().cloned().unwrap_or_default();
        Some(Self { id, name: node.name.clone(), peer_addr: node.peer_addr.clone(), facts })
    }

    /// Whether the node has reported its key, or the reason why it has none.
    pub fn has_reported(&self) -> bool {
        self.facts.mesh_key.is_some() || self.facts.no_mesh.is_some()
    }

    /// The node's address on the trusted link. Its report can still be about an earlier link.
    pub fn address_on(&self, link: IpNet) -> Result<IpAddr, String> {
        self.facts.trusted_address.filter(|address| link.contains(address)).ok_or_else(|| {
            format!("node {} has no address on the trusted link {link}. Give its host one", self.name)
        })
    }

    pub fn inner_address(&self) -> Result<Ipv4Addr, String> {
        mesh::address(self.id).ok_or_else(|| {
            format!(
                "node {} has an id above 65535, for which WireGuard has no address. Declare a dedicated link with \
                 `holm cluster policy set --trusted-link CIDR`",
                self.name
            )
        })
    }

    /// The node as a peer of WireGuard. `host` is the address of its host.
    pub fn as_peer(&self, host: Option<IpAddr>) -> Result<mesh::Peer, String> {
        let endpoint = host.zip(port_of(&self.peer_addr)).map(SocketAddr::from);
        Ok(mesh::Peer { key: self.mesh_key()?, address: self.inner_address()?, endpoint })
    }

    /// The one of `keys` that the cluster has recorded for this node. A node changes its key only when the log does, so
    /// that both ends of a tunnel change at the same time.
    pub fn choose_key(&self, mut keys: impl Iterator<Item = PrivateKey>) -> Result<PrivateKey, String> {
        let recorded = self.mesh_key()?;
        keys.find(|key| key.public() == recorded).ok_or_else(|| self.no_key())
    }

    fn mesh_key(&self) -> Result<[u8; 32], String> {
        self.facts.mesh_key.map(|key| key.0).ok_or_else(|| self.no_key())
    }

    fn no_key(&self) -> String {
        match &self.facts.no_mesh {
            Some(reason) => format!("node {} cannot use WireGuard: {}", self.name, reason.worded()),
            None => format!("node {} has not reported its WireGuard key yet", self.name),
        }
    }

    pub fn unresolved(&self) -> String {
        format!(
            "cannot resolve {}, the address of node {}. Check DNS on this host",
            self.peer_addr, self.name
        )
    }
}

/// The port of a peer address. WireGuard uses the UDP port with the same number.
pub fn port_of(peer_addr: &str) -> Option<u16> {
    peer_addr.rsplit_once(':')?.1.parse().ok()
}

/// Refuses the addresses between which DRBD cannot connect.
pub fn check_ends(local: IpAddr, remote: IpAddr) -> Ends {
    if local == remote {
        return Err(format!("both nodes have the address {local}. The copies need two different hosts"));
    }
    if local.is_ipv4() != remote.is_ipv4() {
        return Err(format!(
            "{local} and {remote} are not of the same IP version. Declare a link that both nodes share with \
             `holm cluster policy set --trusted-link CIDR`"
        ));
    }
    Ok((local, remote))
}

/// The ends without a tunnel, from the addresses of two names. `source_towards` is the host's own choice of an address.
pub fn plain_ends(own: &[IpAddr], remote: IpAddr, source_towards: impl Fn(IpAddr) -> Option<IpAddr>) -> Ends {
    // Debian resolves a host's own name to 127.0.1.1.
    let fits =
        |local: &IpAddr| local.is_ipv4() == remote.is_ipv4() && local.is_loopback() == remote.is_loopback();
    let local = own.iter().copied().find(fits).or_else(|| source_towards(remote));
    check_ends(local.ok_or_else(|| format!("this host has no route to {remote}"))?, remote)
}

#[cfg(test)]
mod tests {
    use holm_model::mirror::MeshKey;
    use holm_model::network::{Network, NetworkKind, NetworkSettings};
    use holm_model::node::Node;
    use holm_model::{NetworkId, Revision, Timestamp};
    use serde_json::json;

    use super::*;

    fn member(facts: ReplicationFacts) -> Member {
        Member { id: NodeId(2), name: "n2".into(), peer_addr: "n2.example:7000".into(), facts }
    }

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    /// Nodes 1 to 3, of which the last is a witness, with one network.
    fn cluster(is_encrypted: bool) -> State {
        let mut state = State::default();
        for n in 1..=3 {
            let node = json!({
                "id": n, "name": format!("n{n}"), "peer_addr": format!("192.0.2.{n}:7461"), "api_addr": "",
                "enabled": true, "disabled_reason": null, "up": true, "up_changed_at": 0, "report": null,
                "report_sequence": 0, "past_boots": [], "allocated": {}, "created_at": 0, "revision": 0,
            });
            state.nodes.insert(NodeId(n), Node { witness: n == 3, ..serde_json::from_value(node).unwrap() });
        }
        let network = Network {
            id: NetworkId(uuid::Uuid::nil()),
            project: "default".into(),
            name: "default".into(),
            kind: NetworkKind::Nat { subnet: "10.86.0.0/16".parse().unwrap() },
            number: 1,
            last_given: None,
            outdated_leases: Default::default(),
            settings: NetworkSettings { is_encrypted, ..Default::default() },
            created_at: Timestamp(0),
            revision: Revision(1),
        };
        state.networks.insert(network.id, network);
        state
    }

    #[test]
    fn encrypted_network_joins_all_nodes_that_run_vms() {
        let mut state = cluster(true);
        state.policy.replication.trusted_link = "10.9.0.0/24".parse().ok();
        let peers = Peers::of(&state, NodeId(1), true).unwrap();
        assert!(peers.needs_mesh());
        assert_eq!(peers.tunnelled.unwrap().iter().map(|other| other.id).collect::<Vec<_>>(), [NodeId(2)]);
        assert_eq!(Peers::of(&state, NodeId(3), true), None);
        assert_eq!(Peers::of(&state, NodeId(1), false), None);
        assert_eq!(Peers::of(&cluster(false), NodeId(1), true), None);
    }

    #[test]
    fn firewall_must_admit_wireguard_for_an_encrypted_network() {
        let inbound = |state: &State| {
            let mut address = |text: &str| text.parse::<SocketAddr>().ok().map(|address| address.ip());
            let inbound = super::super::inbound(state, NodeId(1), &mut address);
            inbound.iter().map(|it| (it.from, it.protocol.name(), it.port)).collect::<Vec<_>>()
        };
        assert_eq!(inbound(&cluster(true)), [(ip("192.0.2.2"), "udp", 7461)]);
        assert_eq!(inbound(&cluster(false)), []);
    }

    #[test]
    fn node_uses_its_old_key_until_the_new_one_is_recorded() {
        let [old, new] = [b"old", b"new"].map(|identity| PrivateKey::derive(identity));
        for recorded in [&old, &new] {
            let own =
                member(ReplicationFacts { mesh_key: Some(MeshKey(recorded.public())), ..Default::default() });
            let chosen = own.choose_key([new.clone(), old.clone()].into_iter());
            assert_eq!(chosen.unwrap().public(), recorded.public());
        }
    }

    #[test]
    fn peer_is_reached_at_the_udp_port_of_its_peer_address() {
        let other = member(ReplicationFacts { mesh_key: Some(MeshKey([7; 32])), ..Default::default() });
        let endpoint = "192.0.2.2:7000".parse().ok();
        let expected = mesh::Peer { key: [7; 32], address: Ipv4Addr::new(240, 0, 0, 2), endpoint };
        assert_eq!(other.as_peer(Some(ip("192.0.2.2"))), Ok(expected));
    }

    #[test]
    fn peer_without_a_key_is_refused_with_its_reason() {
        let other = member(ReplicationFacts { no_mesh: Some("no module".into()), ..Default::default() });
        assert_eq!(other.as_peer(None), Err("node n2 cannot use WireGuard: no module".to_owned()));
    }

    #[test]
    fn address_on_an_earlier_trusted_link_is_not_used() {
        let other = member(ReplicationFacts { trusted_address: Some(ip("10.9.0.2")), ..Default::default() });
        assert_eq!(other.address_on("10.9.0.0/24".parse().unwrap()), Ok(ip("10.9.0.2")));
        assert!(other.address_on("10.8.0.0/24".parse().unwrap()).is_err());
    }

    #[test]
    fn own_name_that_resolves_to_loopback_is_replaced() {
        let (remote, routed) = (ip("192.0.2.2"), ip("192.0.2.9"));
        let local = |own: &str| plain_ends(&[ip(own)], remote, |_| Some(routed)).map(|(local, _)| local);
        assert_eq!(local("192.0.2.1"), Ok(ip("192.0.2.1")));
        assert_eq!(local("127.0.1.1"), Ok(routed));
        assert!(local("192.0.2.2").is_err());
    }
}
