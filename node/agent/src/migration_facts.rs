//! The facts about this host that decide whether a running guest can migrate to it.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use holm_model::migration_facts::MigrationFacts;
use holm_model::network::{Network, NetworkKind};
use holm_model::version::Feature;
use holm_model::{NetworkId, NodeId, State};
use holm_node_base::app::Shared;

use super::peer_addresses;

/// A disk or a check of the networks that hangs must not hold back the report that names the problem.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The facts that do not change while the daemon runs.
pub struct MigrationProbe {
    cpu_features: Vec<u32>,
    can_reflink: bool,
    /// Whether the kernel has accepted sample rules of security groups. Only a host with networks is probed.
    can_filter: AtomicBool,
    has_warned: AtomicBool,
}

impl MigrationProbe {
    pub async fn new(app: &Shared) -> Self {
        let storage = app.hypervisor.storage();
        let probe = holm_vmm::task::spawn_blocking(move || storage.can_compare_extents());
        let can_reflink = matches!(tokio::time::timeout(PROBE_TIMEOUT, probe).await, Ok(Ok(true)));
        Self {
            cpu_features: holm_vmm::host::guest_cpu_features(),
            can_reflink,
            can_filter: false.into(),
            has_warned: false.into(),
        }
    }

    /// Probes the kernel for every report until it passes. A probe that does not finish in time proves no lack.
    async fn can_filter(&self) -> bool {
        if self.can_filter.load(Ordering::Relaxed) {
            return true;
        }
        let probe = holm_vmm::task::spawn_blocking(holm_net::groups::probe);
        let Ok(Ok(result)) = tokio::time::timeout(PROBE_TIMEOUT, probe).await else { return true };
        if let Err(error) = &result
            && !self.has_warned.swap(true, Ordering::Relaxed)
        {
            tracing::warn!(%error, "this host cannot enforce security groups, so VMs with groups do not run here");
        }
        self.can_filter.store(result.is_ok(), Ordering::Relaxed);
        result.is_ok()
    }

    /// The facts for the next report. None while a member of the cluster may be unable to store them.
    pub async fn facts(&self, app: &Shared) -> Option<MigrationFacts> {
        let has_networks = app.networks.is_enabled(PROBE_TIMEOUT).await;
        let lacks_filtering = has_networks == Some(true) && !self.can_filter().await;
        let published = app.raft.state();
        let state = &published.state;
        let ipv6_address = ipv6_address(state, app.raft.node_id()).await;
        let addresses = host_addresses(state, app.raft.node_id(), has_networks.is_some()).await;
        let lacks_mesh = app.replication_links.mesh_health().problem.is_some();
        (state.supports(Feature::Migrations)).then(|| MigrationFacts {
            lacks_filtering,
            ipv6_address,
            addresses,
            cpu_features: self.cpu_features.clone(),
            can_reflink: self.can_reflink,
            missing_networks: match has_networks {
                Some(false) => state.networks.keys().copied().collect(),
                _ => missing_networks(state, app.networks.missing(), lacks_mesh && has_networks.is_some()),
            },
        })
    }
}

/// The addresses from which other nodes keep their guests away. Those of the last report stay if the host cannot list them.
async fn host_addresses(state: &State, me: NodeId, is_real: bool) -> BTreeSet<IpAddr> {
    if is_real && state.supports(Feature::SafeNetworks) {
        let probe = holm_vmm::task::spawn_blocking(holm_net::interfaces::routable_addresses);
        if let Ok(Ok(Ok(found))) = tokio::time::timeout(PROBE_TIMEOUT, probe).await {
            return found.into_iter().take(holm_model::limits::HOST_ADDRESSES_MAX).collect();
        }
    }
    state.nodes.get(&me).and_then(|node| Some(node.migration_facts()?.addresses.clone())).unwrap_or_default()
}

fn has_ipv6(state: &State) -> bool {
    state.networks.values().any(|network| network.settings.subnet6.is_some())
}

/// The address to which other nodes forward IPv6 connections. It is reported only while a network has IPv6.
async fn ipv6_address(state: &State, me: NodeId) -> Option<Ipv6Addr> {
    let peer = state.nodes.get(&me).filter(|_| has_ipv6(state))?.peer_addr.clone();
    let probe = holm_vmm::task::spawn_blocking(move || {
        holm_net::interfaces::ipv6_address(*peer_addresses::resolve(&peer).first()?).ok()?
    });
    tokio::time::timeout(PROBE_TIMEOUT, probe).await.ok()?.ok()?
}

/// Whether the facts are the same in both states. The scheduler compares the facts of two nodes, so all nodes must update them at once.
pub fn has_same_inputs(before: &State, now: &State) -> bool {
    let has_same_networks = before.networks.ptr_eq(&now.networks)
        || before.networks.keys().eq(now.networks.keys()) && has_ipv6(before) == has_ipv6(now);
    before.version() == now.version() && has_same_networks
}

/// `of_host` has the numbers of the networks that the host lacks. Until it has been observed, no LAN is known to work.
fn missing_networks(state: &State, of_host: Option<BTreeSet<u16>>, lacks_mesh: bool) -> BTreeSet<NetworkId> {
    let is_missing = |network: &&Network| {
        let is_lan = matches!(network.kind, NetworkKind::Bridge(_));
        of_host.as_ref().map_or(is_lan, |numbers| numbers.contains(&network.number))
            || lacks_mesh && network.settings.is_encrypted
    };
    state.networks.values().filter(is_missing).map(|network| network.id).collect()
}

#[cfg(test)]
mod tests {
    use holm_model::network::{Bridge, DEFAULT_SUBNET};
    use holm_model::{Revision, Timestamp};
    use uuid::Uuid;

    use super::*;

    #[test]
    fn network_is_missing_unless_the_host_and_the_mesh_provide_it() {
        let lan = |device: &str| {
            NetworkKind::Bridge(Bridge {
                device: device.into(),
                vlan: None,
                addresses: None,
                unmanaged_only: true,
            })
        };
        let mut state = State::default();
        for (number, kind) in
            (1..).zip([NetworkKind::Nat { subnet: DEFAULT_SUBNET }, lan("eth0"), lan("eth1")])
        {
            let (id, name) = (NetworkId(Uuid::from_u128(number.into())), format!("net{number}"));
            let (project, created_at, revision) = ("default".into(), Timestamp(0), Revision(1));
            state.networks.insert(
                id,
                Network {
                    id,
                    project,
                    name,
                    kind,
                    number,
                    last_given: None,
                    outdated_leases: Default::default(),
                    settings: Default::default(),
                    created_at,
                    revision,
                },
            );
        }
        assert!(has_same_inputs(&state, &state.clone()) && !has_same_inputs(&State::default(), &state));
        let missing = |of_host| -> Vec<u128> {
            missing_networks(&state, of_host, false).into_iter().map(|id| id.0.as_u128()).collect()
        };
        assert_eq!(missing(Some([3].into())), [3]);
        assert_eq!(missing(None), [2, 3]);

        let nat = NetworkId(Uuid::from_u128(1));
        state.networks.get_mut(&nat).unwrap().settings.is_encrypted = true;
        assert_eq!(missing_networks(&state, Some(BTreeSet::new()), true), [nat].into());
    }
}
