//! The addresses between which DRBD connects two nodes, and the task that prepares them. The task also keeps the WireGuard
//! mesh for encrypted networks, whichever transport DRBD uses.
//!
//! The cluster's transport alone decides which addresses are used. If it is not ready there are none, so a closed cluster never
//! falls back to plain text.

mod host;
mod peers;
mod ports;

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use holm_model::node::HypervisorKind;
use holm_model::replication::{Transport, transport};
use holm_model::{NodeId, State};
use holm_net::{Scope, mesh};
use holm_node_base::app::{App, Shared};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::host::Host;
use self::peers::{Member, Peers};
pub use self::ports::{inbound, services};

/// The host is checked at least this often, which repairs a deleted interface and follows DNS.
const PERIOD: Duration = Duration::from_secs(10);
/// The pause after a check that left work.
const RETRY: Duration = Duration::from_secs(2);
/// Finding the peers reads all VMs, so one pass serves all changes of this period.
const BURST: Duration = Duration::from_millis(100);

/// The local and the remote address for the connection to `peer`.
///
/// # Errors
/// The reason why the transport is not ready. That is no reason to end a connection that [`is_allowed`].
pub fn ends(app: &App, state: &State, peer: NodeId) -> Result<(IpAddr, IpAddr), String> {
    let member = |node| Member::of(state, node).ok_or_else(|| format!("node {node} was removed"));
    let (own, other, transport) = (member(app.raft.node_id())?, member(peer)?, transport(state));
    let literal = |member: &Member| member.peer_addr.parse::<SocketAddr>().ok().map(|address| address.ip());
    match (state.policy.replication.trusted_link, literal(&own).zip(literal(&other))) {
        (Some(link), _) => peers::check_ends(own.address_on(link)?, other.address_on(link)?),
        (None, Some((local, remote))) if transport == Transport::Plain => peers::check_ends(local, remote),
        (None, _) => app
            .replication_links
            .ends(peer, transport)
            .unwrap_or_else(|| Err(format!("the link to node {} is being set up", other.name))),
    }
}

/// Whether a connection between these addresses may continue. It must end otherwise, even if [`ends`] has no others.
pub fn is_allowed(state: &State, local: IpAddr, remote: IpAddr) -> bool {
    let is_allowed = |address: IpAddr| match state.policy.replication.trusted_link {
        Some(link) => link.contains(&address),
        None if transport(state) == Transport::Plain => true,
        None => matches!(address, IpAddr::V4(address) if mesh::SUBNET.contains(&address)),
    };
    is_allowed(local) && is_allowed(remote)
}

/// Keeps the WireGuard interface and resolves the names of peers, until cancelled. The interface stays when the task ends.
///
/// WireGuard listens on the UDP port with the number `peer_port`. `has_networks` is the setting `networks.enabled`.
pub async fn run(app: Shared, scope: Scope, peer_port: u16, has_networks: bool, stop: CancellationToken) {
    let has_networks = has_networks && app.hypervisor.facts().await.kind != HypervisorKind::Simulated;
    let (mut states, mut caught_up) = (app.raft.watch(), app.watch_caught_up());
    let mut host = Host::new(scope, peer_port);
    let (mut checked, mut due) = (None, Instant::now());
    loop {
        states.mark_unchanged();
        // An old replica could lack the peers of an interface that is in use.
        let wanted = match (app.removed(), app.caught_up()) {
            (true, _) => Some(None),
            (false, true) => Some(Peers::of(&app.raft.state().state, app.raft.node_id(), has_networks)),
            (false, false) => None,
        };
        if wanted != checked || Instant::now() >= due {
            let mut pause = PERIOD;
            if let Some(peers) = wanted.clone() {
                let identities = app.raft.trust().keys();
                let check =
                    holm_vmm::task::spawn_blocking(move || (host.check(peers.as_ref(), &identities), host));
                let Ok((outcome, returned)) = check.await else { return };
                host = returned;
                app.replication_links.publish(outcome.prepared, outcome.health);
                pause = if outcome.is_settled { PERIOD } else { RETRY };
            }
            (checked, due) = (wanted, Instant::now() + pause);
        }
        let earliest = Instant::now() + BURST;
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep_until(due) => {}
            Ok(()) = caught_up.changed() => {}
            Ok(()) = states.changed() => tokio::time::sleep_until(earliest).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use holm_model::access::AccessMode;

    use super::*;

    #[test]
    fn only_the_addresses_of_the_transport_are_allowed() {
        let allowed = |mode, link: Option<&str>| {
            let mut state = State::default();
            state.access.mode = mode;
            state.policy.replication.trusted_link = link.map(|link| link.parse().unwrap());
            [192, 240, 10].map(|first| is_allowed(&state, [first, 0, 0, 1].into(), [first, 0, 0, 2].into()))
        };
        assert_eq!(allowed(AccessMode::Open, None), [true, true, true]);
        assert_eq!(allowed(AccessMode::Closed, None), [false, true, false]);
        assert_eq!(allowed(AccessMode::Closed, Some("10.0.0.0/24")), [false, false, true]);
    }
}
