//! `holm network create`

use holm_api::{CreateNetwork, Network, NetworkKind};
use hyper::Method;

use crate::args::network::{Create, Kind};
use crate::commands::Context;
use crate::error::Error;
use crate::output;

pub async fn run(cx: &Context, typed: Create) -> Result<(), Error> {
    let kind = match (typed.kind, &typed.device) {
        (Some(Kind::Bridge), _) | (None, Some(_)) => NetworkKind::Bridge,
        (Some(Kind::Nat), _) | (None, None) => NetworkKind::Nat,
    };
    let body = CreateNetwork {
        name: typed.name,
        kind,
        subnet: typed.subnet,
        gateway: typed.gateway,
        range: typed.range,
        device: typed.device,
        vlan: typed.vlan,
        force: typed.force,
    };
    let look = format!("holm network show {}", body.name);
    let network: Network = cx.client.write(Method::POST, "/v1/networks", &body, &look).await?;
    output::warn(&network.warnings);
    let addresses = match &network.subnet {
        Some(subnet) => format!("addresses from {subnet}"),
        None => "addresses from the site's DHCP".to_owned(),
    };
    cx.output.done(&network, &format!("network {} created: {}, {addresses}", network.name, network.kind))
}
