//! The facts about this host that decide whether it can hold a copy of a VM's disks.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use holm_model::access::AccessMode;
use holm_model::mirror::{MeshKey, ReplicationFacts};
use holm_model::version::Feature;
use holm_model::{Message, State};
use holm_net::mesh::{self, PrivateKey};
use holm_node_base::app::{App, Shared};
use holm_vmm::drbd::Drbd;
use ipnet::IpNet;

/// A disk that hangs must not hold back the report that names the problem.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The facts for the next report. None while a member of the cluster may be unable to store them.
pub async fn facts(app: &Shared, drbd: &Drbd) -> Option<Box<ReplicationFacts>> {
    let published = app.raft.state();
    if !published.state.supports(Feature::TwoCopies) {
        return None;
    }
    let node = published.state.nodes.get(&app.raft.node_id());
    let recorded = node.and_then(|node| node.replication_facts()).cloned();
    let (app, drbd, before) = (app.clone(), drbd.clone(), recorded.clone().unwrap_or_default());
    let probe = holm_vmm::task::spawn_blocking(move || probe(&app, &drbd, &before));
    let found = tokio::time::timeout(PROBE_TIMEOUT, probe).await.ok().and_then(Result::ok);
    found.or(recorded).map(Box::new)
}

/// Whether the state gives the same facts as before. A node has a new key when it leaves the list of a rotation.
pub fn has_same_inputs(before: &State, now: &State) -> bool {
    before.access.mode == now.access.mode
        && before.access.rotation == now.access.rotation
        && before.policy.replication.trusted_link == now.policy.replication.trusted_link
}

fn probe(app: &App, drbd: &Drbd, before: &ReplicationFacts) -> ReplicationFacts {
    let published = app.raft.state();
    let state = &published.state;
    let missing = mesh::check().err().map(|missing| missing.to_string());
    // A tunnel keeps working without the program that made it, so its key stays.
    let has_key = state.access.mode != AccessMode::Open && (missing.is_none() || before.mesh_key.is_some());
    let no_mesh =
        missing.or(app.replication_links.mesh_health().failure).map(|why| Message::from(why).clip());
    let identity = app.raft.trust().keys().pop().filter(|_| has_key);
    let own = state.nodes.get(&app.raft.node_id());
    let peer_address = own.and_then(|node| node.peer_addr.parse::<SocketAddr>().ok()).map(|it| it.ip());
    ReplicationFacts {
        // The report must equal its stored form, or it would be repeated.
        no_drbd: drbd.check().err().map(|missing| Message::from(missing.to_string()).clip()),
        no_mesh,
        mesh_key: identity.map(|key| MeshKey(PrivateKey::derive(key.pkcs8().reveal()).public())),
        trusted_address: state.policy.replication.trusted_link.and_then(|link| {
            match holm_net::interfaces::routable_addresses() {
                Ok(found) => {
                    trusted_address(link, peer_address, before.trusted_address, &Vec::from_iter(found))
                }
                Err(_) => before.trusted_address,
            }
        }),
    }
}

/// Chooses among the host's addresses on `link`. The choice stays when the host gets more, such as a floating address.
fn trusted_address(
    link: IpNet,
    peer_address: Option<IpAddr>,
    recorded: Option<IpAddr>,
    found: &[IpAddr],
) -> Option<IpAddr> {
    let on_link = |address: &IpAddr| link.contains(address);
    let kept = recorded.filter(|address| on_link(address) && found.contains(address));
    kept.or(peer_address.filter(on_link)).or_else(|| found.iter().copied().filter(on_link).min())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trusted_address_stays_while_the_host_has_it() {
        let link: IpNet = "10.9.0.0/24".parse().unwrap();
        let [low, high, gone] = [1, 2, 3].map(|n| IpAddr::from([10, 9, 0, n]));
        let lan = IpAddr::from([10, 0, 0, 1]);
        let choose = |peer, recorded| trusted_address(link, Some(peer), recorded, &[lan, high, low]);
        assert_eq!(choose(lan, None), Some(low));
        assert_eq!(choose(high, None), Some(high));
        assert_eq!(choose(lan, Some(high)), Some(high));
        assert_eq!(choose(lan, Some(gone)), Some(low));
        assert_eq!(trusted_address(link, Some(lan), Some(lan), &[lan]), None);
    }
}
