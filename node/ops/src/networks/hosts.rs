//! Reads the network interfaces of the hosts. They are not in the replicated state, because they must be current
//! when they are checked.

use std::time::Duration;

use futures::future::join_all;
use holm_api::{Code, HostInterface, HostInterfaces, header as holm};
use holm_model::node::Node;
use holm_net::managers::Managers;
use holm_node_base::app::App;
use holm_node_base::peer;
use serde::de::DeserializeOwned;

use crate::{Caller, Failure, Result, run_blocking};

/// Time limit for another node's answer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The interfaces of one node, or the reason why they are not known.
pub struct Host {
    pub node: Node,
    pub interfaces: std::result::Result<Vec<HostInterface>, String>,
}

/// Asks every node that is up for its interfaces.
pub async fn survey(app: &App) -> Vec<Host> {
    let published = app.raft.state();
    let host = async |node: &Node| Host { node: node.clone(), interfaces: fetch(app, node).await };
    join_all(published.state.nodes.values().map(host)).await
}

async fn fetch(app: &App, node: &Node) -> std::result::Result<Vec<HostInterface>, String> {
    if node.id == app.raft.node_id() {
        return own().await.map_err(|failure| failure.detail);
    }
    Ok(read::<HostInterfaces>(app, node, "interfaces").await?.items)
}

/// Reads `/v1/nodes/{node}/{part}` from that node.
pub(super) async fn read<T: DeserializeOwned>(
    app: &App,
    node: &Node,
    part: &str,
) -> std::result::Result<T, String> {
    // A node that has just joined counts as down until its first report.
    if !node.up && node.report.is_some() {
        return Err("the node is down".to_owned());
    }
    let path = format!("/v1/nodes/{}/{part}", node.id);
    let headers = [
        (holm::FORWARDED_BY, app.raft.node_id().0.into()),
        (holm::CALLER, Caller::root().encode().parse().expect("the name of root is ASCII")),
    ];
    let answer = peer::read_json::<T>(app.raft.trust(), node.id, &node.api_addr, &path, headers);
    match tokio::time::timeout(RESPONSE_TIMEOUT, answer).await {
        Ok(answer) => answer.map_err(|error| error.to_string()),
        Err(_) => Err("the node did not respond in time".to_owned()),
    }
}

/// The interfaces of this host.
pub async fn own() -> Result<Vec<HostInterface>> {
    let interfaces = run_blocking(|| holm_net::interfaces::list(&Managers::default())).await?;
    let interfaces = interfaces.map_err(|error| {
        Failure::new(Code::Internal, format!("cannot list the host's interfaces: {error}"))
    })?;
    let shown = interfaces.into_iter().map(|interface| HostInterface {
        name: interface.name,
        addresses: interface.addresses.iter().map(ToString::to_string).collect(),
        manager: interface.manager.map(|manager| manager.to_string()),
        bridge_config: interface.bridge_config,
        vlan: interface.vlan.as_ref().map(|(id, _)| *id),
        vlan_device: interface.vlan.map(|(_, device)| device),
    });
    Ok(shown.collect())
}
