//! The arguments of the commands that repair a node or its cluster.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;
use holm_node_base::config::DEFAULT_DATA_DIR;

use super::values::member;

/// `holmd recover`
#[derive(Debug, Args)]
pub struct Recover {
    /// Data directory of this node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Confirm that this node is off, and stays off until you run `holmd recover --follow` on it. Repeat the option for
    /// each unreachable voter.
    #[arg(long, value_name = "NODE")]
    pub confirm_node_off: Vec<String>,
    /// Rejoin a cluster that was recovered without this node. The node keeps its id and its VMs. If the cluster was
    /// restored from a backup on new hosts, give the peer address of one of them. If the cluster was recovered twice, this
    /// chooses the other recovery.
    #[arg(long, conflicts_with = "confirm_node_off", value_name = "HOST:PORT", num_args = 0..=1, default_missing_value = "")]
    pub follow: Option<String>,
    /// If the cluster was recovered twice, choose the recovery of this node. The nodes of the other one rejoin with their disks.
    #[arg(long, conflicts_with_all = ["confirm_node_off", "follow"])]
    pub keep: bool,
}

/// `holmd set-address`
#[derive(Debug, Args)]
pub struct SetAddress {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// New address on which to listen for other nodes.
    #[arg(long, value_name = "IP:PORT")]
    pub peer_listen: Option<SocketAddr>,
    /// Address that other nodes connect to, for example behind NAT [default: the value of --peer-listen].
    #[arg(long, value_name = "HOST:PORT")]
    pub peer_advertise: Option<String>,
    /// New address on which to serve the REST API.
    #[arg(long, value_name = "IP:PORT")]
    pub api_listen: Option<SocketAddr>,
    /// Address of the REST API for clients and other nodes [default: the value of --api-listen].
    #[arg(long, value_name = "HOST:PORT")]
    pub api_advertise: Option<String>,
    /// New peer address of another node that has also moved. Can be repeated. It is enough to give every node the
    /// address of the same one node.
    #[arg(long, value_name = "NAME=HOST:PORT", value_parser = member)]
    pub member: Vec<(String, String)>,
}

/// `holmd reset`
#[derive(Debug, Args)]
pub struct Reset {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` in holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// Confirm the deletion by giving the name of this node.
    #[arg(long, value_name = "NAME")]
    pub confirm: Option<String>,
    /// Also delete the disks of the guests. Without this option, they are moved to a separate directory.
    #[arg(long)]
    pub delete_disks: bool,
}
