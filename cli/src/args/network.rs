//! `holm network …` as typed.

use clap::{Args, Subcommand, ValueEnum};

use super::delete::Delete;
use super::project::ListOfProject;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a network. Without options it spans all nodes, and its VMs reach the world through their node.
    Create(Create),
    /// Lists the networks that the project may use.
    List(ListOfProject),
    /// Shows a network.
    Show(Target),
    /// Deletes a network that no VM is connected to.
    Delete(Delete),
    /// Prints the configuration that makes systemd-networkd, netplan or NetworkManager put an interface into a bridge.
    BridgeConfig(BridgeConfig),
}

#[derive(Debug, Args)]
pub struct BridgeConfig {
    /// The interface, such as `eth0`.
    pub device: String,
    /// Name or id of the node whose host has the interface.
    #[arg(long)]
    pub node: String,
}

#[derive(Debug, Args)]
pub struct Target {
    /// Name or id.
    pub network: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// How its VMs reach the world [default: `bridge` with --device, else `nat`].
    #[arg(long, value_enum)]
    pub kind: Option<Kind>,
    /// The subnet of its addresses, `10.90.0.0/16` [default: a free subnet; with --device, the site's DHCP gives addresses].
    #[arg(long)]
    pub subnet: Option<String>,
    /// Connect its VMs to the site's LAN through this bridge or interface of each node, `eth0`. Nodes keep their own
    /// addresses there. An interface that systemd-networkd or NetworkManager manages must be in a bridge already.
    #[arg(long)]
    pub device: Option<String>,
    /// The number of a VLAN on --device.
    #[arg(long, requires = "device", value_name = "NUMBER")]
    pub vlan: Option<u16>,
    /// Addresses of the LAN for VMs, used by no other machine: `192.168.1.100-192.168.1.150`.
    #[arg(long, requires = "device", requires = "subnet")]
    pub range: Option<String>,
    /// The address of the LAN's router.
    #[arg(long, requires = "device", requires = "subnet", value_name = "ADDRESS")]
    pub gateway: Option<String>,
    /// Create the network even if it contains addresses of the nodes, or a network manager manages --device. For
    /// administrators only.
    #[arg(long)]
    pub force: bool,
}

/// How the VMs of a network reach the world.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// A private network across all nodes; to the world its VMs have their node's address.
    Nat,
    /// VMs are on the site's own LAN.
    Bridge,
}
