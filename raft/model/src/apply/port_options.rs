//! The checks of an interface's security groups, bandwidth limits and extra addresses.

use std::net::IpAddr;

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::records::network::{Network, NetworkKind};
use crate::records::port::{ExtraAddress, PortOptions};
use crate::records::vm::Vm;
use crate::rules::firewall;
use crate::values::id::VmId;
use crate::values::reply::{Kind, Reason};
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn check_port_options(
        &self,
        vm: VmId,
        project: &str,
        network: &Network,
        options: &PortOptions,
    ) -> Result<(), Reason> {
        let counts =
            [("security_groups", options.groups.len()), ("extra_addresses", options.extra_addresses.len())];
        if let Some((field, count)) = counts.into_iter().find(|(_, count)| *count > limits::PORT_LIST_MAX) {
            return Err(invalid(field, codes::too_many_entries(&count, &limits::PORT_LIST_MAX)));
        }
        for id in &options.groups {
            if self.state.security_groups.get(id).is_none_or(|group| group.project != project) {
                return Err(not_found(Kind::SecurityGroup, id));
            }
        }
        let rates = [
            ("ingress_bits_per_s", options.ingress_bits_per_s),
            ("egress_bits_per_s", options.egress_bits_per_s),
        ];
        for (field, rate) in rates {
            if rate.is_some_and(|rate| !limits::PORT_BITS_PER_S.contains(&rate)) {
                return Err(invalid(field, codes::invalid_bandwidth()));
            }
        }
        let before = PortOptions::implied(self.state.ports_of(vm), network.id).extra_addresses;
        for (at, extra) in options.extra_addresses.iter().enumerate() {
            if options.extra_addresses[..at].contains(extra) {
                return Err(invalid("extra_addresses", codes::listed_twice(&extra.to_string())));
            }
            // An address that the interface already has must not block a change of its groups.
            if !before.contains(extra) {
                self.check_extra_address(vm, network, extra)?;
            }
        }
        Ok(())
    }

    fn check_extra_address(&self, vm: VmId, network: &Network, extra: &ExtraAddress) -> Result<(), Reason> {
        let refuse = |message| Err(invalid("extra_addresses", message));
        let subnet = extra.subnet;
        if subnet != subnet.trunc() {
            return refuse(codes::subnet_has_host_bits(&subnet.to_string(), &subnet.trunc().to_string()));
        }
        let is_nat = matches!(network.kind, NetworkKind::Nat { .. });
        if is_nat && subnet.addr().is_ipv6() && network.settings.subnet6.is_none() {
            return refuse(codes::network_without_ipv6(&network.name));
        }
        if let Some(IpAddr::V4(ip)) = extra.single() {
            if is_nat && network.gateway() == Some(ip) {
                return refuse(codes::ip_is_gateway(&ip, &network.name));
            }
            if let Some(owner) = self.owner(vm, self.state.port_index.by_ip.get(&(network.id, ip))) {
                return refuse(codes::ip_in_use(&ip, &owner));
            }
        }
        let Some(mac) = extra.mac else { return Ok(()) };
        if !mac.is_unicast() {
            return refuse(codes::mac_not_unicast(&mac.to_string()));
        }
        match self.owner(vm, self.state.port_index.by_mac.get(&mac)) {
            Some(owner) => refuse(codes::mac_in_use(&mac.to_string(), &owner)),
            None => Ok(()),
        }
    }

    /// Checks that the VM's node, and the node that it migrates to, can enforce security groups.
    pub(super) fn check_nodes_filter(&self, vm: &Vm) -> Result<(), Reason> {
        let claims = vm.claim.iter().chain(vm.destination.as_deref());
        let mut nodes = claims.filter_map(|claim| self.state.nodes.get(&claim.node));
        match nodes.find(|node| !firewall::can_filter(node)) {
            Some(node) => Err(wrong_state(codes::node_of_vm_cannot_filter(&node.name, &vm.name))),
            None => Ok(()),
        }
    }
}
