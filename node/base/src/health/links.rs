//! The interfaces that have this node's addresses.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;

use super::facts::{Link, LinkState};

/// An address with its interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostAddress {
    pub interface: String,
    pub address: IpAddr,
    pub is_up: bool,
    pub has_carrier: bool,
}

/// Every address of this host, in the network namespace of this thread.
///
/// # Errors
/// When the kernel does not report them.
pub fn host_addresses() -> io::Result<Vec<HostAddress>> {
    let found = getifaddrs()?.filter_map(|entry| {
        let address = entry.address?;
        let v4 = address.as_sockaddr_in().map(|v4| IpAddr::from(v4.ip()));
        let v6 = address.as_sockaddr_in6().map(|v6| IpAddr::from(v6.ip()));
        Some(HostAddress {
            interface: entry.interface_name,
            address: v4.or(v6)?,
            is_up: entry.flags.contains(InterfaceFlags::IFF_UP),
            has_carrier: entry.flags.contains(InterfaceFlags::IFF_RUNNING),
        })
    });
    Ok(found.collect())
}

/// Remembers which addresses an interface had: one that no interface ever had belongs to a machine that forwards to
/// this host.
#[derive(Debug, Default)]
pub struct LinkWatch {
    seen: BTreeSet<IpAddr>,
}

impl LinkWatch {
    /// State of the interfaces of `addresses`.
    pub fn probe(&mut self, addresses: &BTreeSet<IpAddr>, carriers: &[HostAddress]) -> Vec<Link> {
        let mut links = Vec::new();
        for address in addresses.iter().copied().filter(is_of_a_network) {
            let state = match carriers.iter().find(|carrier| carrier.address == address) {
                Some(HostAddress { interface, is_up: false, .. }) => {
                    LinkState::Down { interface: interface.clone() }
                }
                Some(HostAddress { interface, has_carrier: false, .. }) => {
                    LinkState::NoCarrier { interface: interface.clone() }
                }
                Some(_) => LinkState::Running,
                None if self.seen.contains(&address) => LinkState::Missing,
                None => continue,
            };
            self.seen.insert(address);
            links.push(Link { address, state });
        }
        links
    }
}

/// Whether the address can lose its link: neither loopback nor unspecified.
fn is_of_a_network(address: &IpAddr) -> bool {
    !address.is_unspecified() && !address.is_loopback()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn eth0(is_up: bool, has_carrier: bool) -> Vec<HostAddress> {
        vec![HostAddress { interface: "eth0".into(), address: ip("10.0.0.1"), is_up, has_carrier }]
    }

    #[test]
    fn an_address_follows_its_interface() {
        let mut watch = LinkWatch::default();
        let mut look = |carriers: &[HostAddress]| {
            let addresses = ["10.0.0.1", "127.0.0.1", "0.0.0.0", "203.0.113.9"].map(ip);
            let links = watch.probe(&addresses.into(), carriers);
            links.into_iter().map(|link| link.state).collect::<Vec<_>>()
        };
        let interface = || "eth0".to_owned();
        assert_eq!(look(&[]), [], "none was ever here");
        assert_eq!(look(&eth0(true, true)), [LinkState::Running]);
        assert_eq!(look(&eth0(true, false)), [LinkState::NoCarrier { interface: interface() }]);
        assert_eq!(look(&eth0(false, false)), [LinkState::Down { interface: interface() }]);
        assert_eq!(look(&[]), [LinkState::Missing]);
        assert_eq!(look(&eth0(true, true)), [LinkState::Running]);
    }

    #[test]
    fn this_host_has_a_loopback() {
        assert!(host_addresses().unwrap().iter().any(|carrier| carrier.address == ip("127.0.0.1")));
    }

    /// Runs `ip` with these words, in the network namespace of this thread.
    fn run_ip(words: &str) -> bool {
        let output = std::process::Command::new("ip").args(words.split(' ')).output();
        output.is_ok_and(|output| output.status.success())
    }

    /// Uses a virtual cable in a network namespace of its own, and pulls one of its ends.
    #[test]
    fn a_cable_that_is_pulled_and_an_interface_that_is_switched_off_are_seen() {
        let name = "a_cable_that_is_pulled_and_an_interface_that_is_switched_off_are_seen";
        if holm_testing::skips_without(name, &["ip"]) {
            return;
        }
        let alone = std::thread::spawn(|| {
            nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNET).is_ok()
                && run_ip("link add near type veth peer name far")
                && run_ip("addr add 10.9.9.1/24 dev near")
                && run_ip("link set near up")
                && run_ip("link set far up")
        });
        if !alone.join().unwrap() {
            holm_testing::skip(name, "no network namespace with a veth pair can be made");
            return;
        }
        std::thread::spawn(|| {
            nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNET).unwrap();
            let mut watch = LinkWatch::default();
            let mut after = |words: &[&str], expected: &[LinkState]| {
                words.iter().for_each(|words| assert!(run_ip(words), "ip {words}"));
                // The kernel reports changes of the carrier a moment later.
                let begun = std::time::Instant::now();
                loop {
                    let links = watch.probe(&[ip("10.9.9.1")].into(), &host_addresses().unwrap());
                    let states: Vec<_> = links.into_iter().map(|link| link.state).collect();
                    if states == expected {
                        return;
                    }
                    assert!(begun.elapsed().as_secs() < 10, "{states:?} after {words:?}");
                    std::thread::yield_now();
                }
            };
            let near = || "near".to_owned();
            after(&[], &[]);
            let plug = ["link add near type veth peer name far", "addr add 10.9.9.1/24 dev near"];
            after(&plug, &[LinkState::Down { interface: near() }]);
            after(&["link set near up"], &[LinkState::NoCarrier { interface: near() }]);
            after(&["link set far up"], &[LinkState::Running]);
            after(&["link set far down"], &[LinkState::NoCarrier { interface: near() }]);
            after(&["link del near"], &[LinkState::Missing]);
        })
        .join()
        .unwrap();
    }
}
