//! Compares the addresses of VMs on a LAN with those that the hosts have there.
//!
//! One LAN can have several subnets and routers. A mismatch is therefore only a warning, but an address that a host has taken is a fault.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use crate::records::network::{Addresses, HostLan, LEASE_S, Network};
use crate::records::node::Node;
use crate::records::project::DEFAULT;
use crate::records::vm::Vm;
use crate::rules::fitness::networks_of;
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::Timestamp;
use crate::values::message::Message;

/// Names a host that has an address of `vm`.
pub fn conflict(state: &State, vm: &Vm) -> Option<Message> {
    state.ports_of(vm.id).iter().find_map(|port| {
        let (network, ip) = (state.networks.get(&port.network)?, port.ip?);
        let guests = network.lan_addresses()?;
        let (node, _) = host_addresses(state, network).find(|(node, own)| node.up && *own == ip)?;
        let command = command(state, network, guests, guests.subnet, guests.gateway);
        Some(codes::problem_address_taken(&name(vm), &ip, &node.name, &command))
    })
}

/// Why `vm` may not reach a LAN from `node`.
pub fn mismatch(state: &State, now: Timestamp, vm: &Vm, node: &Node) -> Option<Message> {
    networks_of(state, vm).find_map(|network| {
        difference(state, vm, node, network).or_else(|| {
            let (run, since) = *network.outdated_leases.get(&vm.id)?;
            let holds = vm.is_on() && vm.power.run == run && now.since_ms(since) < u64::from(LEASE_S) * 1_000;
            holds.then(|| codes::problem_lease_outdated(&name(vm), &network.name))
        })
    })
}

fn difference(state: &State, vm: &Vm, node: &Node, network: &Network) -> Option<Message> {
    let (guests, host) = (network.lan_addresses()?, lan_of(node, network)?);
    if !host.differs_from(guests) || guests.gateway.is_some() && host.responding == guests.gateway {
        return None;
    }
    let routed = host.addresses.iter().find(|it| host.gateway.is_some_and(|gateway| it.contains(&gateway)));
    let subnet = routed.or(host.addresses.first())?.trunc();
    let gateway = host.gateway.filter(|it| subnet.contains(it));
    let shown = |subnet: Ipv4Net, gateway: Option<Ipv4Addr>| match gateway {
        Some(gateway) => codes::subnet_with_gateway(&subnet, &gateway),
        None => subnet.to_string().into(),
    };
    Some(codes::problem_lan_mismatch(
        &name(vm),
        &shown(guests.subnet, guests.gateway),
        &node.name,
        &shown(subnet, gateway),
        &command(state, network, guests, subnet, gateway),
    ))
}

/// The arguments of `holm network set` for this subnet, with a range like the present one that contains no host.
fn command(
    state: &State,
    network: &Network,
    guests: &Addresses,
    subnet: Ipv4Net,
    gateway: Option<Ipv4Addr>,
) -> String {
    let moved =
        |ip: Ipv4Addr| u32::from(subnet.network() | (ip & subnet.hostmask() & guests.subnet.hostmask()));
    let (mut first, mut last) = (moved(guests.first), moved(guests.last));
    let taken =
        host_addresses(state, network).map(|(_, ip)| ip).chain([subnet.network(), subnet.broadcast()]);
    for ip in taken.chain(gateway).map(u32::from) {
        match (first..=last).contains(&ip) {
            true if ip - first > last - ip => last = ip - 1,
            true => first = ip.saturating_add(1),
            false => {}
        }
    }
    let range = match (first..=last).size_hint().0 >= state.users_of_network(network.id).count() {
        true => format!("{}-{}", Ipv4Addr::from(first), Ipv4Addr::from(last)),
        false => "FIRST-LAST".to_owned(),
    };
    let mut words = format!("{} --subnet {subnet} --range {range}", network.name);
    words.extend(gateway.or(guests.gateway.map(|it| moved(it).into())).map(|it| format!(" --gateway {it}")));
    words.extend((network.project != DEFAULT).then(|| format!(" --project {}", network.project)));
    words
}

fn host_addresses<'a>(state: &'a State, network: &'a Network) -> impl Iterator<Item = (&'a Node, Ipv4Addr)> {
    state.nodes.values().flat_map(move |node| {
        lan_of(node, network).into_iter().flat_map(|it| &it.addresses).map(move |it| (node, it.addr()))
    })
}

fn lan_of<'a>(node: &'a Node, network: &Network) -> Option<&'a HostLan> {
    node.report.as_ref()?.lans.get(&network.id)
}

fn name(vm: &Vm) -> String {
    qualified_name(&vm.project, &vm.name)
}
