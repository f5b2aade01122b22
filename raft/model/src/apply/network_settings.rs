//! The settings of a network that can change: IPv6, resolvers, the search domain, encryption, and its LAN.

mod lan;

use std::net::IpAddr;

use ipnet::Ipv6Net;

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::apply::empty_network::check_labels;
use crate::command::UpdateNetwork;
use crate::records::network::{Network, NetworkKind, NetworkSettings};
use crate::records::vm::Vm;
use crate::rules::firewall;
use crate::values::id::NetworkId;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

/// Leaves space for a host name of 63 characters within the 253 that DNS allows.
const DOMAIN_MAX: usize = 189;

impl Cx<'_> {
    pub(super) fn update_network(&mut self, c: &UpdateNetwork) -> Result<Outcome, Reason> {
        let network = self.state.networks.get(&c.id).ok_or_else(|| not_found(Kind::Network, c.id))?;
        check_expected(c.expected, network.revision)?;
        let kind = c.lan.clone().map_or_else(|| network.kind.clone(), NetworkKind::Bridge);
        let addresses = c.lan.as_ref().map(|lan| self.addresses_on(network, lan)).transpose()?;
        self.check_network_settings(c.id, &kind, &c.settings)?;
        let mut network =
            Network { kind, settings: c.settings.clone(), revision: self.revision, ..network.clone() };
        if let Some(addresses) = &addresses {
            self.mark_outdated_leases(&mut network, addresses);
        }
        self.event(Kind::Network, c.id, &network.name, "updated", "");
        self.state.networks.insert(c.id, network);
        self.renumber(c.id, addresses.unwrap_or_default())?;
        self.update_network_needs(c.id);
        Ok(Outcome::Network(c.id))
    }

    /// Updates the scheduling needs of the VMs on a network.
    pub(super) fn update_network_needs(&mut self, network: NetworkId) {
        let users: Vec<Vm> = self.state.users_of_network(network).cloned().collect();
        for mut vm in users {
            let needs = self.state.network_needs(self.state.ports_of(vm.id));
            if vm.spec.scheduling.network_needs != needs {
                vm.spec.scheduling.network_needs = needs;
                self.put_vm(vm);
            }
        }
    }

    pub(super) fn check_network_settings(
        &self,
        id: NetworkId,
        kind: &NetworkKind,
        settings: &NetworkSettings,
    ) -> Result<(), Reason> {
        check_labels(&settings.labels)?;
        self.check_isolation(kind, settings)?;
        if let NetworkKind::Bridge(bridge) = kind {
            if settings.subnet6.is_some() {
                return Err(invalid("ipv6", codes::ipv6_of_lan()));
            }
            if settings.is_encrypted {
                return Err(invalid("encrypted", codes::encryption_of_lan()));
            }
            let dns = [("resolvers", !settings.resolvers.is_empty()), ("domain", settings.domain.is_some())];
            if let Some((field, _)) =
                dns.into_iter().find(|(_, is_set)| *is_set && bridge.addresses.is_none())
            {
                return Err(invalid(field, codes::dns_of_site_dhcp()));
            }
        }
        settings.subnet6.map(|subnet| self.check_subnet6(id, subnet)).transpose()?;
        let before = self.state.networks.get(&id).map(|network| &network.settings);
        // A later network can cover a resolver, which must not block other changes.
        if before.is_none_or(|before| before.resolvers != settings.resolvers) {
            self.check_resolvers(kind, settings)?;
        }
        if let Some(domain) = settings.domain.as_ref().filter(|domain| !is_domain(domain)) {
            return Err(invalid("domain", codes::invalid_domain(domain, &DOMAIN_MAX)));
        }
        let was_encrypted = before.is_some_and(|before| before.is_encrypted);
        if settings.is_encrypted && !was_encrypted {
            firewall::check_mesh(self.state, before.is_none())
                .map_err(|cause| wrong_state(codes::cannot_encrypt(&cause)))?;
        }
        Ok(())
    }

    fn check_subnet6(&self, id: NetworkId, subnet: Ipv6Net) -> Result<(), Reason> {
        let text = subnet.to_string();
        let is_global = subnet.addr().segments()[0] & 0xe000 == 0x2000;
        if subnet.prefix_len() != 64 || !(is_global || subnet.addr().is_unique_local()) {
            return Err(invalid("subnet6", codes::invalid_subnet6(&text)));
        }
        if subnet != subnet.trunc() {
            return Err(invalid("subnet6", codes::subnet_has_host_bits(&text, &subnet.trunc().to_string())));
        }
        let mut others = self.state.networks.values().filter(|other| other.id != id);
        match others.find(|other| other.settings.subnet6 == Some(subnet)) {
            Some(other) => {
                let is_known = other.is_usable_by(&self.actor.project);
                let name = if is_known { other.name.clone() } else { other.id.to_string() };
                Err(invalid("subnet6", codes::subnet6_overlaps(&text, &name)))
            }
            None => Ok(()),
        }
    }

    fn check_resolvers(&self, kind: &NetworkKind, settings: &NetworkSettings) -> Result<(), Reason> {
        let resolvers = &settings.resolvers;
        if resolvers.len() > limits::RESOLVERS_MAX {
            return Err(invalid(
                "resolvers",
                codes::too_many_entries(&resolvers.len(), &limits::RESOLVERS_MAX),
            ));
        }
        for (at, resolver) in resolvers.iter().enumerate() {
            let is_special = match resolver.to_canonical() {
                IpAddr::V4(ip) => ip.is_broadcast() || ip.is_link_local() || self.is_in_nat_subnet(kind, ip),
                IpAddr::V6(ip) => {
                    let all = self.state.networks.values().map(|network| &network.settings).chain([settings]);
                    ip.is_unicast_link_local()
                        || all.filter_map(|it| it.subnet6).any(|subnet| subnet.contains(&ip))
                }
            };
            let ip = resolver.to_canonical();
            if is_special || ip.is_loopback() || ip.is_unspecified() || ip.is_multicast() {
                return Err(invalid("resolvers", codes::invalid_resolver(resolver)));
            }
            if resolver.is_ipv6() && matches!(kind, NetworkKind::Bridge(_)) {
                return Err(invalid("resolvers", codes::ipv6_resolver_of_lan(resolver)));
            }
            if resolvers[..at].contains(resolver) {
                return Err(invalid("resolvers", codes::listed_twice(resolver)));
            }
        }
        Ok(())
    }

    /// Nodes forward the queries, and a node reaches only those guests of `nat` networks that it runs itself.
    fn is_in_nat_subnet(&self, own: &NetworkKind, ip: std::net::Ipv4Addr) -> bool {
        let mut kinds = self.state.networks.values().map(|network| &network.kind).chain([own]);
        kinds.any(|kind| matches!(kind, NetworkKind::Nat { subnet } if subnet.contains(&ip)))
    }
}

fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    text.len() <= DOMAIN_MAX && text.split('.').all(is_label)
}
