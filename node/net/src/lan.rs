//! Networks on the site's own LAN. Guests are connected to an existing bridge, or to one that is made from an
//! interface: the host's addresses and routes then move to the bridge, which has the interface's MAC.
//!
//! ```text
//! eth0 has the addresses ─► both have them ─► eth0 is in the bridge ─► routes lead through the bridge ─► only it has them
//! ```
//! The host has its addresses at every step, and each run takes the next steps from what it observes. Only between the
//! second and the third step, for a fraction of a millisecond, may it fail to find neighbours that it has not talked
//! with; a daemon that is killed just there mends that when it starts. The same steps lead back when no guest needs the
//! bridge any more. VLANs of the interface stay in place: the interface still receives their frames first.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use netlink_packet_route::AddressFamily;
use netlink_packet_route::address::{AddressAttribute, AddressFlags};
use netlink_packet_route::route::{RouteAttribute, RouteProtocol};

use crate::desired::{DesiredState, Lan, Mac, Network};
use crate::devices::{Bridge, Device, Devices, Kind};
use crate::names::Scope;
use crate::observe::{Address, Interface, ObservedHost, Route};
use crate::plan::{Change, Step};
use crate::problems::Problem;
use crate::uplink;

/// The place of each LAN on this host.
pub type Lans = BTreeMap<Lan, LanBridge>;

/// The bridge for guests of a LAN, and what it needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LanBridge {
    pub bridge: String,
    pub mac: Mac,
    pub mtu: u32,
    /// Interfaces that Holm makes for the LAN, besides taps.
    pub devices: Devices,
    /// An address of this host on the LAN.
    pub address: Option<IpAddr>,
}

/// The LANs of the host, and the steps before guests can be connected.
#[derive(Debug, Default)]
pub struct Plan {
    pub lans: Lans,
    /// Moves of interfaces. The host loses its connection if a move continues after a failed step.
    pub moves: Vec<Vec<Step>>,
    pub problems: Vec<Problem>,
}

/// Finds a bridge for each wanted LAN, and takes interfaces that are no longer needed out of their bridges.
pub fn plan(scope: Scope, wanted: &DesiredState, observed: &ObservedHost) -> Plan {
    let mut plan = Plan::default();
    let lans: BTreeSet<&Lan> = wanted.networks.iter().filter_map(Network::lan).collect();
    let mut joined = BTreeSet::new();
    for lan in lans {
        let here = on_this_host(scope, lan, observed);
        match place(scope, &here, observed) {
            Ok((place, join)) => {
                let interface =
                    observed.named(&here.device).expect("places are made of interfaces that were observed");
                if let Some(manager) = interface.1.manager.filter(|_| join) {
                    plan.problems.push(Problem::Managed {
                        device: here.device.clone(),
                        manager,
                        is_taken: true,
                    });
                }
                if join && joined.insert(place.bridge.clone()) {
                    plan.moves.push(moves(interface, &place.bridge, observed, true));
                }
                if here.vlan.is_some() && !interface.1.is_up {
                    // The VLANs of an interface can only be switched on if it is on.
                    plan.moves.push(vec![Step { device: here.device.clone(), change: Change::SwitchOn }]);
                }
                plan.lans.insert(lan.clone(), place);
            }
            Err(problem) => plan.problems.push(problem),
        }
    }
    for lan in wanted.unused.iter().filter_map(Network::lan) {
        // The first guest would switch this interface on. While it is off, its carrier is unknown and no guest comes.
        let here = on_this_host(scope, lan, observed);
        if place(scope, &here, observed).is_ok_and(|(_, join)| join || here.vlan.is_some())
            && observed.named(&here.device).is_some_and(|(_, interface)| !interface.is_up)
        {
            plan.moves.push(vec![Step { device: here.device, change: Change::SwitchOn }]);
        }
    }
    for (number, interface) in &observed.interfaces {
        let bridge = scope.lan(&interface.name);
        let Some((bridge_number, _)) = observed.named(&bridge) else { continue };
        let is_alone =
            |(other, port): (&u32, &Interface)| port.bridge != Some(bridge_number) || other == number;
        if !joined.contains(&bridge) && observed.interfaces.iter().all(is_alone) {
            plan.moves.push(moves((*number, interface), &bridge, observed, false));
        }
    }
    plan.moves.retain(|moves| !moves.is_empty());
    plan
}

/// Why a guest on this host would not reach the LAN.
pub(crate) fn obstacle(scope: Scope, lan: &Lan, observed: &ObservedHost) -> Option<Problem> {
    let here = on_this_host(scope, lan, observed);
    let way_out = match place(scope, &here, observed) {
        Ok((_, join)) if join || here.vlan.is_some() => here.device,
        Ok((of_host, _)) => of_host.bridge,
        Err(problem) => return Some(problem),
    };
    let fault = uplink::fault(observed.named(&way_out)?.0, observed)?;
    Some(Problem::NoUplink { device: lan.device.clone(), fault })
}

/// An interface has each VLAN once. If the host uses this one itself, guests share its interface.
pub(crate) fn on_this_host(scope: Scope, lan: &Lan, observed: &ObservedHost) -> Lan {
    let vlan = lan.vlan.zip(observed.named(&lan.device).map(|(number, _)| number));
    let is_it = |interface: &&Interface| interface.vlan == vlan && !scope.owns(&interface.name);
    match vlan.and_then(|_| observed.interfaces.values().find(is_it)) {
        Some(own) => Lan { device: own.name.clone(), vlan: None, ..lan.clone() },
        None => lan.clone(),
    }
}

/// The place of a LAN, and whether its interface is put into a bridge of Holm's.
fn place(scope: Scope, lan: &Lan, observed: &ObservedHost) -> Result<(LanBridge, bool), Problem> {
    let device = &lan.device;
    let missing = || Problem::NoDevice { device: device.clone() };
    let (_, interface) = observed.named(device).ok_or_else(missing)?;
    let (mac, mtu) = (interface.mac, interface.mtu);
    let made = |name: &str| {
        let bridge = Bridge { mac, ..Bridge::default() };
        let device = Device { kind: Kind::Bridge(bridge), mtu, is_up: true, bridge: None, is_in_use: false };
        (name.to_owned(), device)
    };
    if let Some(id) = lan.vlan {
        let (bridge, vlan) = (scope.vlan_bridge(device, id), scope.vlan(device, id));
        let (name, of_bridge) = made(&bridge);
        let kind = Kind::Vlan { id, over: device.clone() };
        let of_vlan = Device { kind, bridge: Some(bridge.clone()), ..of_bridge.clone() };
        let devices = [(name, of_bridge), (vlan, of_vlan)].into();
        return Ok((LanBridge { bridge, mac, mtu, devices, address: None }, false));
    }
    let address = |interface: &Interface| interface.addresses.iter().map(|has| has.ip).find(IpAddr::is_ipv4);
    let ours = scope.lan(device);
    let existing = if interface.is_bridge {
        Some(interface)
    } else {
        interface.bridge.and_then(|number| observed.interfaces.get(&number)).filter(|bridge| bridge.is_bridge)
    };
    if let Some(bridge) = existing.filter(|bridge| bridge.name != ours) {
        let place = LanBridge {
            bridge: bridge.name.clone(),
            mac: bridge.mac,
            mtu,
            devices: Devices::new(),
            address: address(bridge),
        };
        return Ok((place, false));
    }
    if interface.addresses.iter().any(|has| has.ip.is_ipv4() && !is_permanent(has)) {
        return Err(Problem::AddressByDhcp { device: device.clone() });
    }
    // Guests may depend on a bridge that exists already.
    if let Some(manager) = interface.manager.filter(|_| lan.unmanaged_only && observed.named(&ours).is_none())
    {
        return Err(Problem::Managed { device: device.clone(), manager, is_taken: false });
    }
    let known = observed.named(&ours).and_then(|(_, bridge)| address(bridge));
    let address = known.or(address(interface));
    let place = LanBridge { mac, mtu, devices: Devices::new(), address, bridge: ours };
    Ok((place, true))
}

pub(crate) fn is_permanent(address: &Address) -> bool {
    let flags = address.message.attributes.iter().find_map(|one| match one {
        AddressAttribute::Flags(flags) => Some(*flags),
        _ => None,
    });
    flags.is_some_and(|flags| flags.contains(AddressFlags::Permanent))
}

/// Addresses other than those that the kernel derives from the MAC by itself.
pub(crate) fn own_addresses(interface: &Interface) -> impl Iterator<Item = &Address> {
    let is_link_local = |ip: IpAddr| matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
    interface.addresses.iter().filter(move |address| is_permanent(address) && !is_link_local(address.ip))
}

/// Routes that the kernel does not make by itself; routes to neighbours come before the routes that need them.
fn own_routes(number: u32, observed: &ObservedHost) -> Vec<&Route> {
    let is_own = |route: &&Route| {
        let header = &route.message.header;
        route.interface == number
            && (header.address_family == AddressFamily::Inet
                || matches!(header.protocol, RouteProtocol::Static | RouteProtocol::Boot))
    };
    let mut routes: Vec<_> = observed.routes.iter().filter(is_own).collect();
    let has_gateway = |route: &&Route| {
        route
            .message
            .attributes
            .iter()
            .any(|one| matches!(one, RouteAttribute::Gateway(_) | RouteAttribute::Via(_)))
    };
    routes.sort_by_key(has_gateway);
    routes
}

/// The remaining steps that put an interface into its bridge, with all addresses and routes of the host there, or that
/// take it out again.
fn moves(
    (number, interface): (u32, &Interface),
    bridge: &str,
    observed: &ObservedHost,
    join: bool,
) -> Vec<Step> {
    let step = |device: &str, change| Step { device: device.to_owned(), change };
    let nothing = Interface::default();
    let there = observed.named(bridge);
    let (bridge_number, of_bridge) = there.map_or((0, &nothing), |(number, bridge)| (number, bridge));
    let is_inside = there.is_some() && interface.bridge == Some(bridge_number);
    let mut steps = Vec::new();
    if join && there.is_none() {
        steps.push(step(bridge, Change::MakeBridge { mac: interface.mac }));
        steps.push(step(bridge, Change::SetMtu(interface.mtu)));
    }
    if join && !of_bridge.is_up {
        steps.push(step(bridge, Change::SwitchOn));
    }
    if join && !interface.is_up {
        // Hosts often leave an interface off that only guests use.
        steps.push(step(&interface.name, Change::SwitchOn));
    }
    let (from, to) = if join { (interface, of_bridge) } else { (of_bridge, interface) };
    let (from_number, from_name, to_name) = if join {
        (number, interface.name.as_str(), bridge)
    } else {
        (bridge_number, bridge, interface.name.as_str())
    };
    let given = own_addresses(from).filter(|address| !to.addresses.iter().any(|has| has.ip == address.ip));
    steps.extend(given.map(|address| step(to_name, Change::Give(Box::new(address.message.clone())))));
    if join != is_inside {
        let change = if join { Change::PutInto { bridge: bridge.to_owned() } } else { Change::TakeOut };
        steps.push(step(&interface.name, change));
    }
    let routes = own_routes(from_number, observed).into_iter();
    steps.extend(routes.map(|route| step(to_name, Change::Reroute(Box::new(route.message.clone())))));
    if join {
        let taken = own_addresses(from)
            .map(|address| step(from_name, Change::Take(Box::new(address.message.clone()))));
        steps.extend(taken);
    } else {
        steps.push(step(bridge, Change::Remove));
    }
    steps
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::desired::Kind as NetworkKind;

    /// A host whose `eth0` is number 2, with more interfaces from number 3 on.
    fn host(eth0_is_up: bool, more: Vec<Interface>) -> ObservedHost {
        let eth0 = Interface { name: "eth0".into(), mtu: 1500, is_up: eth0_is_up, ..Interface::default() };
        let interfaces = (2..).zip([eth0].into_iter().chain(more)).collect();
        ObservedHost { interfaces, ..ObservedHost::default() }
    }

    /// The bridge for guests on VLAN 5 of `eth0`, and the steps before it can be used.
    fn vlan_5(observed: &ObservedHost) -> (String, Vec<Change>) {
        let lan =
            Lan { device: "eth0".into(), vlan: Some(5), subnet: None, gateway: None, unmanaged_only: true };
        let kind = NetworkKind::Lan(lan.clone());
        let network = Network::new(2, "office".into(), kind);
        let wanted = DesiredState { networks: vec![network], ..DesiredState::default() };
        let plan = plan(Scope::of(Path::new("/run/holm")), &wanted, observed);
        assert_eq!(plan.problems, []);
        let changes = plan.moves.concat().into_iter().map(|step| step.change).collect();
        (plan.lans[&lan].bridge.clone(), changes)
    }

    #[test]
    fn vlan_has_a_bridge_beside_the_interface_which_is_switched_on_for_it() {
        let scope = Scope::of(Path::new("/run/holm"));
        assert_eq!(vlan_5(&host(true, Vec::new())), (scope.vlan_bridge("eth0", 5), Vec::new()));
        assert_eq!(vlan_5(&host(false, Vec::new())).1, [Change::SwitchOn]);
    }

    #[test]
    fn vlan_that_the_host_uses_itself_is_shared_with_guests() {
        let scope = Scope::of(Path::new("/run/holm"));
        let vlan = |id, under| {
            let name = format!("office{id}-{under}");
            Interface { name, is_up: true, vlan: Some((id, under)), ..Interface::default() }
        };
        let (bridge, moves) = vlan_5(&host(true, vec![vlan(6, 2), vlan(5, 3), vlan(5, 2)]));
        assert_eq!(bridge, scope.lan("office5-2"));
        assert!(moves.contains(&Change::PutInto { bridge }), "{moves:?}");
        let ours = Interface { name: scope.vlan("eth0", 5), ..vlan(5, 2) };
        assert_eq!(vlan_5(&host(true, vec![ours])).0, scope.vlan_bridge("eth0", 5));
    }
}
