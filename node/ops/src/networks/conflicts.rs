//! Checks a new network against the hosts' own networks. Pure. Apply does not know the hosts, so stored networks are
//! never checked again.

use std::net::SocketAddrV4;

use holm_model::network::{Bridge, NetworkKind};
use ipnet::{Ipv4Net, Ipv6Net};

use super::hosts::Host;
use crate::{Failure, Result};

const OVERRIDE: &str = "An administrator can override this check with `--force`";

/// The IPv4 addresses of all nodes with their prefixes, by node name. Only the recorded addresses are known for a node
/// that did not respond. The loopback interface is on no network.
pub fn node_subnets(hosts: &[Host]) -> impl Iterator<Item = (&str, Ipv4Net)> {
    hosts.iter().flat_map(|host| {
        let interfaces = host.interfaces.iter().flatten().filter(|interface| interface.name != "lo");
        let addresses = interfaces.flat_map(|interface| &interface.addresses);
        let recorded = [&host.node.peer_addr, &host.node.api_addr].into_iter();
        let recorded =
            recorded.filter_map(|text| Some(Ipv4Net::from(*text.parse::<SocketAddrV4>().ok()?.ip())));
        let subnets = addresses.filter_map(|text| text.parse().ok()).chain(recorded);
        subnets.map(|subnet| (host.node.name.as_str(), subnet))
    })
}

/// Whether two subnets have an address in common.
pub fn overlap(one: Ipv4Net, other: Ipv4Net) -> bool {
    one.contains(&other.network()) || other.contains(&one.network())
}

/// Refuses a network that would take addresses or an interface away from a host.
pub fn check(kind: &NetworkKind, hosts: &[Host]) -> Result<()> {
    match kind {
        NetworkKind::Nat { subnet } => {
            let mut subnets = node_subnets(hosts).filter(|(_, own)| !own.addr().is_loopback());
            let Some((node, own)) = subnets.find(|(_, own)| overlap(*own, *subnet)) else { return Ok(()) };
            let message =
                format!("{subnet} overlaps {}, a subnet that node `{node}` uses itself", own.trunc());
            Err(Failure::invalid("subnet", message)
                .own_sentence()
                .hint(format!("choose another `--subnet`, or omit it to get a free one. {OVERRIDE}")))
        }
        NetworkKind::Bridge(bridge) => check_range(bridge, hosts).and_then(|()| check_device(bridge, hosts)),
    }
}

/// Refuses an IPv6 subnet that a host uses itself.
pub fn check_subnet6(subnet: Option<Ipv6Net>, hosts: &[Host]) -> Result<()> {
    let Some(subnet) = subnet else { return Ok(()) };
    for host in hosts {
        let addresses = host.interfaces.iter().flatten().flat_map(|interface| &interface.addresses);
        let mut own = addresses.filter_map(|text| text.parse::<Ipv6Net>().ok());
        if let Some(own) = own.find(|own| own.contains(&subnet.network()) || subnet.contains(&own.addr())) {
            let (own, node) = (own.trunc(), &host.node.name);
            let message = format!("{subnet} overlaps {own}, a subnet that node `{node}` uses itself");
            let hint = "choose another `--subnet6`, or use `--ipv6 on` to get a free one. An administrator can set it \
                        anyway with `--force`";
            return Err(Failure::invalid("subnet6", message).own_sentence().hint(hint));
        }
    }
    Ok(())
}

pub fn check_range(bridge: &Bridge, hosts: &[Host]) -> Result<()> {
    let Some(range) = bridge.addresses.as_ref().map(|addresses| addresses.first..=addresses.last) else {
        return Ok(());
    };
    let Some((node, own)) = node_subnets(hosts).find(|(_, own)| range.contains(&own.addr())) else {
        return Ok(());
    };
    Err(Failure::invalid("range", format!("contains {}, an address of node `{node}`", own.addr()))
        .hint(format!("choose a `--range` that no machine uses. {OVERRIDE}")))
}

pub fn check_device(Bridge { device, vlan, .. }: &Bridge, hosts: &[Host]) -> Result<()> {
    // A VLAN gets an interface of its own, and a witness runs no VMs.
    let hosts = hosts.iter().filter(|host| vlan.is_none() && !host.node.witness);
    let managed = hosts.filter_map(|host| {
        let interface = host.interfaces.as_ref().ok()?.iter().find(|interface| interface.name == *device)?;
        Some((&host.node.name, interface.manager.as_ref()?, interface.bridge_config.as_ref()?))
    });
    let managed: Vec<_> = managed.collect();
    let Some((first, _, config)) = managed.first() else { return Ok(()) };
    let places: Vec<_> =
        managed.iter().map(|(node, manager, _)| format!("{manager} on node `{node}`")).collect();
    let message = format!(
        "{device} is managed by {}. If Holm put it into a bridge, the host could lose its DNS servers, and a restart of \
         that service would disconnect the VMs",
        places.join(", ")
    );
    let others = match managed.len() {
        1 => String::new(),
        _ => format!("`holm network bridge-config {device} --node NODE` prints it for the other nodes. "),
    };
    Err(Failure::invalid("device", message).own_sentence().hint(format!(
        "put {device} into a bridge in the host's own configuration, then repeat this command. {OVERRIDE}. \
         {others}The configuration for node `{first}` is:\n\n{config}"
    )))
}

/// A warning for each node whose host uses the network's VLAN itself, through a managed interface. Guests would have to
/// share that interface, so it needs a bridge there.
pub fn managed_vlans(Bridge { device, vlan, .. }: &Bridge, hosts: &[Host]) -> Vec<String> {
    let warning = |host: &Host| {
        let mut interfaces = host.interfaces.iter().flatten();
        let own = interfaces.find(|own| own.vlan == *vlan && own.vlan_device.as_ref() == Some(device))?;
        let (node, name) = (&host.node.name, &own.name);
        let (manager, vlan) = own.manager.as_ref().zip(*vlan).filter(|_| own.bridge_config.is_some())?;
        Some(format!(
            "node `{node}` uses VLAN {vlan} itself, and {manager} manages its interface {name}. Put {name} into a bridge \
             before VMs on this network start there. `holm network bridge-config {name} --node {node}` prints the \
             configuration"
        ))
    };
    hosts.iter().filter(|host| !host.node.witness).filter_map(warning).collect()
}

/// A warning for each node whose host lacks the network's device. It is not a refusal, because the device can be added later.
pub fn missing_device(Bridge { device, .. }: &Bridge, hosts: &[Host]) -> Vec<String> {
    let warning = |host: &Host| {
        let names = host.interfaces.as_ref().ok()?.iter().map(|interface| interface.name.as_str());
        let names: Vec<_> = names.collect();
        (!names.contains(&device.as_str())).then(|| {
            format!(
                "node `{}` has no interface {device}, so VMs on this network have no connection there until you add it. Its \
                 interfaces are {}",
                host.node.name,
                names.join(", ")
            )
        })
    };
    hosts.iter().filter(|host| !host.node.witness).filter_map(warning).collect()
}

/// A warning for each node whose interfaces could not be checked.
pub fn unchecked(hosts: &[Host]) -> Vec<String> {
    let warning = |host: &Host| {
        let (node, why) = (&host.node.name, host.interfaces.as_ref().err()?);
        Some(format!(
            "the network was not checked against the interfaces of node `{node}`: {why}. Run `holm check` after a VM \
             on this network has started there"
        ))
    };
    hosts.iter().filter_map(warning).collect()
}
