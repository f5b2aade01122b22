//! `holm network …` as typed.

use clap::{Args, Subcommand, ValueEnum};

use super::delete::Delete;
use super::project::ListOfProject;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a network.
    ///
    /// By default, the network spans all nodes, and its VMs reach other networks through NAT on their node.
    Create(Create),
    /// List the networks that the project can use.
    List(ListOfProject),
    /// Show a network.
    Show(Target),
    /// Delete a network that no VM is connected to.
    Delete(Delete),
    /// Print the configuration that puts a host's interface into a bridge.
    ///
    /// The configuration is for systemd-networkd, netplan or NetworkManager.
    BridgeConfig(BridgeConfig),
}

#[derive(Debug, Args)]
pub struct BridgeConfig {
    /// The interface, for example `eth0`.
    pub device: String,
    /// The name or id of the node that has the interface.
    #[arg(long)]
    pub node: String,
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the network.
    pub network: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// How the VMs reach other networks [default: `bridge` with --device, otherwise `nat`].
    #[arg(long, value_enum)]
    pub kind: Option<Kind>,
    /// The subnet, for example `10.90.0.0/16` [default: a free subnet, or the LAN's DHCP server with --device].
    #[arg(long)]
    pub subnet: Option<String>,
    /// Connect the VMs to the LAN through this bridge or interface on each node, for example `eth0`. The nodes keep
    /// their own addresses on it. If systemd-networkd or NetworkManager manages the interface, it must already be in
    /// a bridge.
    #[arg(long)]
    pub device: Option<String>,
    /// The VLAN id to use on --device.
    #[arg(long, requires = "device", value_name = "NUMBER")]
    pub vlan: Option<u16>,
    /// The LAN addresses to give to VMs, for example `192.168.1.100-192.168.1.150`. No other machine may use them.
    #[arg(long, requires = "device", requires = "subnet")]
    pub range: Option<String>,
    /// The address of the LAN's router.
    #[arg(long, requires = "device", requires = "subnet", value_name = "ADDRESS")]
    pub gateway: Option<String>,
    /// Create the network even if its subnet contains a node's address, or a network manager controls --device. Only
    /// administrators can use this option.
    #[arg(long)]
    pub force: bool,
}

/// How the VMs of a network reach other networks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// A private network that spans all nodes. Outgoing traffic uses the address of the VM's node.
    Nat,
    /// The VMs connect directly to the site's LAN.
    Bridge,
}
