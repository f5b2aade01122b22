//! `holm network …` as typed.

use clap::{ArgGroup, Args, Subcommand, ValueEnum};

use super::delete::Delete;
use super::project::ListOfProject;
use super::security_group::Family;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a network.
    ///
    /// By default, the network spans all nodes, and its VMs reach other networks through NAT on their node.
    Create(Create),
    /// List the networks that the project can use.
    List(List),
    /// Show a network.
    Show(Target),
    /// Change the LAN, IPv6, DNS, encryption or isolation settings of a network.
    ///
    /// Only administrators can change the device and the addresses of a `bridge` network.
    Set(Set),
    /// Say whether a connection would pass, and which rule, route or node condition decides it.
    ///
    /// For example, `holm network explain till-1 db:5432`. No packet is sent. With `-o name`, the command prints only
    /// `allowed`, `blocked` or `unknown`.
    Explain(Explain),
    /// Delete a network that no VM is connected to.
    Delete(Delete),
    /// Print the configuration that puts a host's interface into a bridge.
    ///
    /// The configuration is for systemd-networkd, netplan or NetworkManager.
    BridgeConfig(BridgeConfig),
}

#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    pub projects: ListOfProject,
    /// List the networks that an OpenStack client has created without a subnet instead.
    #[arg(long)]
    pub empty: bool,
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
    #[arg(long, requires = "device", value_name = "NUMBER", value_parser = super::value::whole::<u16>)]
    pub vlan: Option<u16>,
    /// The LAN addresses to give to VMs, for example `192.168.1.100-192.168.1.150`. No other machine may use them.
    #[arg(long, requires = "device", requires = "subnet")]
    pub range: Option<String>,
    /// The address of the LAN's router.
    #[arg(long, requires = "device", requires = "subnet", value_name = "ADDRESS")]
    pub gateway: Option<String>,
    #[command(flatten)]
    pub settings: Settings,
    /// Create the network even if its subnet contains a node's address, or a network manager controls --device. Only
    /// administrators can use this option.
    #[arg(long)]
    pub force: bool,
}

/// The settings of a network that can change later.
#[derive(Debug, Args)]
pub struct Settings {
    /// Whether the VMs of a `nat` network get IPv6 addresses [default for a new network: off].
    #[arg(long, value_enum)]
    pub ipv6: Option<Switch>,
    /// Turn IPv6 on with this subnet, for example `fd12:3456:789a:1::/64` [default: a free unique local subnet].
    #[arg(long, value_name = "SUBNET")]
    pub subnet6: Option<String>,
    /// A DNS server for names other than those of VMs. Can be given up to three times [default: those of each node].
    #[arg(long = "resolver", value_name = "ADDRESS", value_delimiter = ',')]
    pub resolvers: Vec<String>,
    /// The search domain of the VMs [default for a `nat` network: NAME.internal].
    #[arg(long)]
    pub domain: Option<String>,
    /// Whether the traffic of a `nat` network is encrypted between nodes. This needs a closed cluster and WireGuard, and
    /// lowers the MTU of the VMs [default: on while the cluster is closed].
    #[arg(long = "encryption", value_enum, value_name = "ENCRYPTION")]
    pub encrypted: Option<Switch>,
    /// Make an exception to the isolation of a `nat` network: `host:5432` or `host:123/udp` for a service of the nodes,
    /// `projects:shop+office` for the VMs of two projects, or `low-ports` for source ports below 1024. Only administrators
    /// can use this option. Can be repeated.
    #[arg(long, value_name = "ALLOWANCE", value_delimiter = ',')]
    pub allow: Vec<String>,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").required(true).multiple(true).args([
    "ipv6", "subnet6", "resolvers", "domain", "encrypted", "allow", "revoke", "isolated", "default_resolvers", "default_domain",
    "device", "vlan", "subnet", "range", "gateway", "no_gateway", "site_dhcp"])))]
pub struct Set {
    /// The name or id of the network.
    pub network: String,
    #[command(flatten)]
    pub settings: Settings,
    /// Remove an exception that --allow has made, and end its connections. Can be repeated.
    #[arg(long, value_name = "ALLOWANCE", value_delimiter = ',')]
    pub revoke: Vec<String>,
    /// Whether the VMs of a `nat` network are kept from the services of the nodes, from other projects and from low source
    /// ports. If connections would end, the command lists them and changes nothing. Only administrators can use this option.
    #[arg(long = "isolation", value_enum, value_name = "ISOLATION")]
    pub isolated: Option<Switch>,
    /// Turn the isolation on although connections would end.
    #[arg(long, requires = "isolated")]
    pub end_connections: bool,
    /// Use the DNS servers of each node again.
    #[arg(long, conflicts_with = "resolvers")]
    pub default_resolvers: bool,
    /// Use the default search domain again.
    #[arg(long, conflicts_with = "domain")]
    pub default_domain: bool,
    /// Connect the VMs to the LAN through this bridge or interface. Running guests follow at once.
    #[arg(long)]
    pub device: Option<String>,
    /// The VLAN id to use on the device, or 0 for none.
    #[arg(long, value_name = "NUMBER", value_parser = super::value::whole::<u16>)]
    pub vlan: Option<u16>,
    /// The subnet of the LAN, for example `192.168.1.0/24`. It must contain the range and the gateway.
    #[arg(long)]
    pub subnet: Option<String>,
    /// The LAN addresses to give to VMs. A VM whose address is outside them gets a new one, and needs a restart.
    #[arg(long)]
    pub range: Option<String>,
    /// The address of the LAN's router.
    #[arg(long, value_name = "ADDRESS")]
    pub gateway: Option<String>,
    /// Announce no router to the VMs.
    #[arg(long, conflicts_with = "gateway")]
    pub no_gateway: bool,
    /// Let the site's DHCP server assign the addresses of the VMs.
    #[arg(long, conflicts_with_all = ["subnet", "range", "gateway"])]
    pub site_dhcp: bool,
    /// Accept a --subnet6 or --range that contains a node's address, or a --device that a network manager controls.
    /// Only administrators can use this option.
    #[arg(long)]
    pub force: bool,
}

#[derive(Debug, Args)]
pub struct Explain {
    /// The VM, node or IP address that opens the connection.
    pub from: String,
    /// The VM, node or IP address that receives it, with the port: `db:5432`, `db:53/udp` or `[fd00::7]:443`. For a
    /// published port, name a node.
    #[arg(value_name = "TO:PORT")]
    pub to: String,
    /// `tcp`, `udp`, `icmp`, or the name or number of another IP protocol [default: tcp].
    #[arg(long)]
    pub protocol: Option<String>,
    /// The version of IP [default: that of the given addresses, otherwise ipv4].
    #[arg(long, value_enum)]
    pub family: Option<Family>,
    /// The network to use, if the VMs have several.
    #[arg(long)]
    pub network: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Switch {
    On,
    Off,
}

impl Switch {
    pub fn is_on(self) -> bool {
        self == Self::On
    }
}

/// How the VMs of a network reach other networks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// A private network that spans all nodes. Outgoing traffic uses the address of the VM's node.
    Nat,
    /// The VMs connect directly to the site's LAN.
    Bridge,
}
