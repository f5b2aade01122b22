//! The output for networks, key pairs, and the ports of a VM.

use holm_api::{EmptyNetwork, Keypair, Network, NetworkKind, Port};

use super::{Record, field, optional, project};
use crate::in_cell::verbatim;
use crate::output::table;
use crate::output::text::Now;

impl Record for EmptyNetwork {
    const COLUMNS: &'static [&'static str] = &["NAME", "ID", "AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![self.name.clone(), self.id.to_string(), now.age(&self.created_at)]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            project(&self.project),
            field("Description", verbatim(&self.description)),
            field("Subnet", "none. To add one, run `openstack subnet create`"),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
        ])
    }
}

impl Record for Network {
    const COLUMNS: &'static [&'static str] = &["NAME", "KIND", "SUBNET", "DEVICE", "VMS", "AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.name.clone(),
            self.kind.to_string(),
            subnet(self),
            device(self).unwrap_or_default(),
            self.vm_count.to_string(),
            now.age(&self.created_at),
        ]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            project(&self.project),
            field("Kind", self.kind),
            optional("Device", device(self)),
            field("Subnet", subnet(self)),
            optional("Gateway", self.gateway.as_ref()),
            optional("For VMs", self.range.as_ref()),
            optional("IPv6 subnet", self.subnet6.as_ref()),
            optional("IPv6 gateway", self.gateway6.as_ref()),
            optional("Domain", self.domain.as_ref()),
            field("Resolvers", self.resolvers.join(", ")),
            field("Encrypted", if self.encrypted { "yes, between nodes" } else { "no" }),
            optional("Isolation", isolation(self)),
            field("VMs", self.vm_count),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
            field("Revision", self.revision),
        ])
    }
}

/// For example, `IPv6 subnet fd00::/64, domain shop.internal, encrypted`.
pub fn settings_in_words(network: &Network) -> String {
    let is_nat = network.kind == NetworkKind::Nat;
    let ipv6 = network.subnet6.as_ref().map(|subnet| format!("IPv6 subnet {subnet}"));
    let resolvers = match network.resolvers.as_slice() {
        [] => "the nodes' resolvers".to_owned(),
        own => format!("resolvers {}", own.join(" and ")),
    };
    let parts = [
        ipv6.or(is_nat.then(|| "no IPv6".to_owned())),
        network.domain.as_ref().map(|domain| format!("domain {domain}")),
        Some(resolvers),
        is_nat.then(|| if network.encrypted { "encrypted" } else { "not encrypted" }.to_owned()),
        isolation(network).map(|state| format!("isolation {state}")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// The device and the addresses of a `bridge` network.
pub fn lan_in_words(network: &Network) -> Option<String> {
    let addresses = network.range.clone().unwrap_or_else(|| subnet(network));
    let gateway = network.gateway.as_ref().map(|gateway| format!(", gateway {gateway}")).unwrap_or_default();
    Some(format!("device {}, addresses {addresses}{gateway}", device(network)?))
}

/// For example, `on, except for host:5432`.
fn isolation(network: &Network) -> Option<String> {
    (network.kind == NetworkKind::Nat).then(|| match (network.isolated, network.allow.as_slice()) {
        (false, _) => "off".to_owned(),
        (true, []) => "on".to_owned(),
        (true, allowed) => format!("on, except for {}", allowed.join(" and ")),
    })
}

fn subnet(network: &Network) -> String {
    network.subnet.clone().unwrap_or_else(|| "from the site's DHCP".to_owned())
}

fn device(network: &Network) -> Option<String> {
    let device = network.device.as_ref()?;
    Some(network.vlan.map_or_else(|| device.clone(), |vlan| format!("{device}, VLAN {vlan}")))
}

impl Record for Keypair {
    const COLUMNS: &'static [&'static str] = &["NAME", "FINGERPRINT", "AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![self.name.clone(), self.fingerprint.clone(), now.age(&self.created_at)]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Name", &self.name),
            project(&self.project),
            field("Fingerprint", &self.fingerprint),
            field("Public key", verbatim(&self.public_key)),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
            field("Revision", self.revision),
        ])
    }
}

/// One line for each port.
pub fn ports(ports: &[Port]) -> String {
    ports.iter().map(port_in_words).collect::<Vec<_>>().join("\n")
}

/// For example, `default: 10.86.0.2, MAC 52:54:00:12:34:56, published 8080:80`.
pub fn port_in_words(port: &Port) -> String {
    let list =
        |label: &str, items: &[String]| (!items.is_empty()).then(|| format!("{label} {}", items.join(", ")));
    let parts = [
        Some(port.ip.as_deref().unwrap_or("address from the site's DHCP").to_owned()),
        port.ip6.clone(),
        Some(format!("MAC {}", port.mac)),
        list("published", &port.publish),
        list("security groups", &port.security_groups),
        port.ingress_bits_per_s.map(|limit| format!("ingress limit {}", rate(limit))),
        port.egress_bits_per_s.map(|limit| format!("egress limit {}", rate(limit))),
        list("extra addresses", &port.extra_addresses),
    ];
    format!("{}: {}", port.network, parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
}

fn rate(bits_per_s: u64) -> String {
    let units = [(1_000_000_000, "G"), (1_000_000, "M")];
    let (factor, prefix) =
        units.into_iter().find(|(factor, _)| bits_per_s >= *factor).unwrap_or((1_000, "k"));
    format!("{} {prefix}bit/s", bits_per_s as f64 / factor as f64)
}
