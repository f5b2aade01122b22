//! `holm network create`

use holm_api::{CreateNetwork, Network, NetworkKind};
use hyper::Method;

use crate::args::network::{Create, Kind, Switch};
use crate::commands::Context;
use crate::error::Error;
use crate::output;
use crate::output::record::network::settings_in_words;

pub async fn run(cx: &Context, typed: Create) -> Result<(), Error> {
    let kind = match (typed.kind, &typed.device) {
        (Some(Kind::Bridge), _) | (None, Some(_)) => NetworkKind::Bridge,
        (Some(Kind::Nat), _) | (None, None) => NetworkKind::Nat,
    };
    if typed.settings.ipv6 == Some(Switch::Off) && typed.settings.subnet6.is_some() {
        return Err(Error::usage("--subnet6 contradicts `--ipv6 off`", "leave one of them out"));
    }
    let body = CreateNetwork {
        name: typed.name,
        kind,
        subnet: typed.subnet,
        gateway: typed.gateway,
        range: typed.range,
        device: typed.device,
        vlan: typed.vlan,
        ipv6: typed.settings.ipv6 == Some(Switch::On),
        subnet6: typed.settings.subnet6,
        resolvers: typed.settings.resolvers,
        domain: typed.settings.domain,
        encrypted: typed.settings.encrypted.map(Switch::is_on),
        allow: Some(typed.settings.allow).filter(|it| !it.is_empty()),
        force: typed.force,
    };
    let look = format!("holm network show {}", body.name);
    let network: Network = cx.client.write(Method::POST, "/v1/networks", &body, &look).await?;
    output::warn(&network.warnings);
    let addresses = match &network.subnet {
        Some(subnet) => format!("addresses from {subnet}"),
        None => "addresses from the site's DHCP".to_owned(),
    };
    let mut sentence = format!("network {} created: {}, {addresses}", network.name, network.kind);
    if network.subnet6.is_some()
        || network.encrypted
        || !body.resolvers.is_empty()
        || body.domain.is_some()
        || body.allow.is_some()
    {
        sentence += &format!(", {}", settings_in_words(&network));
    }
    cx.output.done(&network, &sentence)
}
