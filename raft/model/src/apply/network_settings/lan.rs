//! Gives the ports of a LAN network addresses that fit its new range.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use crate::apply::context::{Cx, invalid, wrong_state};
use crate::records::network::{Addresses, Bridge, Network, NetworkKind};
use crate::values::codes;
use crate::values::id::{NetworkId, VmId};
use crate::values::reply::{Kind, Reason};
use crate::values::version::Feature;

/// The address of each VM on one network. None if the site's DHCP server assigns it.
type VmAddresses = BTreeMap<VmId, Option<Ipv4Addr>>;

impl Cx<'_> {
    /// Checks that `network` can change to `lan`, and returns the addresses that change. A VM keeps its address if
    /// possible, and otherwise the host part of it. The remaining VMs get the first free addresses.
    pub(super) fn addresses_on(&self, network: &Network, lan: &Bridge) -> Result<VmAddresses, Reason> {
        if !matches!(network.kind, NetworkKind::Bridge(_)) {
            return Err(wrong_state(codes::network_is_not_lan(&network.name)));
        }
        self.check_bridge(lan, Some(network.id))?;
        let on_network =
            self.state.ports.iter().filter_map(|(vm, ports)| {
                Some((*vm, ports.iter().find(|port| port.network == network.id)?.ip))
            });
        let Some(Addresses { subnet, gateway, first, last }) = lan.addresses else {
            return Ok(on_network.filter(|(_, ip)| ip.is_some()).map(|(vm, _)| (vm, None)).collect());
        };
        let mut changed: VmAddresses = on_network.collect();
        let count = changed.len();
        let mut taken = BTreeSet::from_iter(gateway);
        let mut take = |ip: Ipv4Addr| (first..=last).contains(&ip) && taken.insert(ip);
        changed.retain(|_, ip| !ip.is_some_and(&mut take));
        let mut take_unshared = |ip: &Ipv4Addr| {
            self.state.port_index.sharers_of(network.id, (*ip).into()).next().is_none() && take(*ip)
        };
        let host_mask = subnet.hostmask() & network.subnet().unwrap_or(subnet).hostmask();
        for ip in changed.values_mut() {
            *ip = ip.map(|old| subnet.network() | (old & host_mask)).filter(&mut take_unshared);
        }
        let mut free = (first..=last).filter(take_unshared);
        let too_small = || invalid("range", codes::range_too_small(&network.name, &count));
        for ip in changed.values_mut().filter(|ip| ip.is_none()) {
            *ip = Some(free.next().ok_or_else(too_small)?);
        }
        Ok(changed)
    }

    /// Call this before `network` is stored with its `changed` addresses.
    pub(super) fn mark_outdated_leases(&self, network: &mut Network, changed: &VmAddresses) {
        if !self.supports(Feature::LanChecks) {
            return;
        }
        let routing = |it: &Network| (it.subnet(), it.gateway());
        let affects_all = self.state.networks.get(&network.id).map(routing) != Some(routing(network));
        let running = self.state.users_of_network(network.id).filter(|vm| vm.is_on());
        let outdated = running.filter_map(|vm| match affects_all || changed.contains_key(&vm.id) {
            true => Some((vm.id, (vm.power.run, self.at))),
            false => Some((vm.id, *network.outdated_leases.get(&vm.id)?)),
        });
        network.outdated_leases = outdated.collect();
    }

    /// Stores the result of [`Self::addresses_on`]. No new address is the old one of another VM, so the order is free.
    pub(super) fn renumber(&mut self, network: NetworkId, addresses: VmAddresses) -> Result<(), Reason> {
        for (id, ip) in addresses {
            let (vm, mut ports) = (self.vm(id)?, self.state.ports_of(id).to_vec());
            ports.iter_mut().filter(|port| port.network == network).for_each(|port| port.ip = ip);
            self.state.put_ports(id, ports);
            self.event(Kind::Vm, id, &vm.name, "networks changed", "");
            self.put_vm(vm);
        }
        Ok(())
    }
}
