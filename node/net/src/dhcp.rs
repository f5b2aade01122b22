//! Answers DHCP: takes a frame and returns a frame. Everything in an answer follows from the cluster's records, so any
//! daemon gives the same one, even after a restart, and nothing needs to be stored.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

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
    /// Whether guests find a resolver at the server's address.
    pub answers_names: bool,
}

/// Duration of a lease. Guests renew it after half of that, so their networks work for days without a daemon.
const LEASE_S: u32 = 7 * 24 * 3600;
const SERVER_PORT: u16 = 67;
const CLIENT_PORT: u16 = 68;

/// Options of DHCP by their numbers.
mod option {
    pub const RESOLVERS: u8 = 6;
    pub const HOST_NAME: u8 = 12;
    pub const MTU: u8 = 26;
    pub const REQUESTED_IP: u8 = 50;
    pub const MESSAGE_TYPE: u8 = 53;
    pub const SERVER: u8 = 54;
    pub const CLIENT: u8 = 61;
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
    Some(wrap(lease, &question, &message(lease, &question, kind)?))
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

/// Puts a message into a frame for the guest alone.
fn wrap(lease: &Lease, question: &DhcpRequest, message: &[u8]) -> Vec<u8> {
    let to = if !question.client_ip.is_unspecified() {
        question.client_ip
    } else if question.is_broadcast {
        Ipv4Addr::BROADCAST
    } else {
        lease.ip
    };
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
        dst_addr: EthernetAddress(question.mac),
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
mod tests {
    use super::*;

    const GUEST: Mac = [0x52, 0x54, 0, 0, 0, 2];

    fn leases() -> Leases {
        let lease = Lease {
            ip: [10, 86, 0, 2].into(),
            subnet: "10.86.0.0/16".parse().unwrap(),
            gateway: Some([10, 86, 0, 1].into()),
            host_name: "web".into(),
            server: Server {
                bridge: "bridge".into(),
                ip: [10, 86, 0, 1].into(),
                mac: [2; 6],
                mtu: 1450,
                resolvers: vec![[10, 86, 0, 1].into()],
                answers_names: true,
            },
        };
        [(GUEST, lease)].into()
    }

    fn ask(
        message_type: DhcpMessageType,
        mac: Mac,
        requested: Option<[u8; 4]>,
        server: Option<[u8; 4]>,
    ) -> Vec<u8> {
        let mut repr = DhcpRepr {
            message_type,
            transaction_id: 7,
            secs: 0,
            client_hardware_address: EthernetAddress(mac),
            client_ip: Ipv4Addr::UNSPECIFIED,
            your_ip: Ipv4Addr::UNSPECIFIED,
            server_ip: Ipv4Addr::UNSPECIFIED,
            router: None,
            subnet_mask: None,
            relay_agent_ip: Ipv4Addr::UNSPECIFIED,
            broadcast: false,
            requested_ip: requested.map(Into::into),
            client_identifier: None,
            server_identifier: server.map(Into::into),
            parameter_request_list: None,
            dns_servers: None,
            max_size: None,
            lease_duration: None,
            renew_duration: None,
            rebind_duration: None,
            additional_options: &[],
        };
        repr.broadcast = true;
        let mut message = vec![0; repr.buffer_len()];
        repr.emit(&mut DhcpPacket::new_unchecked(&mut message[..])).unwrap();
        let mut frame = vec![0; 14 + 20 + 8 + message.len()];
        frame[6..12].copy_from_slice(&mac);
        frame[12..14].copy_from_slice(&[8, 0]);
        let length = u16::try_from(frame.len() - 14).unwrap().to_be_bytes();
        frame[14] = 0x45;
        frame[16..18].copy_from_slice(&length);
        frame[23] = 17;
        frame[34..38].copy_from_slice(&[0, 68, 0, 67]);
        let length = u16::try_from(8 + message.len()).unwrap().to_be_bytes();
        frame[38..40].copy_from_slice(&length);
        frame[42..].copy_from_slice(&message);
        frame
    }

    /// Kind of the answer, and the address that it gives.
    fn answered(question: &[u8]) -> Option<(DhcpMessageType, Ipv4Addr)> {
        let answer = answer(&leases(), question)?;
        assert_eq!(&answer[..6], &GUEST, "for the guest alone");
        let packet = DhcpPacket::new_checked(&answer[42..]).unwrap();
        let repr = DhcpRepr::parse(&packet).unwrap();
        assert_eq!(repr.transaction_id, 7);
        Some((repr.message_type, repr.your_ip))
    }

    #[test]
    fn a_guest_is_offered_and_given_its_address_and_refused_any_other() {
        use DhcpMessageType::{Ack, Discover, Inform, Nak, Offer, Release, Request};
        let (mine, others, none) = ([10, 86, 0, 2], [10, 86, 0, 9], Ipv4Addr::UNSPECIFIED);
        let table = [
            (Discover, None, None, Some((Offer, mine.into()))),
            (Discover, Some(others), None, Some((Offer, mine.into()))),
            (Request, Some(mine), Some([10, 86, 0, 1]), Some((Ack, mine.into()))),
            (Request, Some(others), None, Some((Nak, none))),
            (Request, Some(mine), Some([192, 0, 2, 1]), None),
            (Inform, None, None, Some((Ack, none))),
            (Release, None, None, None),
        ];
        for (kind, requested, server, expected) in table {
            assert_eq!(
                answered(&ask(kind, GUEST, requested, server)),
                expected,
                "{kind:?} {requested:?} {server:?}"
            );
        }
    }

    #[test]
    fn strangers_and_broken_frames_are_not_answered() {
        let question = ask(DhcpMessageType::Discover, [0x52, 0x54, 0, 0, 0, 9], None, None);
        assert_eq!(answer(&leases(), &question), None);
        let question = ask(DhcpMessageType::Discover, GUEST, None, None);
        for length in 0..question.len() {
            let _ = answer(&leases(), &question[..length]);
        }
        for broken in 0..question.len() {
            let mut question = question.clone();
            question[broken] ^= 0xff;
            let _ = answer(&leases(), &question);
        }
    }
}
