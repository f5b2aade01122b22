//! Finds the members on this node's LAN, in the same way as spares. A response only suggests an address. Raft uses it after the
//! node there has proved its identity.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use holm_model::{ClusterId, NodeId, Revision, State};
use holm_node_base::config::Config;
use holm_node_base::health::host_addresses;
use holm_node_base::spare::{PORT, discovery};
use holm_raft::{Handle, Identity};
use serde::{Deserialize, Serialize};
use tokio::net::UdpSocket;

use super::record::Record;
use super::settings;

/// The service of an adopted spare keeps the port until its node has started.
const BIND_RETRY: Duration = Duration::from_secs(5);

/// The node that searches, and the revision of its state.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Sender {
    node: NodeId,
    revision: Revision,
}

impl Sender {
    /// How many of the pinned VMs that the sender had at its revision it still has in `state`. An older state cannot tell.
    fn kept_vms(self, state: &State) -> Option<usize> {
        let claims = state.vms_on(self.node).filter_map(|vm| vm.claim.as_ref());
        let kept = claims
            .filter(|it| it.node == self.node && it.availability.is_pinned() && it.epoch.0 <= self.revision);
        (state.revision >= self.revision).then(|| kept.count())
    }
}

#[derive(Serialize, Deserialize)]
struct Announcement {
    node: NodeId,
    port: u16,
    kept_vms: Option<usize>,
}

#[derive(Default)]
pub(super) struct SearchResult {
    /// The peer addresses of members, including those of this node and its copies.
    pub addresses: Vec<(NodeId, String)>,
    /// Whether a host claims that this node has lost a pinned VM. It has not proved its identity.
    pub is_evacuated: bool,
}

fn question(cluster: ClusterId) -> Vec<u8> {
    format!("holm member of {cluster}?").into_bytes()
}

/// Responds to the members of this cluster. Never returns.
pub(super) async fn announce(raft: &Handle, config: &Config) {
    let (node, port) = (raft.node_id(), config.peer.listen.port());
    let response = |padded: &[u8]| {
        let sender = Sender::deserialize(&mut serde_json::Deserializer::from_slice(padded));
        let kept_vms = sender.ok().and_then(|sender| sender.kept_vms(&raft.state().state));
        serde_json::to_vec(&Announcement { node, port, kept_vms }).expect("an announcement is plain data")
    };
    for attempt in 0..u64::MAX {
        match UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT)).await {
            Ok(socket) => discovery::respond(&socket, &question(raft.identity().cluster), response).await,
            Err(error) if attempt == 0 => {
                tracing::warn!(%error, port = PORT, "other nodes cannot discover this node yet");
            }
            Err(_) => {}
        }
        tokio::time::sleep(BIND_RETRY).await;
    }
}

/// Searches the network of the peer address. Without that address it searches all, because the cable may be in another port.
pub(super) async fn search(
    identity: &Identity,
    config: &Config,
    record: &Record,
    state: &State,
) -> SearchResult {
    let own = settings::peer(config).ip();
    let is_missing = settings::missing(config, record).contains(&own);
    let here = host_addresses().unwrap_or_default().into_iter().map(|it| it.address);
    let here = here.filter(|it| !it.is_loopback() && (is_missing || *it == own));
    let targets: BTreeSet<_> = here.filter_map(discovery::broadcast_address).collect();
    let sender = Sender { node: identity.node, revision: state.revision };
    let mut probe = question(identity.cluster);
    probe.extend(serde_json::to_vec(&sender).expect("a sender is plain data"));
    let probes =
        targets.into_iter().map(|it| discovery::probe::<Announcement>((it, PORT).into(), &probe, false));
    let mut found = SearchResult::default();
    // A probe fails on an interface that is down.
    for (source, it) in join_all(probes).await.into_iter().flatten().flatten() {
        found.addresses.push((it.node, SocketAddr::new(source.ip(), it.port).to_string()));
        found.is_evacuated |= it.kept_vms.is_some() && it.kept_vms < sender.kept_vms(state);
    }
    found
}

/// The search for rule 24. Raft reports an identity that cannot be read.
pub async fn search_before_start(config: &Config, data_dir: &Path) -> Vec<(NodeId, String)> {
    let Ok(identity) = Identity::load(data_dir) else { return Vec::new() };
    search(&identity, config, &Record::read(data_dir), &State::default()).await.addresses
}
