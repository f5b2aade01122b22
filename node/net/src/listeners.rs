//! Ports on which programs of this host listen: publishing a guest's port never takes one of them away.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::desired::Protocol;

/// Ports in use, of IPv4 and IPv6 alike.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listeners {
    /// Ports that callers from outside reach.
    pub outside: BTreeSet<(Protocol, u16)>,
    /// Ports that programs of the host reach at its loopback addresses.
    pub loopback: BTreeSet<(Protocol, u16)>,
}

/// The kind of address at which a program listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ListenScope {
    Everywhere,
    Loopback,
    Address(Option<IpAddr>),
}

impl Listeners {
    /// Reads the ports in the network namespace of the calling thread. Servers at one of the `gateways` are for guests.
    pub fn look(gateways: &BTreeSet<IpAddr>) -> Self {
        let files = [
            ("tcp", Protocol::Tcp),
            ("tcp6", Protocol::Tcp),
            ("udp", Protocol::Udp),
            ("udp6", Protocol::Udp),
        ];
        let mut listeners = Self::default();
        for (file, protocol) in files {
            let table = std::fs::read_to_string(format!("/proc/thread-self/net/{file}")).unwrap_or_default();
            for (place, port) in read(&table, protocol) {
                if matches!(place, ListenScope::Everywhere | ListenScope::Loopback) {
                    listeners.loopback.insert((protocol, port));
                }
                let is_for_guests = matches!(place, ListenScope::Address(Some(ip)) if gateways.contains(&ip));
                if place != ListenScope::Loopback && !is_for_guests {
                    listeners.outside.insert((protocol, port));
                }
            }
        }
        listeners
    }
}

/// Reads the addresses and ports of listening sockets from a table of `/proc`.
fn read(table: &str, protocol: Protocol) -> Vec<(ListenScope, u16)> {
    // States by their numbers: a listening connection, and a datagram socket without a fixed peer.
    let open = match protocol {
        Protocol::Tcp => "0A",
        Protocol::Udp => "07",
    };
    let listener = |line: &str| {
        let mut words = line.split_whitespace().skip(1);
        let (local, _, state) = (words.next()?, words.next()?, words.next()?);
        let (address, port) = local.split_once(':')?;
        (state == open).then(|| Some((place(address), u16::from_str_radix(port, 16).ok()?)))?
    };
    table.lines().skip(1).filter_map(listener).collect()
}

/// Reads an address as the kernel writes it: in words of the host's byte order.
fn place(address: &str) -> ListenScope {
    let words = address.as_bytes().chunks(8);
    let words = words.filter_map(|word| u32::from_str_radix(std::str::from_utf8(word).ok()?, 16).ok());
    let bytes: Vec<u8> = words.flat_map(u32::to_ne_bytes).collect();
    let ipv4 = <[u8; 4]>::try_from(bytes.as_slice()).map(IpAddr::from);
    match ipv4.or_else(|_| <[u8; 16]>::try_from(bytes.as_slice()).map(IpAddr::from)).ok() {
        Some(ip) if ip.is_unspecified() => ListenScope::Everywhere,
        Some(ip) if ip.is_loopback() => ListenScope::Loopback,
        ip => ListenScope::Address(ip),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listening_sockets_are_distinguished_from_connections() {
        let table = "  sl  local_address rem_address   st tx_queue\n\
                     0: 00000000:0016 00000000:0000 0A 00000000:00000000\n\
                     1: 0100007F:0277 00000000:0000 0A 00000000:00000000\n\
                     2: 640200C0:1F90 650200C0:D431 01 00000000:00000000\n\
                     3: 0100560A:0035 00000000:0000 0A 00000000:00000000\n";
        let gateway = ListenScope::Address(Some(IpAddr::from([10, 86, 0, 1])));
        assert_eq!(
            read(table, Protocol::Tcp),
            [(ListenScope::Everywhere, 22), (ListenScope::Loopback, 631), (gateway, 53)]
        );
        let table = "sl local rem st\n 1: 00000000000000000000000001000000:0035 0:0000 07 0:0\n";
        assert_eq!(read(table, Protocol::Udp), [(ListenScope::Loopback, 53)]);
    }
}
