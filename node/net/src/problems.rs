//! Problems that keep guests of this host from their networks, each with its remedy.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr};

use ipnet::Ipv4Net;
use nix::libc;

use crate::desired::{DesiredState, Kind, Network, Protocol};
use crate::host::{Error, HostPlan};
use crate::managers::Manager;
use crate::names::{BRIDGES, Scope};
use crate::observe::ObservedHost;
use crate::plan::Change;
use crate::uplink::Fault;

/// A problem with the host's networks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Problem {
    /// This process may not change the host's networks.
    NoPermission,
    /// The kernel lacks a feature that networks need.
    KernelLacks {
        part: &'static str,
    },
    /// Rules of another program drop packets of guests, or of the tunnels between nodes.
    Firewall {
        firewall: String,
        blocked: &'static str,
        /// The commands that open the firewall permanently.
        advice: String,
    },
    /// A network manager configures the interface of a `bridge` network.
    Managed {
        device: String,
        manager: Manager,
        /// Whether Holm puts the interface into its bridge nevertheless.
        is_taken: bool,
    },
    /// The host has an address in the subnet of a network.
    Overlap {
        network: String,
        subnet: Ipv4Net,
        interface: String,
        address: Ipv4Addr,
        prefix: u8,
    },
    /// A program uses the port that tunnels need.
    TunnelPortTaken,
    /// A program listens on a published port.
    PortTaken {
        protocol: Protocol,
        port: u16,
    },
    /// A guest of another cluster on this host has the address.
    AddressTaken {
        address: Ipv4Addr,
    },
    /// No interface has the name that a network gives.
    NoDevice {
        device: String,
    },
    /// The device of a network exists, but does not lead to the LAN.
    NoUplink {
        device: String,
        fault: Fault,
    },
    /// The host has its address by DHCP, and would lose it in a bridge.
    AddressByDhcp {
        device: String,
    },
    /// The kernel refused the rules of the security groups.
    GroupsRefused {
        cause: String,
    },
    /// The sets in which security groups record connections are full.
    TooManyFlows,
    Other {
        message: String,
    },
}

impl Problem {
    /// The condition of the node that reports the problem.
    pub fn condition(&self) -> &'static str {
        match self {
            Self::NoPermission
            | Self::KernelLacks { .. }
            | Self::NoDevice { .. }
            | Self::NoUplink { .. }
            | Self::Managed { is_taken: false, .. }
            | Self::AddressByDhcp { .. } => "NetworkMissing",
            Self::Managed { is_taken: true, .. } => "InterfaceManaged",
            Self::Firewall { .. } => "NetworkBlocked",
            Self::Overlap { .. } | Self::AddressTaken { .. } => "NetworkOverlap",
            Self::TunnelPortTaken | Self::PortTaken { .. } => "PortTaken",
            Self::GroupsRefused { .. } | Self::TooManyFlows | Self::Other { .. } => "NetworkFailing",
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoPermission => f.write_str(
                "holmd lacks permission to create networks, so VMs on this node start without a network. \
                 Run holmd as root, or give it CAP_NET_ADMIN",
            ),
            Self::KernelLacks { part } => {
                write!(
                    f,
                    "the kernel lacks support for {part}, which the networks of VMs need. \
                     Load the kernel module, or use another kernel"
                )
            }
            Self::Firewall { firewall, blocked, advice } => {
                write!(f, "{firewall} blocks {blocked}. {advice}")
            }
            Self::Managed { device, manager, is_taken } => {
                let effect = match is_taken {
                    true => "Holm's bridge on it can break this host's DNS and can be undone by that service",
                    false => "VMs on this node are cut off from the network that uses it",
                };
                write!(
                    f,
                    "{manager} manages {device}, so {effect}. Put {device} into a bridge in the host's \
                     network configuration. To print the configuration, run \
                     `holm network bridge-config {device} --node NODE`"
                )
            }
            Self::Overlap { network, subnet, interface, address, prefix } => write!(
                f,
                "network {network} ({subnet}) is not available on this node, because it overlaps \
                 {address}/{prefix} on {interface}. Use a network with another subnet for this node's VMs"
            ),
            Self::TunnelPortTaken => f.write_str(
                "VMs on this node cannot reach VMs on other nodes, because another program uses UDP port \
                 4789. To find the program, run `ss -lunp`",
            ),
            Self::PortTaken { protocol, port } => {
                let protocol = protocol.name();
                write!(
                    f,
                    "published port {port}/{protocol} is not forwarded on this node, because a program on \
                     the host listens on it. Stop that program, or publish another port"
                )
            }
            Self::AddressTaken { address } => {
                write!(
                    f,
                    "{address} belongs to a VM of another cluster on this host. Use different subnets for \
                     each cluster"
                )
            }
            Self::NoDevice { device } => write!(
                f,
                "this host has no interface {device}, so VMs on this node are cut off from the network that \
                 uses it. Restore it in the host's network configuration, or choose another one with \
                 `holm network set NETWORK --device DEVICE`"
            ),
            Self::NoUplink { device, fault } => {
                write!(f, "VMs on this node are cut off from the LAN on {device}, because {fault}")
            }
            Self::AddressByDhcp { device } => write!(
                f,
                "{device} gets its address from DHCP and would lose it in a bridge, so VMs on this node \
                 are cut off from the network that uses it. Create a bridge in the host's network \
                 configuration, or give {device} a static address"
            ),
            Self::GroupsRefused { cause } => write!(
                f,
                "the kernel refused the rules of the security groups ({cause}), so interfaces with groups \
                 pass no traffic on this node, and their VMs do not start here. Check that the modules \
                 nf_tables, nft_ct and nft_limit are available, or move these VMs to another node"
            ),
            Self::TooManyFlows => f.write_str(
                "new connections of VMs with security groups fail on this node, because it has recorded the \
                 greatest possible number of connections. Stop the VMs that open unusually many, or move \
                 VMs to other nodes",
            ),
            Self::Other { message } => f.write_str(message),
        }
    }
}

/// Refuses a network if the host itself is in its subnet: the host's own connections come first. A network that already
/// exists stays.
pub fn overlap(scope: Scope, network: &Network, observed: &ObservedHost) -> Option<Problem> {
    let Kind::Nat { subnet } = network.kind else { return None };
    if observed.devices.contains_key(&scope.bridge(network.number)) {
        return None;
    }
    let foreign = observed.interfaces.values().filter(|interface| !interface.name.starts_with(BRIDGES));
    let mut addresses =
        foreign.flat_map(|interface| interface.addresses.iter().map(move |has| (interface, has)));
    addresses.find_map(|(interface, has)| {
        let (IpAddr::V4(address), prefix) = (has.ip, has.prefix) else { return None };
        let theirs = Ipv4Net::new(address, prefix).ok()?;
        let is_overlap = theirs.contains(&subnet.network()) || subnet.contains(&theirs.network());
        let (name, interface) = (network.name.clone(), interface.name.clone());
        let problem = Problem::Overlap { network: name, subnet, interface, address, prefix };
        is_overlap.then_some(problem)
    })
}

/// Published ports that are left to a program of the host.
pub fn taken_ports(wanted: &DesiredState, todo: &HostPlan) -> Vec<Problem> {
    let ports = wanted.networks.iter().flat_map(|network| &network.ports);
    let here = ports.flat_map(|port| &port.publish).map(|publish| (publish.protocol, publish.node_port));
    let taken = here.filter(|port| todo.listeners.outside.contains(port));
    taken.map(|(protocol, port)| Problem::PortTaken { protocol, port }).collect()
}

/// The problems that errors of the kernel mean.
pub fn of_errors(errors: &[Error]) -> BTreeSet<Problem> {
    errors.iter().map(of_error).collect()
}

fn of_error(error: &Error) -> Problem {
    let other = || Problem::Other { message: chain(error) };
    let (source, part) = match error {
        Error::Look(source) => (source, "netlink"),
        Error::Tables(source) => (source, "nftables (nf_tables, nft_fib_inet, nft_masq, nft_nat)"),
        Error::Flows(_) | Error::LowPorts(_) | Error::Ipv6(_) | Error::Relays(_) => return other(),
        Error::Forward { source, .. } => (source, "IPv4 forwarding"),
        Error::Step(refused) => {
            let code = refused.source.raw_os_error();
            match (&refused.change, code) {
                (Change::AddRoute(address), Some(libc::EEXIST)) => {
                    return Problem::AddressTaken { address: *address };
                }
                (Change::SwitchOn, Some(libc::EADDRINUSE)) => return Problem::TunnelPortTaken,
                _ => {}
            }
            let part = match refused.change {
                Change::MakeBridge { .. } => "bridges (bridge)",
                Change::MakeTunnel { .. } => "VXLAN (vxlan)",
                Change::MakeTap { .. } => "taps (tun)",
                _ => return if code == Some(libc::EPERM) { Problem::NoPermission } else { other() },
            };
            (&refused.source, part)
        }
    };
    match source.raw_os_error() {
        Some(libc::EPERM | libc::EACCES | libc::EROFS) => Problem::NoPermission,
        Some(libc::EOPNOTSUPP | libc::EPROTONOSUPPORT | libc::ENOENT | libc::ENODEV) => {
            Problem::KernelLacks { part }
        }
        _ => other(),
    }
}

fn chain(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(error.source(), |error| error.source());
    causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}
