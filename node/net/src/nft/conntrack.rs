//! Lists and deletes UDP flows in the kernel's connection tracking table.

use std::io;
use std::net::{IpAddr, SocketAddr};

use nix::libc;

use super::attributes::{Attributes, find};
use super::socket::{ACKNOWLEDGE, DUMP, ask};
use super::table::Family;

const CONNTRACK: u16 = 1;
const GET: u8 = 1;
const DELETE: u8 = 2;
const UDP: u8 = 17;

// Attributes of an entry.
const ORIGINAL: u16 = 1;
const REPLY: u16 = 2;
const ZONE: u16 = 18;
const FILTER: u16 = 25;
// Attributes of a direction.
const ADDRESSES: u16 = 1;
const PROTOCOL: u16 = 2;

/// The packets of one direction of a flow, as they arrive at this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Direction {
    pub from: SocketAddr,
    pub to: SocketAddr,
}

/// Deletes the UDP flows of one IP version for whose original and reply direction `is_stale` is true.
///
/// # Errors
/// When the kernel lacks `nf_conntrack_netlink`, or this process may not use it.
pub fn delete_udp_flows(family: Family, is_stale: impl Fn(Direction, Direction) -> bool) -> io::Result<()> {
    const BY_PROTOCOL: u32 = 1 << 3;
    let new = Attributes::default;
    // Kernels before 5.8 ignore the filter.
    let only_udp = new()
        .nested(ORIGINAL, &new().nested(PROTOCOL, &new().bytes(1, &[UDP])))
        .nested(FILTER, &new().bytes(1, &BY_PROTOCOL.to_ne_bytes()));
    let mut stale = Vec::new();
    ask(CONNTRACK, GET, DUMP, family as u8, &only_udp, |_, _, entry| {
        let Some((original, reply)) = find(entry, ORIGINAL).zip(find(entry, REPLY)) else { return };
        if direction(original).zip(direction(reply)).is_some_and(|(one, other)| is_stale(one, other)) {
            let key = new().nested(ORIGINAL, &Attributes(original.to_vec()));
            stale.push(find(entry, ZONE).into_iter().fold(key, |key, zone| key.bytes(ZONE, zone)));
        }
    })?;
    stale.iter().try_for_each(|key| {
        match ask(CONNTRACK, DELETE, ACKNOWLEDGE, family as u8, key, |_, _, _| ()) {
            // The flow has expired since it was listed.
            Err(error) if error.raw_os_error() == Some(libc::ENOENT) => Ok(()),
            deleted => deleted,
        }
    })
}

fn direction(tuple: &[u8]) -> Option<Direction> {
    let (addresses, protocol) = (find(tuple, ADDRESSES)?, find(tuple, PROTOCOL)?);
    if find(protocol, 1)? != [UDP] {
        return None;
    }
    let end = |ipv4, ipv6, port| {
        let address = match find(addresses, ipv4) {
            Some(bytes) => IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?),
            None => IpAddr::from(<[u8; 16]>::try_from(find(addresses, ipv6)?).ok()?),
        };
        Some(SocketAddr::new(address, u16::from_be_bytes(find(protocol, port)?.try_into().ok()?)))
    };
    Some(Direction { from: end(1, 3, 2)?, to: end(2, 4, 3)? })
}
