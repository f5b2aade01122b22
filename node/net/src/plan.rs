//! Plans the way from the existing to the wanted devices in single steps. Each step is one system call or one message
//! to the kernel, so a daemon that is killed leaves a state from which the next comparison continues.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;
use netlink_packet_route::address::AddressMessage;
use netlink_packet_route::route::RouteMessage;

use crate::desired::Mac;
use crate::devices::{Bridge, Device, Devices, Kind, Tunnel, TunnelMode};

/// One change of one interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    pub device: String,
    pub change: Change,
}

/// The change that a step makes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Remove,
    MakeBridge {
        mac: Mac,
    },
    MakeTunnel {
        number: u32,
        local: IpAddr,
    },
    MakeTap {
        owner: u32,
        is_multi_queue: bool,
    },
    MakeVlan {
        id: u16,
        over: String,
    },
    SetMac(Mac),
    SetMtu(u32),
    PutInto {
        bridge: String,
    },
    SetTunnelMode(TunnelMode),
    SetHairpin(bool),
    Route,
    RouteIpv6(bool),
    SwitchOn,
    /// Takes the interface out of its bridge.
    TakeOut,
    /// Gives the interface an address that another one has.
    Give(Box<AddressMessage>),
    Take(Box<AddressMessage>),
    /// Sends a route through this interface instead of another one.
    Reroute(Box<RouteMessage>),
    AddAddress(IpAddr),
    RemoveAddress(IpAddr),
    AddRoute(Ipv4Addr),
    RemoveRoute(Ipv4Addr),
    AddSharedRoute(IpNet),
    RemoveSharedRoute(IpNet),
    AddNeighbour(IpAddr, Mac),
    RemoveNeighbour(IpAddr),
    AddProxy(IpAddr),
    RemoveProxy(IpAddr),
    AddGuest(Mac, IpAddr),
    RemoveGuest(Mac, IpAddr),
    StartFlooding(IpAddr),
    StopFlooding(IpAddr),
}

impl Change {
    /// Whether the step makes the device.
    pub fn is_making(&self) -> bool {
        matches!(
            self,
            Self::MakeBridge { .. } | Self::MakeTunnel { .. } | Self::MakeTap { .. } | Self::MakeVlan { .. }
        )
    }
}

/// The steps from `found` to `wanted`. `found` holds only devices that this daemon made.
pub fn plan(wanted: &Devices, found: &Devices) -> Vec<Step> {
    let mut steps = Vec::new();
    let bridges_in_use: BTreeSet<&String> = found
        .values()
        .filter(|device| device.is_in_use)
        .filter_map(|device| device.bridge.as_ref())
        .collect();
    for (name, device) in found {
        // A record may be deleted before its guest ends: devices that a guest uses stay until then.
        let is_in_use = device.is_in_use || bridges_in_use.contains(name);
        let fits = wanted.get(name).is_some_and(|wanted| is_same_device(wanted, device));
        if !is_in_use && !fits {
            steps.push(Step { device: name.clone(), change: Change::Remove });
        }
    }
    // Make bridges first: the others are put into them.
    let bridges_first = |is_bridge: bool| {
        wanted.iter().filter(move |(_, device)| matches!(device.kind, Kind::Bridge(_)) == is_bridge)
    };
    for (name, device) in bridges_first(true).chain(bridges_first(false)) {
        let there = found.get(name).filter(|there| is_same_device(device, there) || there.is_in_use);
        let changes = changes(device, there);
        steps.extend(changes.into_iter().map(|change| Step { device: name.clone(), change }));
    }
    steps
}

/// Whether `other` can be changed into the wanted device `one`, without being made again.
fn is_same_device(one: &Device, other: &Device) -> bool {
    match (&one.kind, &other.kind) {
        (Kind::Bridge(_), Kind::Bridge(_)) => true,
        (
            Kind::Tap { owner, is_multi_queue, .. },
            Kind::Tap { owner: other, is_multi_queue: has_queues, .. },
            // Root can use any tap, and gives it to the user of a VM for as long as that has an id.
        ) => {
            (*owner == 0 || owner == other)
                && is_multi_queue.zip(*has_queues).is_none_or(|(one, other)| one == other)
        }
        (Kind::Vlan { .. }, Kind::Vlan { .. }) => one.kind == other.kind,
        (Kind::Tunnel(one), Kind::Tunnel(other)) => (one.number, one.local) == (other.number, other.local),
        _ => false,
    }
}

fn changes(wanted: &Device, there: Option<&Device>) -> Vec<Change> {
    let mut changes = Vec::new();
    if there.is_none() {
        changes.push(match &wanted.kind {
            Kind::Bridge(bridge) => Change::MakeBridge { mac: bridge.mac },
            Kind::Tunnel(tunnel) => Change::MakeTunnel { number: tunnel.number, local: tunnel.local },
            Kind::Tap { owner, is_multi_queue, .. } => {
                Change::MakeTap { owner: *owner, is_multi_queue: *is_multi_queue == Some(true) }
            }
            Kind::Vlan { id, over } => Change::MakeVlan { id: *id, over: over.clone() },
        });
    }
    let mut mtu = there.is_none_or(|there| there.mtu != wanted.mtu).then_some(Change::SetMtu(wanted.mtu));
    // A small MTU makes the kernel remove IPv6 by itself, after which the steps that remove it would fail.
    let is_ipv6_router = |device: &Device| matches!(&device.kind, Kind::Bridge(it) if it.is_ipv6_router);
    let loses_ipv6 = there.is_some_and(is_ipv6_router) && !is_ipv6_router(wanted);
    changes.extend(mtu.take_if(|_| !loses_ipv6));
    if let Some(bridge) = &wanted.bridge
        && there.is_none_or(|there| there.bridge.as_ref() != Some(bridge))
    {
        changes.push(Change::PutInto { bridge: bridge.clone() });
    }
    let is_unconnected_tap = matches!(wanted.kind, Kind::Tap { .. }) && wanted.bridge.is_none();
    if is_unconnected_tap && there.is_some_and(|there| there.bridge.is_some()) {
        changes.push(Change::TakeOut);
    }
    let of_kind = match (&wanted.kind, there.map(|there| &there.kind)) {
        (Kind::Bridge(bridge), Some(Kind::Bridge(there))) => bridge_changes(bridge, there),
        (Kind::Bridge(bridge), _) => bridge_changes(bridge, &Bridge { mac: bridge.mac, ..Bridge::default() }),
        (Kind::Tunnel(tunnel), Some(Kind::Tunnel(there))) => tunnel_changes(tunnel, there),
        (Kind::Tunnel(tunnel), _) => {
            let (guests, floods_to) = Default::default();
            tunnel_changes(tunnel, &Tunnel { mac: [0; 6], guests, floods_to, mode: None, ..*tunnel })
        }
        (Kind::Tap { is_hairpin, .. }, there) => {
            let was_hairpin = matches!(there, Some(Kind::Tap { is_hairpin: true, .. }));
            (*is_hairpin != was_hairpin).then_some(Change::SetHairpin(*is_hairpin)).into_iter().collect()
        }
        (Kind::Vlan { .. }, _) => Vec::new(),
    };
    // Routes need an interface that is on; nothing may pass a tunnel before it stops flooding.
    let (before, after): (Vec<_>, Vec<_>) = of_kind.into_iter().partition(|change| {
        matches!(change, Change::SetMac(_) | Change::SetTunnelMode(_) | Change::RouteIpv6(_))
    });
    changes.extend(before);
    if wanted.is_up && there.is_none_or(|there| !there.is_up) {
        changes.push(Change::SwitchOn);
    }
    changes.extend(after);
    changes.extend(mtu);
    changes
}

fn bridge_changes(wanted: &Bridge, there: &Bridge) -> Vec<Change> {
    let mut changes = Vec::new();
    if wanted.mac != there.mac {
        changes.push(Change::SetMac(wanted.mac));
    }
    changes.extend(there.routes.difference(&wanted.routes).copied().map(Change::RemoveRoute));
    let gone = there.shared_routes.difference(&wanted.shared_routes);
    changes.extend(gone.copied().map(Change::RemoveSharedRoute));
    // The kernel gives every bridge a link-local address.
    let is_link_local = |ip: &IpAddr| matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
    let gone = there.addresses.difference(&wanted.addresses).filter(|ip| !is_link_local(ip));
    changes.extend(gone.copied().map(Change::RemoveAddress));
    changes.extend(wanted.addresses.difference(&there.addresses).copied().map(Change::AddAddress));
    changes.extend(wanted.routes.difference(&there.routes).copied().map(Change::AddRoute));
    let new = wanted.shared_routes.difference(&there.shared_routes);
    changes.extend(new.copied().map(Change::AddSharedRoute));
    let gone = there.neighbours.keys().filter(|ip| !wanted.neighbours.contains_key(ip));
    changes.extend(gone.copied().map(Change::RemoveNeighbour));
    let new = wanted.neighbours.iter().filter(|(ip, mac)| there.neighbours.get(ip) != Some(mac));
    changes.extend(new.map(|(ip, mac)| Change::AddNeighbour(*ip, *mac)));
    changes.extend(there.proxied.difference(&wanted.proxied).copied().map(Change::RemoveProxy));
    changes.extend(wanted.proxied.difference(&there.proxied).copied().map(Change::AddProxy));
    if wanted.is_router && !there.is_router {
        changes.push(Change::Route);
    }
    if wanted.is_ipv6_router != there.is_ipv6_router {
        changes.push(Change::RouteIpv6(wanted.is_ipv6_router));
    }
    changes
}

fn tunnel_changes(wanted: &Tunnel, there: &Tunnel) -> Vec<Change> {
    let mut changes = Vec::new();
    if wanted.mac != there.mac {
        changes.push(Change::SetMac(wanted.mac));
    }
    changes.extend(wanted.mode.filter(|_| wanted.mode != there.mode).map(Change::SetTunnelMode));
    changes.extend(there.floods_to.difference(&wanted.floods_to).copied().map(Change::StopFlooding));
    changes.extend(wanted.floods_to.difference(&there.floods_to).copied().map(Change::StartFlooding));
    let gone = there.guests.iter().filter(|(mac, _)| !wanted.guests.contains_key(*mac));
    changes.extend(gone.map(|(mac, node)| Change::RemoveGuest(*mac, *node)));
    let new = wanted.guests.iter().filter(|(mac, node)| there.guests.get(*mac) != Some(node));
    changes.extend(new.map(|(mac, node)| Change::AddGuest(*mac, *node)));
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tap(is_in_use: bool) -> Device {
        let bridge = Some("bridge".to_owned());
        Device {
            kind: Kind::Tap { owner: 0, is_hairpin: false, is_multi_queue: None },
            mtu: 1450,
            is_up: true,
            bridge,
            is_in_use,
        }
    }

    fn bridge() -> Device {
        Device { kind: Kind::Bridge(Bridge::default()), bridge: None, ..tap(false) }
    }

    fn devices<const N: usize>(devices: [(&str, Device); N]) -> Devices {
        devices.map(|(name, device)| (name.to_owned(), device)).into()
    }

    #[test]
    fn bridges_are_made_before_their_taps_and_a_tap_is_on_last() {
        let steps = plan(&devices([("a tap", tap(false)), ("bridge", bridge())]), &Devices::new());
        let steps: Vec<_> = steps.iter().map(|step| (step.device.as_str(), &step.change)).collect();
        assert_eq!(
            steps,
            [
                ("bridge", &Change::MakeBridge { mac: [0; 6] }),
                ("bridge", &Change::SetMtu(1450)),
                ("bridge", &Change::SwitchOn),
                ("a tap", &Change::MakeTap { owner: 0, is_multi_queue: false }),
                ("a tap", &Change::SetMtu(1450)),
                ("a tap", &Change::PutInto { bridge: "bridge".into() }),
                ("a tap", &Change::SwitchOn),
            ]
        );
    }

    #[test]
    fn a_tap_that_a_guest_has_open_stays_with_its_bridge() {
        let found = |is_in_use| devices([("a tap", tap(is_in_use)), ("bridge", bridge())]);
        assert_eq!(plan(&Devices::new(), &found(true)), []);
        let removed: Vec<_> =
            plan(&Devices::new(), &found(false)).into_iter().map(|step| step.device).collect();
        assert_eq!(removed, ["a tap", "bridge"]);
    }

    #[test]
    fn a_tap_of_another_user_is_recreated() {
        let other =
            Device { kind: Kind::Tap { owner: 7, is_hairpin: false, is_multi_queue: None }, ..tap(false) };
        let steps = plan(&devices([("a tap", other)]), &devices([("a tap", tap(false))]));
        assert_eq!(steps[0].change, Change::Remove);
        assert_eq!(steps[1].change, Change::MakeTap { owner: 7, is_multi_queue: false });
    }
}
