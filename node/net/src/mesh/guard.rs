//! Keeps packets for the inner addresses on this host when the WireGuard interface is missing or down.
//!
//! The route survives `nft flush ruleset`. The table survives a network manager that removes foreign routes, and also
//! covers routing rules that bypass the main table.

use std::io;
use std::net::Ipv4Addr;

use netlink_packet_core::{NLM_F_CREATE, NLM_F_EXCL};
use netlink_packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteProtocol, RouteType};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage as Message};

use super::SUBNET;
use crate::host::replace_named;
use crate::names::Scope;
use crate::netlink::Netlink;
use crate::nft::table::Family;
use crate::rules::mesh_table;

pub fn install(netlink: &mut Netlink, scope: Scope) -> io::Result<()> {
    match netlink.change(Message::NewRoute(route(scope)), NLM_F_CREATE | NLM_F_EXCL) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => replace_named(&scope.mesh_table(), &[Family::Inet], &[mesh_table(scope, SUBNET)]),
    }
}

/// Returns whether the guard is gone. The route is removed last, so a host without it needs no access to nftables.
pub fn remove_if_unused(netlink: &mut Netlink, scope: Scope) -> io::Result<bool> {
    let own = route(scope);
    let mut question = RouteMessage::default();
    question.header.address_family = AddressFamily::Inet;
    let is_own = |message: &Message| matches!(message, Message::NewRoute(found) if own.attributes.iter().all(|it| found.attributes.contains(it)));
    if !netlink.list(Message::GetRoute(question))?.iter().any(is_own) {
        return Ok(true);
    }
    if has_inner_socket(&std::fs::read_to_string("/proc/thread-self/net/tcp")?) {
        return Ok(false);
    }
    replace_named(&scope.mesh_table(), &[Family::Inet], &[])?;
    netlink.change(Message::DelRoute(own), 0)?;
    Ok(true)
}

/// DRBD keeps trying after "host unreachable". It would give up after the error of a blackhole route.
fn route(scope: Scope) -> RouteMessage {
    const MAIN: u8 = 254;
    let mut route = RouteMessage::default();
    route.header.address_family = AddressFamily::Inet;
    route.header.destination_prefix_length = SUBNET.prefix_len();
    route.header.table = MAIN;
    route.header.protocol = RouteProtocol::Static;
    route.header.kind = RouteType::Unreachable;
    let to = RouteAttribute::Destination(RouteAddress::Inet(SUBNET.network()));
    // The metric identifies the daemon that owns the route.
    route.attributes = vec![to, RouteAttribute::Priority(scope.number())];
    route
}

/// Whether the kernel's table of TCP sockets has one with an inner address.
fn has_inner_socket(table: &str) -> bool {
    let local = |line: &str| {
        let (address, _) = line.split_whitespace().nth(1)?.split_once(':')?;
        Some(Ipv4Addr::from(u32::from_str_radix(address, 16).ok()?.to_ne_bytes()))
    };
    table.lines().filter_map(local).any(|address| SUBNET.contains(&address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sockets_with_an_inner_address_keep_the_guard() {
        let table = |local: &str| {
            format!("  sl  local_address rem_address   st\n 0: {local}:4268 00000000:0000 0A\n")
        };
        assert!(has_inner_socket(&table("010000F0")));
        assert!(!has_inner_socket(&table("0100007F")));
    }
}
