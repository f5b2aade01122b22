//! Lists and deletes flows in the kernel's connection tracking table.

use std::io;
use std::net::{IpAddr, SocketAddr};

use nix::libc;

use super::attributes::{Attributes, find, find_number};
use super::socket::{ACKNOWLEDGE, DUMP, ask};
use super::table::Family;

const CONNTRACK: u16 = 1;
const GET: u8 = 1;
const DELETE: u8 = 2;

// Attributes of an entry.
const ORIGINAL: u16 = 1;
const REPLY: u16 = 2;
const STATUS: u16 = 3;
const ZONE: u16 = 18;
const FILTER: u16 = 25;
// Attributes of a direction.
const ADDRESSES: u16 = 1;
const PROTOCOL: u16 = 2;

/// The packets of one direction of a flow, as they arrive at this host. The ports are 0 if the protocol has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Direction {
    pub from: SocketAddr,
    pub to: SocketAddr,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flow {
    pub protocol: u8,
    pub original: Direction,
    pub reply: Direction,
    pub has_reply: bool,
}

/// Calls `visit` with each flow of one IP version, and of one protocol if it is given.
///
/// # Errors
/// When the kernel lacks `nf_conntrack_netlink`, or this process may not use it.
pub fn visit_flows(family: Family, protocol: Option<u8>, mut visit: impl FnMut(Flow)) -> io::Result<()> {
    visit_entries(family, protocol, |flow, _| visit(flow))
}

/// Deletes the flows for which `is_stale` is true.
///
/// # Errors
/// As [`visit_flows`].
pub fn delete_flows(family: Family, protocol: Option<u8>, is_stale: impl Fn(Flow) -> bool) -> io::Result<()> {
    let mut stale = Vec::new();
    visit_entries(family, protocol, |flow, entry| {
        if let Some(original) = find(entry, ORIGINAL).filter(|_| is_stale(flow)) {
            let key = Attributes::default().nested(ORIGINAL, &Attributes(original.to_vec()));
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

fn visit_entries(family: Family, protocol: Option<u8>, mut visit: impl FnMut(Flow, &[u8])) -> io::Result<()> {
    const BY_PROTOCOL: u32 = 1 << 3;
    let new = Attributes::default;
    // Kernels before 5.8 ignore the filter.
    let filter = protocol.map_or_else(new, |protocol| {
        new()
            .nested(ORIGINAL, &new().nested(PROTOCOL, &new().bytes(1, &[protocol])))
            .nested(FILTER, &new().bytes(1, &BY_PROTOCOL.to_ne_bytes()))
    });
    ask(CONNTRACK, GET, DUMP, family as u8, &filter, |_, _, entry| {
        if let Some(flow) = flow(entry).filter(|flow| protocol.is_none_or(|wanted| wanted == flow.protocol)) {
            visit(flow, entry);
        }
    })
}

fn flow(entry: &[u8]) -> Option<Flow> {
    const SEEN_REPLY: u32 = 2;
    let (original, reply) = (find(entry, ORIGINAL)?, find(entry, REPLY)?);
    Some(Flow {
        protocol: *find(find(original, PROTOCOL)?, 1)?.first()?,
        original: direction(original)?,
        reply: direction(reply)?,
        has_reply: find_number(entry, STATUS)? & SEEN_REPLY != 0,
    })
}

fn direction(tuple: &[u8]) -> Option<Direction> {
    let (addresses, protocol) = (find(tuple, ADDRESSES)?, find(tuple, PROTOCOL)?);
    let end = |ipv4, ipv6, port| {
        let address = match find(addresses, ipv4) {
            Some(bytes) => IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?),
            None => IpAddr::from(<[u8; 16]>::try_from(find(addresses, ipv6)?).ok()?),
        };
        let port = find(protocol, port).map_or(Some([0; 2]), |bytes| bytes.try_into().ok())?;
        Some(SocketAddr::new(address, u16::from_be_bytes(port)))
    };
    Some(Direction { from: end(1, 3, 2)?, to: end(2, 4, 3)? })
}
