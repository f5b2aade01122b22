//! The host's own addresses on each LAN, and a test of whether a gateway exists there.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use holm_model::network::HostLan;
use ipnet::Ipv4Net;
use netlink_packet_route::route::{RouteAddress, RouteAttribute};
use nix::libc;
use smoltcp::wire::{ArpOperation, ArpPacket, ArpRepr, ETHERNET_HEADER_LEN, EthernetAddress};
use tokio::time::timeout;

use crate::desired::{DesiredState, Lan, Mac};
use crate::lan::on_this_host;
use crate::names::Scope;
use crate::observe::{Address, ObservedHost};
use crate::packet_socket::{FRAME_BYTES, PacketSocket, load};

const ADDRESSES_MAX: usize = 16;
const PROBES: usize = 3;
const PROBE_TIMEOUT: Duration = Duration::from_millis(200);

/// The interface with the host's addresses on one LAN.
#[derive(Clone, Debug)]
pub struct Attachment {
    pub own: HostLan,
    interface: u32,
    mac: Mac,
}

/// By the number of the network. A LAN on which the host has no address is left out.
pub(crate) fn attachments(
    scope: Scope,
    wanted: &DesiredState,
    observed: &ObservedHost,
) -> BTreeMap<u16, Attachment> {
    let all = wanted.networks.iter().chain(&wanted.unused);
    all.filter_map(|it| Some((it.number, attachment(&on_this_host(scope, it.lan()?, observed), observed)?)))
        .collect()
}

fn attachment(lan: &Lan, observed: &ObservedHost) -> Option<Attachment> {
    let (device, port) = observed.named(&lan.device).filter(|_| lan.vlan.is_none())?;
    let number = port.bridge.unwrap_or(device);
    let interface = observed.interfaces.get(&number)?;
    let routable = |it: &Address| match it.ip {
        IpAddr::V4(ip) if !ip.is_link_local() => Ipv4Net::new(ip, it.prefix).ok(),
        _ => None,
    };
    let addresses = Vec::from_iter(interface.addresses.iter().filter_map(routable).take(ADDRESSES_MAX));
    let defaults = observed
        .routes
        .iter()
        .filter(|it| it.interface == number && it.message.header.destination_prefix_length == 0);
    let gateway = defaults.flat_map(|it| &it.message.attributes).find_map(|it| match it {
        RouteAttribute::Gateway(RouteAddress::Inet(gateway)) => Some(*gateway),
        _ => None,
    });
    let own = HostLan { addresses, gateway, responding: None };
    (!own.addresses.is_empty()).then_some(Attachment { own, interface: number, mac: interface.mac })
}

impl Attachment {
    /// Whether a machine on the LAN has this address. An ARP probe (RFC 5227) needs no address in its subnet, and changes no cache.
    ///
    /// # Errors
    /// When no frame can be sent.
    pub async fn finds(&self, address: Ipv4Addr) -> io::Result<bool> {
        let arp = libc::ETH_P_ARP as u16;
        let socket = PacketSocket::open(
            self.interface,
            arp,
            &[load(libc::BPF_RET | libc::BPF_K, FRAME_BYTES as u32)],
        )?;
        let probe = ArpRepr::EthernetIpv4 {
            operation: ArpOperation::Request,
            source_hardware_addr: EthernetAddress(self.mac),
            source_protocol_addr: Ipv4Addr::UNSPECIFIED,
            target_hardware_addr: EthernetAddress([0; 6]),
            target_protocol_addr: address,
        };
        let mut frame =
            [&[0xff; 6][..], &self.mac, &arp.to_be_bytes(), &vec![0; probe.buffer_len()]].concat();
        probe.emit(&mut ArpPacket::new_unchecked(&mut frame[ETHERNET_HEADER_LEN..]));
        for _ in 0..PROBES {
            socket.send(&frame)?;
            if let Ok(heard) = timeout(PROBE_TIMEOUT, until_heard(&socket, address)).await {
                return heard.map(|()| true);
            }
        }
        Ok(false)
    }
}

async fn until_heard(socket: &PacketSocket, address: Ipv4Addr) -> io::Result<()> {
    let mut frame = [0; FRAME_BYTES];
    loop {
        let length = socket.receive(&mut frame).await?;
        let packet = ArpPacket::new_checked(frame.get(ETHERNET_HEADER_LEN..length).unwrap_or_default());
        if packet.is_ok_and(|it| it.source_protocol_addr() == address.octets()) {
            return Ok(());
        }
    }
}
