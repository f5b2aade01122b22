//! Performs steps. A step that was performed before is no error: the thing may already exist, or be gone.

mod entries;
mod removal;

use std::io;
use std::net::IpAddr;

use netlink_packet_core::{NLM_F_APPEND, NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE};
use netlink_packet_route::AddressFamily;
use netlink_packet_route::RouteNetlinkMessage as Message;
use netlink_packet_route::address::{AddressAttribute, AddressFlags, AddressMessage};
use netlink_packet_route::link::{
    InfoBridgePort, InfoData, InfoKind, InfoPortData, InfoPortKind, InfoVlan, InfoVxlan, LinkAttribute,
    LinkFlags, LinkInfo, LinkMessage,
};
use netlink_packet_route::neighbour::NeighbourFlags;
use netlink_packet_route::route::{RouteAttribute, RouteFlags, RouteMessage};
use nix::libc;

pub(crate) use self::entries::{EVERY_MAC, shared_metric};
use self::entries::{address, flood, guest, neighbour, proxy, route, shared_route};
use crate::devices::TunnelMode;
use crate::netlink::Netlink;
use crate::observe::port_settings;
use crate::plan::{Change, Step};
use crate::{settings, tap};

/// The port that IANA assigned to VXLAN.
pub const TUNNEL_PORT: u16 = 4789;

/// The kernel refused a step.
#[derive(Debug, thiserror::Error)]
#[error("cannot apply the change {change:?} to {device}")]
pub struct StepError {
    pub device: String,
    pub change: Change,
    #[source]
    pub source: io::Error,
}

/// Performs one step.
///
/// # Errors
/// When the kernel refuses it.
pub fn perform(netlink: &mut Netlink, step: &Step) -> Result<(), StepError> {
    change(netlink, &step.device, &step.change).map_err(|source| StepError {
        device: step.device.clone(),
        change: step.change.clone(),
        source,
    })
}

fn change(netlink: &mut Netlink, name: &str, change: &Change) -> io::Result<()> {
    let number = |name: &str| nix::net::if_::if_nametoindex(name).map_err(io::Error::from);
    match change {
        Change::Remove => removal::remove(name),
        Change::MakeBridge { mac } => {
            let more = vec![LinkAttribute::Address(mac.to_vec())];
            make(netlink, name, InfoKind::Bridge, None, more)
        }
        Change::MakeTunnel { number, local } => {
            let local = match local {
                IpAddr::V4(ip) => InfoVxlan::Local(*ip),
                IpAddr::V6(ip) => InfoVxlan::Local6(*ip),
            };
            let data =
                vec![InfoVxlan::Id(*number), InfoVxlan::Port(TUNNEL_PORT), InfoVxlan::Learning(false), local];
            make(netlink, name, InfoKind::Vxlan, Some(InfoData::Vxlan(data)), Vec::new())
        }
        Change::MakeTap { owner, is_multi_queue } => tap::make(name, *owner, *is_multi_queue),
        Change::MakeVlan { id, over } => {
            let data = InfoData::Vlan(vec![InfoVlan::Id(*id)]);
            make(netlink, name, InfoKind::Vlan, Some(data), vec![LinkAttribute::Link(number(over)?)])
        }
        Change::SetMac(mac) => set(netlink, number(name)?, LinkAttribute::Address(mac.to_vec())),
        Change::SetMtu(mtu) => set(netlink, number(name)?, LinkAttribute::Mtu(*mtu)),
        Change::PutInto { bridge } => set(netlink, number(name)?, LinkAttribute::Controller(number(bridge)?)),
        Change::SetTunnelMode(mode) => {
            let learning = InfoData::Vxlan(vec![InfoVxlan::Learning(*mode == TunnelMode::Flooding)]);
            let info = vec![LinkInfo::Kind(InfoKind::Vxlan), LinkInfo::Data(learning)];
            set(netlink, number(name)?, LinkAttribute::LinkInfo(info))?;
            set_bridge_port(netlink, number(name)?, port_settings(*mode).to_vec())
        }
        Change::SetHairpin(on) => {
            set_bridge_port(netlink, number(name)?, vec![InfoBridgePort::HairpinMode(*on)])
        }
        Change::Route => settings::make_router(name),
        Change::RouteIpv6(on) => settings::ipv6::set_router(name, *on),
        Change::SwitchOn => {
            let mut link = link(number(name)?);
            link.header.flags = LinkFlags::Up;
            link.header.change_mask = LinkFlags::Up;
            netlink.change(Message::SetLink(link), 0)
        }
        Change::TakeOut => set(netlink, number(name)?, LinkAttribute::Controller(0)),
        Change::Give(address) => {
            let message = Message::NewAddress(given(address, number(name)?));
            netlink.change(message, NLM_F_CREATE | NLM_F_REPLACE)
        }
        Change::Take(address) => netlink.change(Message::DelAddress((**address).clone()), 0),
        Change::Reroute(route) => {
            let message = Message::NewRoute(rerouted(route, number(name)?));
            netlink.change(message, NLM_F_CREATE | NLM_F_REPLACE)
        }
        Change::AddAddress(ip) => {
            netlink.change(Message::NewAddress(address(number(name)?, *ip)), NLM_F_CREATE | NLM_F_REPLACE)
        }
        Change::RemoveAddress(ip) => netlink.change(Message::DelAddress(address(number(name)?, *ip)), 0),
        Change::AddRoute(ip) => netlink.change(
            Message::NewRoute(route(number(name)?, IpAddr::V4(*ip).into())),
            NLM_F_CREATE | NLM_F_EXCL,
        ),
        Change::RemoveRoute(ip) => {
            netlink.change(Message::DelRoute(route(number(name)?, IpAddr::V4(*ip).into())), 0)
        }
        Change::AddSharedRoute(to) => {
            netlink.change(Message::NewRoute(shared_route(number(name)?, *to)), NLM_F_CREATE | NLM_F_REPLACE)
        }
        Change::RemoveSharedRoute(to) => {
            netlink.change(Message::DelRoute(shared_route(number(name)?, *to)), 0)
        }
        Change::AddNeighbour(ip, mac) => {
            let neighbour = neighbour(number(name)?, *ip, Some(*mac));
            netlink.change(Message::NewNeighbour(neighbour), NLM_F_CREATE | NLM_F_REPLACE)
        }
        Change::RemoveNeighbour(ip) => {
            netlink.change(Message::DelNeighbour(neighbour(number(name)?, *ip, None)), 0)
        }
        Change::AddProxy(ip) => {
            netlink.change(Message::NewNeighbour(proxy(number(name)?, *ip)), NLM_F_CREATE | NLM_F_REPLACE)
        }
        Change::RemoveProxy(ip) => netlink.change(Message::DelNeighbour(proxy(number(name)?, *ip)), 0),
        Change::AddGuest(mac, node) => {
            let guest = guest(number(name)?, *mac, *node);
            netlink.change(Message::NewNeighbour(guest), NLM_F_CREATE | NLM_F_REPLACE)
        }
        Change::RemoveGuest(mac, node) => {
            // The bridge moves its entry to the tap by itself if a migrated guest sends first.
            [NeighbourFlags::Controller, NeighbourFlags::Own].into_iter().try_for_each(|table| {
                let mut entry = guest(number(name)?, *mac, *node);
                entry.header.flags = table;
                match netlink.change(Message::DelNeighbour(entry), 0) {
                    Err(error) if error.raw_os_error() == Some(libc::ENOENT) => Ok(()),
                    removed => removed,
                }
            })
        }
        Change::StartFlooding(node) => {
            netlink.change(Message::NewNeighbour(flood(number(name)?, *node)), NLM_F_CREATE | NLM_F_APPEND)
        }
        Change::StopFlooding(node) => netlink.change(Message::DelNeighbour(flood(number(name)?, *node)), 0),
    }
}

fn link(number: u32) -> LinkMessage {
    let mut link = LinkMessage::default();
    link.header.index = number;
    link
}

fn set(netlink: &mut Netlink, number: u32, attribute: LinkAttribute) -> io::Result<()> {
    let mut link = link(number);
    link.attributes.push(attribute);
    netlink.change(Message::NewLink(link), 0)
}

fn set_bridge_port(netlink: &mut Netlink, number: u32, settings: Vec<InfoBridgePort>) -> io::Result<()> {
    let port = LinkInfo::PortData(InfoPortData::BridgePort(settings));
    set(netlink, number, LinkAttribute::LinkInfo(vec![LinkInfo::PortKind(InfoPortKind::Bridge), port]))
}

pub(crate) fn make(
    netlink: &mut Netlink,
    name: &str,
    kind: InfoKind,
    data: Option<InfoData>,
    more: Vec<LinkAttribute>,
) -> io::Result<()> {
    let mut link = LinkMessage::default();
    let info = [LinkInfo::Kind(kind)].into_iter().chain(data.map(LinkInfo::Data)).collect();
    link.attributes = vec![LinkAttribute::IfName(name.to_owned()), LinkAttribute::LinkInfo(info)];
    link.attributes.extend(more);
    netlink.change(Message::NewLink(link), NLM_F_CREATE | NLM_F_EXCL)
}

/// The address, prepared for another interface. The route to an IPv4 subnet is moved, and the kernel makes that to an
/// IPv6 subnet again. The kernel does not check whether the address is free, since it is this host's.
fn given(address: &AddressMessage, to: u32) -> AddressMessage {
    let mut address = address.clone();
    address.header.index = to;
    let told = |one: &AddressAttribute| {
        matches!(
            one,
            AddressAttribute::CacheInfo(_) | AddressAttribute::Flags(_) | AddressAttribute::Label(_)
        )
    };
    let makes_route = address.header.family == AddressFamily::Inet6
        && !address.attributes.iter().any(|one| matches!(one, AddressAttribute::Flags(flags) if flags.contains(AddressFlags::NoPrefixRoute)));
    address.attributes.retain(|one| !told(one));
    let mut flags = AddressFlags::Permanent | AddressFlags::NoDad;
    flags.set(AddressFlags::NoPrefixRoute, !makes_route);
    address.attributes.push(AddressAttribute::Flags(flags));
    address
}

fn rerouted(route: &RouteMessage, through: u32) -> RouteMessage {
    let mut route = route.clone();
    route.header.flags = RouteFlags::empty();
    route.attributes.retain(|one| !matches!(one, RouteAttribute::CacheInfo(_)));
    for attribute in &mut route.attributes {
        if let RouteAttribute::Oif(interface) = attribute {
            *interface = through;
        }
    }
    route
}
