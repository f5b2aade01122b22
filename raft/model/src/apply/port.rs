//! Ports: the addresses, MACs and published ports that a VM gets. All of them are checked before the state changes.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{NewPort, SetVmPorts};
use crate::records::network::{Network, NetworkKind};
use crate::records::port::{Mac, Port, PortOptions, Publish};
use crate::records::vm::{Vm, VmStatus, WantPower};
use crate::rules::actions::VmAction;
use crate::values::codes;
use crate::values::id::VmId;
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};

/// The first bytes of MACs that Holm gives out: locally administered, as QEMU and libvirt use them.
const MAC_PREFIX: [u8; 3] = [0x52, 0x54, 0x00];

impl Cx<'_> {
    pub(super) fn set_vm_ports(&mut self, c: &SetVmPorts) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        if vm.status == VmStatus::Deleting {
            return Err(wrong_state(codes::vm_being_deleted(&vm.name)));
        }
        let mut ports = self.new_ports(vm.id, &vm.project, &c.ports)?;
        // Nodes follow the record at once, and would cut off a running guest that goes on with its old address.
        let is_off = vm.claim.is_none() || vm.power.want == WantPower::Off && vm.task_state.is_none();
        let changes_interfaces =
            !self.state.ports_of(vm.id).iter().map(Port::interface).eq(ports.iter().map(Port::interface));
        let is_live = c.is_live && changes_interfaces && !is_off;
        if is_live {
            let adds = ports.len() > self.state.ports_of(vm.id).len();
            self.check_action(if adds { VmAction::Attach } else { VmAction::Detach }, &vm)?;
        } else if changes_interfaces {
            self.check_action(VmAction::SetNetworks, &vm)?;
            if !is_off {
                return Err(wrong_state(codes::networks_of_running_vm(&vm.name)));
            }
        }
        let had = |port: &Port| {
            let mut before = self.state.ports_of(vm.id).iter();
            before
                .any(|old| old.network == port.network && port.options.groups.is_subset(&old.options.groups))
        };
        if ports.iter().any(|port| port.is_filtered() && !had(port)) {
            self.check_nodes_filter(&vm)?;
        }
        if is_live || !changes_interfaces {
            self.keep_taps(&vm, &mut ports)?;
        }
        if is_live {
            self.begin_hardware_change(&mut vm);
        }
        vm.spec.scheduling.network_needs = self.state.network_needs(&ports);
        self.release_for_ports(&mut vm, &ports);
        self.give_ports(vm.id, ports);
        self.event(Kind::Vm, vm.id, &vm.name, "networks changed", "");
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    /// Leaves each remaining interface on its tap. The tap of a new one follows from the revision, so that it differs
    /// from that of a detached interface which the guest has not released yet.
    fn keep_taps(&self, vm: &Vm, ports: &mut [Port]) -> Result<(), Reason> {
        let before: Vec<(u8, &Port)> =
            (0..).zip(self.state.ports_of(vm.id)).map(|(at, port)| (port.tap_index(at), port)).collect();
        let spare = limits::VM_PORTS_MAX as u8..=u8::MAX;
        let skipped = (self.revision.0 % spare.len() as u64) as usize;
        let mut free = spare.cycle().skip(skipped).filter(|tap| before.iter().all(|(old, _)| old != tap));
        for (position, port) in (0..).zip(ports) {
            let tap = match before.iter().find(|(_, old)| old.network == port.network) {
                Some((tap, old)) if old.interface() == port.interface() => Some(*tap),
                Some(_) => return Err(wrong_state(codes::interfaces_replaced_live(&vm.name))),
                None => free.next(),
            };
            port.slot = tap.filter(|tap| *tap != position);
        }
        Ok(())
    }

    /// Stores the ports that [`Self::new_ports`] computed for the VM.
    pub(super) fn give_ports(&mut self, vm: VmId, ports: Vec<Port>) {
        for port in &ports {
            if let Some(network) = self.state.networks.get_mut(&port.network)
                && port.ip.is_some()
            {
                network.last_given = port.ip;
            }
        }
        self.state.put_ports(vm, ports);
    }

    /// The wanted ports, with a MAC and an address wherever the user gave none. A port that the VM already has on the
    /// same network keeps its MAC and address unless the user gives others.
    pub(super) fn new_ports(&self, vm: VmId, project: &str, wanted: &[NewPort]) -> Result<Vec<Port>, Reason> {
        if wanted.len() > limits::VM_PORTS_MAX {
            let (are, most) = (wanted.len(), limits::VM_PORTS_MAX);
            return Err(invalid("networks", codes::too_many_entries(&are, &most)));
        }
        let mut ports: Vec<Port> = Vec::new();
        for port in wanted {
            let network = self.state.networks.get(&port.network);
            let network = network.filter(|network| network.is_usable_by(project));
            let network = network.ok_or_else(|| not_found(Kind::Network, port.network))?;
            if ports.iter().any(|other| other.network == network.id) {
                return Err(invalid("networks", codes::listed_twice(&network.name)));
            }
            let before = self.state.ports_of(vm).iter().find(|before| before.network == network.id);
            self.check_publish(vm, network, &port.publish, &ports)?;
            let options = match &port.options {
                Some(options) => {
                    self.check_port_options(vm, project, network, options).map(|()| options.clone())?
                }
                None => PortOptions::implied(self.state.ports_of(vm), network.id),
            };
            ports.push(Port {
                network: network.id,
                mac: match port.mac.or(before.map(|before| before.mac)) {
                    Some(mac) => self.check_mac(vm, network, mac, &ports)?,
                    None => self.free_mac(vm, network, &ports)?,
                },
                ip: match port.ip.or(before.and_then(|before| before.ip)) {
                    Some(ip) => Some(self.check_ip(vm, network, ip)?),
                    None => self.free_ip(network)?,
                },
                publish: port.publish.clone(),
                options,
                slot: None,
            });
        }
        Ok(ports)
    }

    /// The name of the VM `holder`, if it is another VM than `vm`.
    pub(super) fn owner(&self, vm: VmId, holder: Option<&VmId>) -> Option<String> {
        let holder = holder.filter(|holder| **holder != vm)?;
        self.state.vms.get(holder).map(|vm| self.vm_name_for(&self.actor.project, vm))
    }

    fn check_mac(&self, vm: VmId, network: &Network, mac: Mac, others: &[Port]) -> Result<Mac, Reason> {
        if !mac.is_unicast() {
            return Err(invalid("mac", codes::mac_not_unicast(&mac.to_string())));
        }
        if others.iter().any(|port| port.mac == mac) {
            return Err(invalid("mac", codes::mac_twice(&mac.to_string())));
        }
        let is_new = self.state.port_index.by_mac.get(&mac) != Some(&vm);
        if let Some(name) = self.owner(vm, self.reserving(network, mac).find(|id| is_new && **id != vm)) {
            return Err(invalid("mac", codes::mac_is_reserved(&mac.to_string(), &name)));
        }
        match self.owner(vm, self.state.port_index.by_mac.get(&mac)) {
            Some(name) => Err(invalid("mac", codes::mac_in_use(&mac.to_string(), &name))),
            None => Ok(mac),
        }
    }

    /// The VMs that have `mac`, or the IPv6 address that follows from it, as an extra address.
    fn reserving(&self, network: &Network, mac: Mac) -> impl Iterator<Item = &VmId> {
        let (index, id) = (&self.state.port_index, network.id);
        let by_address = network.ipv6_of(mac).into_iter().flat_map(move |ip| index.sharers_of(id, ip.into()));
        index.sharers_of_mac(mac).chain(by_address)
    }

    /// A free MAC, derived from the VM's id, so that clusters on one LAN hardly ever give out the same MAC.
    fn free_mac(&self, vm: VmId, network: &Network, others: &[Port]) -> Result<Mac, Reason> {
        let seed = u32::try_from(vm.0.as_u128() & 0xff_ffff).expect("24 bits fit");
        let candidates = (0..=0xff_ffff_u32).map(|step| {
            let [_, a, b, c] = ((seed + step) & 0xff_ffff).to_be_bytes();
            let [x, y, z] = MAC_PREFIX;
            Mac([x, y, z, a, b, c])
        });
        let is_free = |mac: &Mac| {
            !self.state.port_index.by_mac.contains_key(mac)
                && self.reserving(network, *mac).next().is_none()
                && others.iter().all(|port| port.mac != *mac)
        };
        let mac = candidates.into_iter().find(is_free);
        mac.ok_or_else(|| Reason::Limit { message: codes::no_free_mac() })
    }

    fn check_ip(&self, vm: VmId, network: &Network, ip: Ipv4Addr) -> Result<Ipv4Addr, Reason> {
        let name = &network.name;
        let Some(subnet) = network.subnet() else {
            let message = codes::ip_on_unmanaged_network(&name, &ip);
            return Err(invalid("ip", message));
        };
        if !subnet.contains(&ip) || ip == subnet.network() || ip == subnet.broadcast() {
            return Err(invalid("ip", codes::ip_outside_subnet(&ip, &subnet, &name)));
        }
        if let (NetworkKind::Bridge(_), Some((first, last))) = (&network.kind, network.range())
            && !(first..=last).contains(&ip)
        {
            let message = codes::ip_outside_range(&ip, &name, &first, &last);
            return Err(invalid("ip", message));
        }
        if network.gateway() == Some(ip) {
            return Err(invalid("ip", codes::ip_is_gateway(&ip, &name)));
        }
        if let Some(owner) =
            self.owner(vm, self.state.port_index.sharers_of(network.id, ip.into()).find(|id| **id != vm))
        {
            return Err(invalid("ip", codes::ip_is_extra_address(&ip, &owner)));
        }
        match self.owner(vm, self.state.port_index.by_ip.get(&(network.id, ip))) {
            Some(owner) => Err(invalid("ip", codes::ip_in_use(&ip, &owner))),
            None => Ok(ip),
        }
    }

    /// The next free address after the one given out last; none where the site's own DHCP gives addresses.
    fn free_ip(&self, network: &Network) -> Result<Option<Ipv4Addr>, Reason> {
        let Some((first, last)) = network.range() else { return Ok(None) };
        let (first, last) = (u32::from(first), u32::from(last));
        let from = network.last_given.map_or(first, |ip| u32::from(ip).saturating_add(1));
        let from = if (first..=last).contains(&from) { from } else { first };
        let gateway = network.gateway();
        let is_free = |ip: &Ipv4Addr| {
            let index = &self.state.port_index;
            Some(*ip) != gateway
                && !index.by_ip.contains_key(&(network.id, *ip))
                && index.sharers_of(network.id, (*ip).into()).next().is_none()
        };
        let ip = (from..=last).chain(first..from).map(Ipv4Addr::from).find(is_free);
        ip.map(Some).ok_or_else(|| Reason::Limit { message: codes::no_free_ip(&network.name) })
    }

    fn check_publish(
        &self,
        vm: VmId,
        network: &Network,
        publish: &[Publish],
        others: &[Port],
    ) -> Result<(), Reason> {
        if publish.is_empty() {
            return Ok(());
        }
        if !matches!(network.kind, NetworkKind::Nat { .. }) {
            let message = codes::publish_on_bridge(&network.name);
            return Err(invalid("publish", message));
        }
        limits::count("publish", publish.len())?;
        let mut seen: BTreeSet<_> = others.iter().flat_map(|port| &port.publish).map(Publish::key).collect();
        for one in publish {
            if one.node_port == 0 || one.guest_port == 0 {
                return Err(invalid("publish", codes::invalid_port(&one.to_string())));
            }
            if !seen.insert(one.key()) {
                return Err(invalid("publish", codes::port_twice(&one.node_port)));
            }
            if let Some(owner) = self.owner(vm, self.state.port_index.published.get(&one.key())) {
                let message = codes::port_in_use(&one.node_port, &owner);
                return Err(invalid("publish", message));
            }
        }
        Ok(())
    }
}
