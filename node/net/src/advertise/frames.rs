//! Router solicitations and advertisements as frames (RFC 4861). Pure.

use std::net::Ipv6Addr;

use smoltcp::phy::ChecksumCapabilities;
use smoltcp::time::Duration;
use smoltcp::wire::{
    EthernetAddress, EthernetFrame, EthernetProtocol, EthernetRepr, IPV6_LINK_LOCAL_ALL_NODES, Icmpv6Message,
    Icmpv6Packet, Icmpv6Repr, IpProtocol, Ipv6Packet, Ipv6Repr, NdiscPrefixInfoFlags, NdiscPrefixInformation,
    NdiscRepr, NdiscRouterFlags,
};

use super::Router;
use crate::desired::{Mac, link_local};

/// The longest that RFC 8319 allows, so that guests keep their route while the daemon is down.
const ROUTER_LIFETIME: Duration = Duration::from_secs(u16::MAX as u64);
/// As long as a DHCP lease.
const PREFIX_LIFETIME: Duration = Duration::from_secs(7 * 24 * 3600);
/// Proves that a packet has passed no router.
const HOP_LIMIT: u8 = 255;

/// The destination of an advertisement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Receiver {
    pub mac: Mac,
    ip: Ipv6Addr,
}

impl Receiver {
    pub const ALL: Self = Self { mac: [0x33, 0x33, 0, 0, 0, 1], ip: IPV6_LINK_LOCAL_ALL_NODES };
}

/// The sender of `frame`, if it is a valid router solicitation.
pub fn solicitor(frame: &[u8]) -> Option<Receiver> {
    let frame = EthernetFrame::new_checked(frame).ok()?;
    let packet = Ipv6Packet::new_checked(frame.payload()).ok()?;
    let message = Icmpv6Packet::new_checked(packet.payload()).ok()?;
    let is_valid = packet.next_header() == IpProtocol::Icmpv6
        && packet.hop_limit() == HOP_LIMIT
        && (message.msg_type(), message.msg_code()) == (Icmpv6Message::RouterSolicit, 0);
    // A guest without an address accepts a packet for all nodes that is sent to its MAC (RFC 6085).
    let ip = Some(packet.src_addr()).filter(|ip| !ip.is_unspecified()).unwrap_or(Receiver::ALL.ip);
    is_valid.then(|| Receiver { mac: frame.src_addr().0, ip })
}

/// One advertisement per prefix. Withdrawn prefixes have no lifetime, and neither has a router without a prefix.
pub fn advertisements(router: &Router, to: Receiver) -> impl Iterator<Item = Vec<u8>> {
    let current = router.prefixes.current().map(|prefix| (prefix, PREFIX_LIFETIME));
    let withdrawn = router.prefixes.withdrawn().map(|prefix| (prefix, Duration::ZERO));
    current.into_iter().chain(withdrawn).map(move |(prefix, lifetime)| {
        let message = NdiscRepr::RouterAdvert {
            hop_limit: 64,
            flags: NdiscRouterFlags::empty(),
            router_lifetime: if current.is_some() { ROUTER_LIFETIME } else { Duration::ZERO },
            reachable_time: Duration::ZERO,
            retrans_time: Duration::ZERO,
            lladdr: Some(EthernetAddress(router.mac).into()),
            mtu: Some(router.mtu.into()),
            prefix_info: Some(NdiscPrefixInformation {
                prefix_len: prefix.prefix_len(),
                flags: NdiscPrefixInfoFlags::ON_LINK | NdiscPrefixInfoFlags::ADDRCONF,
                valid_lifetime: lifetime,
                preferred_lifetime: lifetime,
                prefix: prefix.network(),
            }),
        };
        wrap(router.mac, to, &Icmpv6Repr::Ndisc(message))
    })
}

fn wrap(from: Mac, to: Receiver, message: &Icmpv6Repr<'_>) -> Vec<u8> {
    let ethernet = EthernetRepr {
        src_addr: EthernetAddress(from),
        dst_addr: EthernetAddress(to.mac),
        ethertype: EthernetProtocol::Ipv6,
    };
    let ip = Ipv6Repr {
        src_addr: link_local(from),
        dst_addr: to.ip,
        next_header: IpProtocol::Icmpv6,
        payload_len: message.buffer_len(),
        hop_limit: HOP_LIMIT,
    };
    let mut bytes = vec![0; ethernet.buffer_len() + ip.buffer_len() + ip.payload_len];
    let mut frame = EthernetFrame::new_unchecked(&mut bytes);
    ethernet.emit(&mut frame);
    let mut packet = Ipv6Packet::new_unchecked(frame.payload_mut());
    ip.emit(&mut packet);
    let mut payload = Icmpv6Packet::new_unchecked(packet.payload_mut());
    message.emit(&ip.src_addr, &ip.dst_addr, &mut payload, &ChecksumCapabilities::default());
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_solicitation_from_the_link_is_accepted() {
        let mac = [0x52, 0x54, 0, 0, 0, 2];
        let mut frame =
            wrap(mac, Receiver::ALL, &Icmpv6Repr::Ndisc(NdiscRepr::RouterSolicit { lladdr: None }));
        assert_eq!(solicitor(&frame), Some(Receiver { mac, ip: "fe80::5054:ff:fe00:2".parse().unwrap() }));
        assert!((0..frame.len()).all(|length| solicitor(&frame[..length]).is_none()));
        frame[22..38].fill(0);
        assert_eq!(solicitor(&frame), Some(Receiver { mac, ip: "ff02::1".parse().unwrap() }));
        frame[21] = 254;
        assert_eq!(solicitor(&frame), None);
    }
}
