//! This host's own addresses on the LANs of the VMs, for the node's report.

use std::collections::BTreeMap;

use futures::future::join_all;
use holm_model::NetworkId;
use holm_model::network::{HostLan, Network};
use holm_model::version::Feature;
use holm_net::host_lan::Attachment;
use holm_node_base::app::App;

pub async fn facts(app: &App) -> BTreeMap<NetworkId, HostLan> {
    let state = &app.raft.state().state;
    let Some(lans) = app.networks.lans().filter(|_| state.supports(Feature::LanChecks)) else {
        let recorded = state.nodes.get(&app.raft.node_id()).and_then(|node| node.report.as_ref());
        return recorded.map(|report| report.lans.clone()).unwrap_or_default();
    };
    let attached = state.networks.values().filter_map(|it| Some(examine(it, lans.get(&it.number)?)));
    join_all(Vec::from_iter(attached)).await.into_iter().flatten().collect()
}

async fn examine(network: &Network, attachment: &Attachment) -> Option<(NetworkId, HostLan)> {
    let (guests, mut own) = (network.lan_addresses()?, attachment.own.clone());
    if let Some(gateway) = guests.gateway.filter(|_| own.differs_from(guests)) {
        // Without a response, the warning stays.
        own.responding = attachment.finds(gateway).await.is_ok_and(|found| found).then_some(gateway);
    }
    Some((network.id, own))
}
