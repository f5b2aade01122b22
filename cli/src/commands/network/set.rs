//! `holm network set`

use holm_api::{Network, PatchNetwork};
use hyper::Method;

use crate::args::network::{Set, Switch};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;
use crate::output::record::network::{lan_in_words, settings_in_words};

pub async fn run(cx: &Context, typed: Set) -> Result<(), Error> {
    let settings = typed.settings;
    let body = PatchNetwork {
        ipv6: settings.ipv6.map(Switch::is_on),
        subnet6: settings.subnet6,
        resolvers: (typed.default_resolvers || !settings.resolvers.is_empty()).then_some(settings.resolvers),
        domain: settings.domain.or(typed.default_domain.then(String::new)),
        encrypted: settings.encrypted.map(Switch::is_on),
        isolated: typed.isolated.map(Switch::is_on),
        allow: settings.allow,
        revoke: typed.revoke,
        end_connections: typed.end_connections,
        device: typed.device,
        vlan: typed.vlan,
        subnet: typed.subnet,
        gateway: typed.gateway.or(typed.no_gateway.then(String::new)),
        range: typed.range.or(typed.site_dhcp.then(String::new)),
        force: typed.force,
    };
    let (target, look) =
        (path::of("networks", &typed.network, "")?, format!("holm network show {}", typed.network));
    let network: Network = cx.client.write(Method::PATCH, &target, &body, &look).await?;
    output::warn(&network.warnings);
    let parts: Vec<String> =
        lan_in_words(&network).into_iter().chain([settings_in_words(&network)]).collect();
    cx.output.done(&network, &format!("network {} changed: {}", network.name, parts.join(", ")))
}
