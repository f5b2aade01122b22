//! The arguments of the commands that make this host a node.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use clap::Args;

use super::values::seconds;
use crate::config::DEFAULT_DATA_DIR;

/// Directory and addresses of this node.
#[derive(Debug, Args)]
pub struct Node {
    /// Directory of the log, snapshots, images and VMs.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Name of this node, unique in the cluster [default: the host's name].
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// IP address of this host for other nodes and for clients. Short for `--peer-listen IP:7461 --api-listen IP:7460`.
    #[arg(long, value_name = "IP", conflicts_with_all = ["peer_listen", "api_listen"])]
    pub address: Option<IpAddr>,
    /// Address of the peer service.
    #[arg(long, default_value = "127.0.0.1:7461", value_name = "IP:PORT")]
    pub peer_listen: SocketAddr,
    /// How other nodes reach the peer service [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    pub peer_advertise: Option<String>,
    /// Address of the REST service.
    #[arg(long, default_value = "127.0.0.1:7460", value_name = "IP:PORT")]
    pub api_listen: SocketAddr,
    /// How others reach the REST service [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    pub api_advertise: Option<String>,
    /// Directory for sockets: a short path, on tmpfs, one for each node.
    #[arg(long, env = "HOLMD_RUN_DIR", default_value = "/run/holm", value_name = "DIR")]
    pub run_dir: PathBuf,
    /// For an open cluster beyond loopback, on a network that you trust: nothing is encrypted, and whoever reaches a node
    /// controls the cluster.
    #[arg(long, env = "HOLMD_INSECURE")]
    pub insecure: bool,
}

impl Node {
    /// Replaces `--address` with the two listen addresses that it stands for.
    pub fn expand_address(&mut self) {
        if let Some(address) = self.address.take() {
            self.peer_listen.set_ip(address);
            self.api_listen.set_ip(address);
        }
    }
}

/// `holmd init`
#[derive(Debug, Args)]
pub struct Init {
    /// Name of the cluster.
    #[arg(long, default_value = "holm", value_name = "NAME")]
    pub cluster: String,
    /// Restore a cluster from a file of `holm cluster backup`, with this host as its first node. Asks for the passphrase, unless
    /// the variable HOLM_BACKUP_PASSPHRASE has it.
    #[arg(long, value_name = "FILE", conflicts_with = "cluster")]
    pub restore: Option<PathBuf>,
    /// File with the passphrase of the backup.
    #[arg(long, value_name = "FILE", requires = "restore")]
    pub passphrase_file: Option<PathBuf>,
    #[command(flatten)]
    pub node: Node,
}

/// `holmd join`
#[derive(Debug, Args)]
pub struct Join {
    /// What `holm node token create` printed on a member; `-` reads it from standard input.
    #[arg(value_name = "TOKEN", conflicts_with = "seed")]
    pub token: Option<String>,
    /// Peer address of any member of an open cluster, which asks for no token; may be given several times.
    #[arg(long, required_unless_present = "token", value_name = "HOST:PORT")]
    pub seed: Vec<String>,
    /// This machine only votes, and holds no VMs: for a small third box beside two machines. It needs no hypervisor.
    #[arg(long)]
    pub witness: bool,
    /// Take the place of this node of an open cluster, under its name: its machine is gone for good. `holm node replace` prints
    /// the whole command.
    #[arg(long, value_name = "OLD", conflicts_with = "token")]
    pub replace: Option<String>,
    /// With --replace: you state that the old machine is off and will stay off. Its VMs are lost with their local disks.
    #[arg(long, requires = "replace")]
    pub confirm_node_off: bool,
    /// Give up after this long: `30s`, `2m`; a bare number is seconds.
    #[arg(long, default_value = "30s", value_name = "DURATION", value_parser = seconds)]
    pub timeout: u32,
    #[command(flatten)]
    pub node: Node,
}
