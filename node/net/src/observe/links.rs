//! Reads the kernel's description of an interface.

use std::net::{IpAddr, Ipv6Addr};

use netlink_packet_route::link::{
    InfoBridgePort, InfoData, InfoKind, InfoPortData, InfoTun, InfoVlan, InfoVxlan, LinkAttribute, LinkFlags,
    LinkInfo, LinkMessage,
};

use super::{FarEnd, Interface, attribute};
use crate::desired::Mac;
use crate::devices::{Bridge, Device, Kind, Tunnel, TunnelMode};
use crate::perform::TUNNEL_PORT;

/// An interface, and the device that it is if Holm makes such devices.
pub fn link_of(link: &LinkMessage) -> (Interface, Option<Device>) {
    let (mut interface, mut info, mut under) = (Interface::default(), &[][..], None);
    interface.is_up = link.header.flags.contains(LinkFlags::Up);
    interface.has_carrier = link.header.flags.contains(LinkFlags::LowerUp);
    for one in &link.attributes {
        match one {
            LinkAttribute::IfName(name) => interface.name.clone_from(name),
            LinkAttribute::Controller(number) => interface.bridge = Some(*number),
            LinkAttribute::Address(bytes) => interface.mac = bytes.as_slice().try_into().unwrap_or_default(),
            LinkAttribute::Mtu(mtu) => interface.mtu = *mtu,
            LinkAttribute::Link(number) => under = Some(*number),
            LinkAttribute::LinkInfo(infos) => info = infos,
            _ => {}
        }
    }
    // The number of an interface in another namespace means nothing here.
    under.take_if(|_| link.attributes.iter().any(|one| matches!(one, LinkAttribute::LinkNetNsId(_))));
    let far_end = attribute(info, |one| match one {
        LinkInfo::Kind(InfoKind::Tun) => Some(FarEnd::Process),
        LinkInfo::Kind(InfoKind::Veth) => Some(FarEnd::Veth),
        _ => None,
    });
    interface.far_end = far_end.unwrap_or_default();
    let data = attribute(info, |one| match one {
        LinkInfo::Data(data) => Some(data),
        _ => None,
    });
    let port = attribute(info, |one| match one {
        LinkInfo::PortData(InfoPortData::BridgePort(port)) => Some(port.as_slice()),
        _ => None,
    });
    let port = port.unwrap_or_default();
    let kind = match data {
        Some(InfoData::Bridge(_)) => Some(Kind::Bridge(Bridge { mac: interface.mac, ..Bridge::default() })),
        Some(InfoData::Vxlan(data)) => tunnel(data, interface.mac, port),
        Some(InfoData::Tun(data)) => Some(Kind::Tap {
            owner: owner(data),
            is_hairpin: port.contains(&InfoBridgePort::HairpinMode(true)),
            is_multi_queue: Some(is_multi_queue(data)),
        }),
        Some(InfoData::Vlan(data)) => attribute(data, |one| match one {
            InfoVlan::Id(id) => Some(Kind::Vlan { id: *id, over: String::new() }),
            _ => None,
        }),
        _ => None,
    };
    interface.is_bridge = matches!(kind, Some(Kind::Bridge(_)));
    if let Some(Kind::Vlan { id, .. }) = &kind {
        interface.vlan = Some(*id).zip(under);
    }
    if let (Some(Kind::Tunnel(tunnel)), Some(InfoData::Vxlan(data))) = (&kind, data) {
        interface.vxlan_id = data.contains(&InfoVxlan::Port(TUNNEL_PORT)).then_some(tunnel.number);
    }
    let device = kind.map(|kind| Device {
        is_in_use: matches!(kind, Kind::Tap { .. }) && interface.has_carrier,
        kind,
        mtu: interface.mtu,
        is_up: interface.is_up,
        bridge: None,
    });
    (interface, device)
}

/// Settings of the bridge port of a tunnel in this mode.
pub fn port_settings(mode: TunnelMode) -> [InfoBridgePort; 5] {
    let floods = mode == TunnelMode::Flooding;
    [
        InfoBridgePort::Learning(floods),
        InfoBridgePort::UnicastFlood(floods),
        InfoBridgePort::MulticastFlood(floods),
        InfoBridgePort::BroadcastFlood(floods),
        // The bridge would also suppress the announcement of an address that has moved.
        InfoBridgePort::NeighSuppress(!floods),
    ]
}

fn tunnel(data: &[InfoVxlan], mac: Mac, port: &[InfoBridgePort]) -> Option<Kind> {
    let learns = data.contains(&InfoVxlan::Learning(true));
    let mode = if learns { TunnelMode::Flooding } else { TunnelMode::Quiet };
    let mode = port_settings(mode).iter().all(|setting| port.contains(setting)).then_some(mode);
    let number = attribute(data, |one| if let InfoVxlan::Id(id) = one { Some(*id) } else { None })?;
    let local = attribute(data, |one| match one {
        InfoVxlan::Local(ip) => Some(IpAddr::V4(*ip)),
        InfoVxlan::Local6(ip) => Some(IpAddr::V6(*ip)),
        _ => None,
    });
    let local = local.unwrap_or(IpAddr::V6(Ipv6Addr::UNSPECIFIED));
    let (guests, floods_to) = Default::default();
    Some(Kind::Tunnel(Tunnel { number, local, mac, guests, floods_to, mode }))
}

fn is_multi_queue(data: &[InfoTun]) -> bool {
    data.contains(&InfoTun::MultiQueue(true))
}

fn owner(data: &[InfoTun]) -> u32 {
    attribute(data, |one| if let InfoTun::Owner(user) = one { Some(*user) } else { None }).unwrap_or(u32::MAX)
}
