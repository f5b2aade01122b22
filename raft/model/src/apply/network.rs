//! Networks: their records, and which subnets may stand side by side.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use crate::apply::context::{Cx, check_expected, invalid, not_found};
use crate::command::{CreateNetwork, DeleteNetwork};
use crate::records::network::{
    Addresses, Bridge, DEFAULT_NETWORK, DEFAULT_SUBNET, Network, NetworkKind, NetworkSettings,
};
use crate::records::project::DEFAULT;
use crate::values::id::NetworkId;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

/// Prefix lengths of a subnet: no site owns a larger subnet, and a smaller one holds no VM beside the gateway.
const PREFIXES: std::ops::RangeInclusive<u8> = 8..=29;
/// Longest name of a network device: the kernel's `IFNAMSIZ` without the final NUL.
const DEVICE_MAX: usize = 15;

impl Cx<'_> {
    /// Creates the default network, when a cluster is created or raised to the version that brought networks.
    pub(super) fn create_default_network(&mut self) {
        let network = Network {
            id: NetworkId::default(),
            project: DEFAULT.to_owned(),
            name: DEFAULT_NETWORK.to_owned(),
            kind: NetworkKind::Nat { subnet: DEFAULT_SUBNET },
            number: 1,
            settings: NetworkSettings {
                is_isolated: self.supports(Feature::SafeNetworks),
                ..Default::default()
            },
            last_given: None,
            outdated_leases: Default::default(),
            created_at: self.at,
            revision: self.revision,
        };
        self.event(Kind::Network, network.id, &network.name, "created", "");
        self.state.networks.insert(network.id, network);
    }

    pub(super) fn create_network(&mut self, c: &CreateNetwork) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        self.check_project(&self.actor.project)?;
        match &c.kind {
            NetworkKind::Nat { subnet } => self.check_nat_subnet(*subnet)?,
            NetworkKind::Bridge(bridge) => self.check_bridge(bridge, None)?,
        }
        self.check_network_settings(c.id, &c.kind, &c.settings)?;
        self.check_new_network(c.id, &c.name)?;
        let taken = |number: &u16| self.state.networks.values().any(|network| network.number == *number);
        let Some(number) = (1..=limits::NETWORKS_MAX).find(|number| !taken(number)) else {
            return Err(Reason::Limit { message: codes::too_many_networks(&limits::NETWORKS_MAX) });
        };
        let is_isolated = matches!(c.kind, NetworkKind::Nat { .. }) && self.supports(Feature::SafeNetworks);
        let network = Network {
            id: c.id,
            project: self.actor.project.clone(),
            name: c.name.clone(),
            kind: c.kind.clone(),
            number,
            settings: NetworkSettings { is_isolated, ..c.settings.clone() },
            last_given: None,
            outdated_leases: Default::default(),
            created_at: self.at,
            revision: self.revision,
        };
        self.state.networks.insert(c.id, network);
        self.event(Kind::Network, c.id, &c.name, "created", "");
        Ok(Outcome::Network(c.id))
    }

    pub(super) fn check_new_network(&self, id: NetworkId, name: &str) -> Result<(), Reason> {
        let (state, project) = (&self.state, &self.actor.project);
        if state.find_network(project, name).is_some() || state.find_empty_network(project, name).is_some() {
            return Err(Reason::NameTaken { kind: Kind::Network, name: name.to_owned() });
        }
        if state.networks.contains_key(&id) || state.empty_networks.contains_key(&id) {
            return Err(invalid("id", codes::id_taken()));
        }
        Ok(())
    }

    pub(super) fn delete_network(&mut self, c: &DeleteNetwork) -> Result<Outcome, Reason> {
        if let Some(empty) = self.state.empty_networks.get(&c.id) {
            return self.delete_empty_network(c, empty.clone());
        }
        let network = self.state.networks.get(&c.id).ok_or_else(|| not_found(Kind::Network, c.id))?;
        check_expected(c.expected, network.revision)?;
        let name = network.name.clone();
        let by = self.some_users(self.state.users_of_network(c.id));
        if !by.is_empty() {
            return Err(Reason::InUse { kind: Kind::Network, name, by });
        }
        self.event(Kind::Network, c.id, &name, "deleted", "");
        self.state.networks.remove(&c.id);
        Ok(Outcome::Network(c.id))
    }

    /// Refuses a subnet that overlaps another `nat` network's, since nodes route by address.
    fn check_nat_subnet(&self, subnet: Ipv4Net) -> Result<(), Reason> {
        check_subnet(subnet)?;
        let mut others = self.state.networks.values();
        let overlapping = others.find_map(|other| match other.kind {
            NetworkKind::Nat { subnet: taken }
                if taken.contains(&subnet.network()) || subnet.contains(&taken.network()) =>
            {
                let is_known = other.project == self.actor.project || !self.supports(Feature::ProjectPrivacy);
                Some((taken, if is_known { other.name.clone() } else { other.id.to_string() }))
            }
            _ => None,
        });
        match overlapping {
            Some((taken, name)) => Err(invalid("subnet", codes::subnet_overlaps(&subnet, &taken, &name))),
            None => Ok(()),
        }
    }

    /// Refuses a second network on one LAN: the addresses of a LAN are given out in one place.
    pub(super) fn check_bridge(&self, bridge: &Bridge, replaces: Option<NetworkId>) -> Result<(), Reason> {
        let Bridge { device, vlan, addresses, .. } = bridge;
        let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '@');
        if device.is_empty() || device.len() > DEVICE_MAX || !device.chars().all(allowed) {
            let message = codes::invalid_device(&device, &DEVICE_MAX);
            return Err(invalid("device", message));
        }
        if vlan.is_some_and(|vlan| !(1..=4094).contains(&vlan)) {
            return Err(invalid("vlan", codes::invalid_vlan()));
        }
        if let Some(addresses) = addresses {
            check_addresses(addresses)?;
        }
        let same = |kind: &NetworkKind| matches!(kind, NetworkKind::Bridge(other) if other.device == *device && other.vlan == *vlan);
        match self.state.networks.values().find(|other| Some(other.id) != replaces && same(&other.kind)) {
            Some(other) => Err(invalid("device", codes::device_of_other_network(&device, &other.name))),
            None => Ok(()),
        }
    }
}

fn check_subnet(subnet: Ipv4Net) -> Result<(), Reason> {
    if subnet.addr() != subnet.network() {
        let meant = subnet.trunc();
        return Err(invalid("subnet", codes::subnet_has_host_bits(&subnet, &meant)));
    }
    if !PREFIXES.contains(&subnet.prefix_len()) {
        let message = codes::subnet_prefix(&subnet, &PREFIXES.start(), &PREFIXES.end());
        return Err(invalid("subnet", message));
    }
    if !is_usable(subnet.network()) || !is_usable(subnet.broadcast()) {
        return Err(invalid("subnet", codes::subnet_reserved(&subnet)));
    }
    Ok(())
}

/// Whether a machine may have the address: not if it is of this host, loopback, link-local, multicast or reserved.
fn is_usable(address: Ipv4Addr) -> bool {
    let first = address.octets()[0];
    first != 0 && first < 224 && !address.is_loopback() && !address.is_link_local()
}

fn check_addresses(addresses: &Addresses) -> Result<(), Reason> {
    let Addresses { subnet, gateway, first, last } = addresses;
    check_subnet(*subnet)?;
    let is_host = |ip: &Ipv4Addr| subnet.contains(ip) && *ip != subnet.network() && *ip != subnet.broadcast();
    if let Some(gateway) = gateway.filter(|gateway| !is_host(gateway)) {
        return Err(invalid("gateway", codes::gateway_outside_subnet(&gateway, &subnet)));
    }
    if !is_host(first) || !is_host(last) || first > last {
        return Err(invalid("range", codes::invalid_range(&first, &last, &subnet)));
    }
    Ok(())
}
