//! A LAN for guests beside the cluster's network. Each node has the bridge [`BRIDGE`], whose port has a cable to a switch in the
//! clients' namespace. A fault of this LAN therefore leaves the node in its cluster.

use std::os::fd::{AsRawFd, OwnedFd};

use anyhow::Result;
use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, recv};

use crate::netns::{Network, in_namespace};
use crate::wire;

pub const BRIDGE: &str = "br0";

/// The parts between a node's guests and the switch.
#[derive(Clone, Copy, Debug)]
pub struct Wiring {
    pub has_bridge: bool,
    pub has_port: bool,
    pub has_cable: bool,
}

/// The switch. It is removed with its [`Network`].
#[derive(Debug)]
pub struct Lan(OwnedFd);

impl Lan {
    /// Makes the switch, and gives each node an interface for it.
    ///
    /// # Errors
    /// If the kernel refuses a device.
    pub fn new(network: &Network) -> Result<Self> {
        let switch = network.clients();
        network.shell(switch, "ip link add lan up type bridge")?;
        for node in 0..switch {
            let peer = format!("peer name eth1 netns {}", network.namespace(node));
            network.shell(switch, &format!("ip link add lan{node} master lan type veth {peer}"))?;
        }
        in_namespace(network.path(switch), wire::socket).map(Self)
    }

    /// Removes the devices and rules that a node's programs have made, as a reboot does.
    ///
    /// # Errors
    /// If one cannot be removed.
    pub fn reset(network: &Network, node: usize) -> Result<()> {
        let script = "nft flush ruleset
            for kind in tun vxlan wireguard bridge; do
                for name in $(ip -brief link show type $kind | cut -d ' ' -f 1); do ip link delete $name; done
            done";
        network.shell(node, script)
    }

    /// Adds and removes the parts of a node's connection.
    ///
    /// # Errors
    /// If the kernel refuses a change.
    pub fn wire(network: &Network, node: usize, wiring: Wiring) -> Result<()> {
        let cable = if wiring.has_cable { "up" } else { "down" };
        network.shell(network.clients(), &format!("ip link set lan{node} {cable}"))?;
        let bridge = match wiring.has_bridge {
            true => format!("ip link show {BRIDGE} || ip link add {BRIDGE} up type bridge"),
            false => format!("! ip link show {BRIDGE} || ip link delete {BRIDGE}"),
        };
        let port = match wiring.has_bridge && wiring.has_port {
            true => format!("master {BRIDGE}"),
            false => "nomaster".to_owned(),
        };
        network.shell(node, &format!("{bridge}; ip link set eth1 up {port}"))
    }

    /// The beginnings of the payloads that have reached the switch since the previous call.
    ///
    /// # Errors
    /// If the socket fails.
    pub fn received(&self) -> Result<Vec<Vec<u8>>> {
        let (mut payloads, mut buffer) = (Vec::new(), [0; 64]);
        loop {
            match recv(self.0.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                Err(Errno::EAGAIN) => return Ok(payloads),
                bytes => payloads.push(buffer[..bytes?].to_vec()),
            }
        }
    }
}
