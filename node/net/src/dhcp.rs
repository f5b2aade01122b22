//! Answers DHCP: takes a frame and returns a frame. Everything in an answer follows from the cluster's records, so any
//! daemon gives the same one, even after a restart, and nothing needs to be stored.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use hickory_proto::rr::Name;
use hickory_proto::serialize::binary::BinEncodable;
use holm_model::network::LEASE_S;
use ipnet::Ipv4Net;
use smoltcp::phy::ChecksumCapabilities;
use smoltcp::wire::{
    DhcpMessageType, DhcpOption, DhcpPacket, DhcpRepr, EthernetAddress, EthernetFrame, EthernetProtocol,
    EthernetRepr, IpProtocol, Ipv4Packet, Ipv4Repr, UdpPacket, UdpRepr,
};

use crate::desired::Mac;

/// The leases of guests on one bridge, by MAC.
pub type Leases = BTreeMap<Mac, Lease>;

/// The settings that DHCP gives to one guest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lease {
    pub ip: Ipv4Addr,
    pub subnet: Ipv4Net,
    pub gateway: Option<Ipv4Addr>,
    pub host_name: String,
    pub server: Server,
}

/// The servers that answer guests on one bridge, and the settings that they all give.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Server {
    pub bridge: String,
    pub ip: Ipv4Addr,
    pub mac: Mac,
    pub mtu: u16,
    pub resolvers: Vec<Ipv4Addr>,
    /// The search domain.
    pub domain: Option<String>,
}

const SERVER_PORT: u16 = 67;
const CLIENT_PORT: u16 = 68;
/// A longer domain does not fit twice into the 576 bytes that every client accepts. Without a search list, clients
/// search their domain.
const SEARCH_LIST_MAX_BYTES: usize = 80;

/// Options of DHCP by their numbers.
mod option {
    pub const RESOLVERS: u8 = 6;
    pub const HOST_NAME: u8 = 12;
    pub const DOMAIN: u8 = 15;
    pub const MTU: u8 = 26;
    pub const REQUESTED_IP: u8 = 50;
    pub const MESSAGE_TYPE: u8 = 53;
    pub const SERVER: u8 = 54;
    pub const CLIENT: u8 = 61;
    pub const SEARCH_LIST: u8 = 119;
}

/// A guest's DHCP request.
struct DhcpRequest {
    kind: DhcpMessageType,
    transaction: u32,
    mac: Mac,
    /// The address that the guest has.
    client_ip: Ipv4Addr,
    requested_ip: Option<Ipv4Addr>,
    /// The server that the guest chose.
    server: Option<Ipv4Addr>,
    is_broadcast: bool,
    client: Option<Vec<u8>>,
}

/// The answer to `frame`, if it is a DHCP request of a guest in `leases`. Other requests get no answer.
pub fn answer(leases: &Leases, frame: &[u8]) -> Option<Vec<u8>> {
    let question = question(frame)?;
    let lease = leases.get(&question.mac)?;
    if question.server.is_some_and(|server| server != lease.server.ip) {
        return None;
    }
    let kind = match question.kind {
        DhcpMessageType::Discover => DhcpMessageType::Offer,
        DhcpMessageType::Inform => DhcpMessageType::Ack,
        DhcpMessageType::Request => {
            let claimed = question.requested_ip.unwrap_or(question.client_ip);
            if claimed == lease.ip { DhcpMessageType::Ack } else { DhcpMessageType::Nak }
        }
        _ => return None,
    };
    Some(wrap(lease, destination(lease, &question, kind), &message(lease, &question, kind)?))
}

fn question(frame: &[u8]) -> Option<DhcpRequest> {
    let frame = EthernetFrame::new_checked(frame).ok()?;
    if frame.ethertype() != EthernetProtocol::Ipv4 {
        return None;
    }
    let packet = Ipv4Packet::new_checked(frame.payload()).ok()?;
    if packet.next_header() != IpProtocol::Udp {
        return None;
    }
    let datagram = UdpPacket::new_checked(packet.payload()).ok()?;
    if datagram.dst_port() != SERVER_PORT {
        return None;
    }
    let message = DhcpPacket::new_checked(datagram.payload()).ok()?;
    let find = |kind| message.options().find(|option| option.kind == kind).map(|option| option.data);
    let ip = |kind| find(kind).and_then(|data| <[u8; 4]>::try_from(data).ok()).map(Ipv4Addr::from);
    let mac = message.client_hardware_address();
    // A relay, or a machine that asks on behalf of another.
    if frame.src_addr() != mac || !message.relay_agent_ip().is_unspecified() {
        return None;
    }
    Some(DhcpRequest {
        kind: DhcpMessageType::from(*find(option::MESSAGE_TYPE)?.first()?),
        transaction: message.transaction_id(),
        mac: mac.0,
        client_ip: message.client_ip(),
        requested_ip: ip(option::REQUESTED_IP),
        server: ip(option::SERVER),
        is_broadcast: message.flags().bits() != 0,
        client: find(option::CLIENT).map(<[u8]>::to_vec),
    })
}

fn message(lease: &Lease, question: &DhcpRequest, kind: DhcpMessageType) -> Option<Vec<u8>> {
    let is_refusal = kind == DhcpMessageType::Nak;
    let is_lease = !is_refusal && question.kind != DhcpMessageType::Inform;
    let resolvers: Vec<u8> = lease.server.resolvers.iter().flat_map(|ip| ip.octets()).collect();
    let mtu = lease.server.mtu.to_be_bytes();
    let domain = lease.server.domain.as_deref();
    let search_list = domain.and_then(search_list);
    let option = |kind, data| DhcpOption { kind, data };
    let mut options = Vec::new();
    if let Some(client) = &question.client {
        options.push(option(option::CLIENT, client));
    }
    if !is_refusal {
        options.push(option(option::MTU, &mtu));
        if !resolvers.is_empty() {
            options.push(option(option::RESOLVERS, &resolvers));
        }
        if !lease.host_name.is_empty() {
            options.push(option(option::HOST_NAME, lease.host_name.as_bytes()));
        }
        options.extend(domain.map(|domain| option(option::DOMAIN, domain.as_bytes())));
        options.extend(search_list.as_deref().map(|list| option(option::SEARCH_LIST, list)));
    }
    let repr = DhcpRepr {
        message_type: kind,
        transaction_id: question.transaction,
        secs: 0,
        client_hardware_address: EthernetAddress(question.mac),
        client_ip: if is_refusal { Ipv4Addr::UNSPECIFIED } else { question.client_ip },
        your_ip: if is_lease { lease.ip } else { Ipv4Addr::UNSPECIFIED },
        server_ip: Ipv4Addr::UNSPECIFIED,
        router: lease.gateway.filter(|_| !is_refusal),
        subnet_mask: (!is_refusal).then(|| lease.subnet.netmask()),
        relay_agent_ip: Ipv4Addr::UNSPECIFIED,
        broadcast: question.is_broadcast,
        requested_ip: None,
        client_identifier: None,
        server_identifier: Some(lease.server.ip),
        parameter_request_list: None,
        dns_servers: None,
        max_size: None,
        lease_duration: is_lease.then_some(LEASE_S),
        renew_duration: None,
        rebind_duration: None,
        additional_options: &options,
    };
    let mut bytes = vec![0; repr.buffer_len()];
    repr.emit(&mut DhcpPacket::new_unchecked(&mut bytes[..])).ok()?;
    Some(bytes)
}

/// A search list with one domain, which has the wire format of DNS (RFC 3397).
fn search_list(domain: &str) -> Option<Vec<u8>> {
    let list = Name::from_labels(domain.split('.').map(str::as_bytes)).ok()?.to_bytes().ok()?;
    (list.len() <= SEARCH_LIST_MAX_BYTES).then_some(list)
}

/// The MAC and the address to which a response goes (RFC 2131, section 4.1).
fn destination(lease: &Lease, question: &DhcpRequest, kind: DhcpMessageType) -> (Mac, Ipv4Addr) {
    if kind == DhcpMessageType::Nak {
        // The guest has no valid address at which it could receive the refusal.
        (EthernetAddress::BROADCAST.0, Ipv4Addr::BROADCAST)
    } else if !question.client_ip.is_unspecified() {
        (question.mac, question.client_ip)
    } else if question.is_broadcast {
        (question.mac, Ipv4Addr::BROADCAST)
    } else {
        (question.mac, lease.ip)
    }
}

/// Puts a message into a frame.
fn wrap(lease: &Lease, (mac, to): (Mac, Ipv4Addr), message: &[u8]) -> Vec<u8> {
    let udp = UdpRepr { src_port: SERVER_PORT, dst_port: CLIENT_PORT };
    let ip = Ipv4Repr {
        src_addr: lease.server.ip,
        dst_addr: to,
        next_header: IpProtocol::Udp,
        payload_len: udp.header_len() + message.len(),
        hop_limit: 64,
    };
    let ethernet = EthernetRepr {
        src_addr: EthernetAddress(lease.server.mac),
        dst_addr: EthernetAddress(mac),
        ethertype: EthernetProtocol::Ipv4,
    };
    let checksums = ChecksumCapabilities::default();
    let mut bytes = vec![0; ethernet.buffer_len() + ip.buffer_len() + ip.payload_len];
    let mut frame = EthernetFrame::new_unchecked(&mut bytes);
    ethernet.emit(&mut frame);
    let mut packet = Ipv4Packet::new_unchecked(frame.payload_mut());
    ip.emit(&mut packet, &checksums);
    let mut datagram = UdpPacket::new_unchecked(packet.payload_mut());
    let (from, to) = (ip.src_addr.into(), ip.dst_addr.into());
    udp.emit(
        &mut datagram,
        &from,
        &to,
        message.len(),
        |payload| payload.copy_from_slice(message),
        &checksums,
    );
    bytes
}

#[cfg(test)]
mod tests;
