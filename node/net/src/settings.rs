//! Settings of interfaces that the kernel offers as files. They belong to the network namespace of the calling thread.

pub mod ipv6;

use std::{fs, io};

/// Settings that make a bridge the gateway of guests: it routes their packets, carries answers from published ports to
/// the host's own loopback addresses, and answers at once for the guests of other daemons.
const OF_ROUTERS: [(&str, &str, &str); 3] =
    [("conf", "forwarding", "1"), ("conf", "route_localnet", "1"), ("neigh", "proxy_delay", "0")];

fn path(kind: &str, interface: &str, setting: &str) -> String {
    format!("/proc/sys/net/ipv4/{kind}/{interface}/{setting}")
}

fn is_set(kind: &str, interface: &str, setting: &str, value: &str) -> bool {
    fs::read_to_string(path(kind, interface, setting)).is_ok_and(|text| text.trim() == value)
}

/// Whether the interface routes as a gateway of guests does.
pub fn is_router(interface: &str) -> bool {
    OF_ROUTERS.iter().all(|(kind, setting, value)| is_set(kind, interface, setting, value))
}

/// Makes the interface route as a gateway of guests does.
///
/// # Errors
/// When settings are read-only, as in some containers.
pub fn make_router(interface: &str) -> io::Result<()> {
    OF_ROUTERS.iter().try_for_each(|(kind, setting, value)| fs::write(path(kind, interface, setting), value))
}

/// Whether the interface forwards incoming packets; `all` for the whole host.
pub fn forwards(interface: &str) -> bool {
    is_set("conf", interface, "forwarding", "1")
}

/// Switches forwarding of the interface's incoming packets on or off.
///
/// # Errors
/// When settings are read-only, as in some containers.
pub fn forward(interface: &str, on: bool) -> io::Result<()> {
    fs::write(path("conf", interface, "forwarding"), if on { "1" } else { "0" })
}

/// Whether bridged frames go through the rules for routed packets too, as on hosts with Docker.
pub fn filters_bridges() -> bool {
    fs::read_to_string("/proc/sys/net/bridge/bridge-nf-call-iptables").is_ok_and(|text| text.trim() == "1")
}
