//! Computes the settings of a network from a request: IPv6, resolvers, the search domain, encryption and isolation. Pure.

use std::net::{IpAddr, Ipv6Addr};

use holm_api::PatchNetwork;
use holm_model::network::{Network, NetworkKind, NetworkLabels, NetworkSettings};
use holm_model::version::Feature;
use holm_model::{NetworkId, State as Model, limits};
use ipnet::Ipv6Net;
use sha2::{Digest, Sha256};

use crate::{Failure, Result};

/// The settings `present` of network `id`, with the changes of the request.
pub fn changed(
    state: &Model,
    id: NetworkId,
    present: &NetworkSettings,
    body: &PatchNetwork,
) -> Result<NetworkSettings> {
    let subnet6 = match (body.ipv6, &body.subnet6) {
        (Some(false), Some(_)) => {
            return Err(Failure::invalid("subnet6", "cannot be set while IPv6 is turned off"));
        }
        (_, Some(text)) => Some(read_subnet6(text)?),
        (Some(true), None) => present.subnet6.or_else(|| free_subnet6(state, id)),
        (Some(false), None) => None,
        (None, None) => present.subnet6,
    };
    let resolvers = match &body.resolvers {
        Some(texts) => {
            limits::count("resolvers", texts.len())?;
            texts.iter().map(|text| read_resolver(text)).collect::<Result<_>>()?
        }
        None => present.resolvers.clone(),
    };
    let domain = match body.domain.as_deref().map(str::trim) {
        Some("") => None,
        Some(text) => Some(text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase()),
        None => present.domain.clone(),
    };
    Ok(NetworkSettings {
        subnet6,
        resolvers,
        domain,
        is_encrypted: body.encrypted.unwrap_or(present.is_encrypted),
        // A choice must not raise the cluster's version.
        is_encryption_chosen: present.is_encryption_chosen
            || body.encrypted.is_some() && state.supports(Feature::SafeNetworks),
        is_isolated: body.isolated.unwrap_or(present.is_isolated),
        allowed: super::allowances::changed(state, &present.allowed, body)?,
        labels: NetworkLabels {
            subnet6: subnet6.and(present.labels.subnet6.clone()),
            ..present.labels.clone()
        },
    })
}

/// Warnings about the changes that running guests do not follow at once.
pub fn effects_on_guests(network: &Network, after: &NetworkSettings) -> Vec<String> {
    let (name, before) = (&network.name, &network.settings);
    let mut warnings = Vec::new();
    if after.is_encrypted && !before.is_encrypted {
        warnings.push(format!(
            "the MTU of the network is now smaller. Until a running guest has taken it over, its large packets to other \
             nodes can be lost. Restart the VMs on network `{name}` with `holm vm reboot`"
        ));
    }
    let announces_resolvers = matches!(network.kind, NetworkKind::Bridge(_));
    if after.domain != before.domain || announces_resolvers && after.resolvers != before.resolvers {
        warnings.push(
            "running guests get the new DNS settings when they renew their DHCP lease or restart".to_owned(),
        );
    }
    warnings
}

/// An unused /64 from the cluster's unique local /48 (RFC 4193), which follows from the cluster's id.
fn free_subnet6(state: &Model, id: NetworkId) -> Option<Ipv6Net> {
    let site = Sha256::digest(state.cluster.as_ref().map(|cluster| cluster.id).unwrap_or_default().0);
    let site = u64::from_be_bytes([0xfd, site[0], site[1], site[2], site[3], site[4], 0, 0]);
    // Concurrent requests begin at different places, so that they choose different subnets.
    let [.., high, low] = id.0.into_bytes();
    let numbers = (0..=u16::MAX).map(|step| u16::from_be_bytes([high, low]).wrapping_add(step));
    let prefixes = numbers.map(|number| Ipv6Addr::from_bits(u128::from(site | u64::from(number)) << 64));
    let mut subnets = prefixes.filter_map(|prefix| Ipv6Net::new(prefix, 64).ok());
    subnets.find(|subnet| state.networks.values().all(|other| other.settings.subnet6 != Some(*subnet)))
}

fn read_subnet6(text: &str) -> Result<Ipv6Net> {
    let message = || format!("{text:?} is not an IPv6 subnet. Write it as fd12:3456:789a:1::/64");
    text.trim().parse().map_err(|_| Failure::invalid("subnet6", message()))
}

fn read_resolver(text: &str) -> Result<IpAddr> {
    let message = || format!("{text:?} is not an IP address. Write it as 192.168.1.53, without a port");
    let address = text.trim().parse::<IpAddr>().map_err(|_| Failure::invalid("resolvers", message()))?;
    Ok(address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(present: &NetworkSettings, body: PatchNetwork) -> NetworkSettings {
        changed(&Model::default(), NetworkId::default(), present, &body).unwrap()
    }

    #[test]
    fn omitted_settings_are_kept_and_empty_ones_are_reset() {
        let (domain, resolvers) = (Some(" Shop.Example. ".into()), Some(vec!["192.0.2.53".into()]));
        let set = after(
            &Default::default(),
            PatchNetwork { ipv6: Some(true), domain, resolvers, ..Default::default() },
        );
        assert_eq!(set.domain.as_deref(), Some("shop.example"));
        assert!(set.subnet6.unwrap().addr().is_unique_local());
        assert_eq!(after(&set, PatchNetwork { ipv6: Some(true), ..Default::default() }), set);
        let (domain, resolvers) = (Some(String::new()), Some(Vec::new()));
        let reset = after(&set, PatchNetwork { ipv6: Some(false), domain, resolvers, ..Default::default() });
        assert_eq!(reset, NetworkSettings::default());
    }
}
