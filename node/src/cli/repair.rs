//! The arguments of the commands that repair a node or its cluster.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;

use super::values::member;
use crate::config::DEFAULT_DATA_DIR;

/// `holmd recover`
#[derive(Debug, Args)]
pub struct Recover {
    /// Data directory of this node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// You state that this machine is off, and stays off until it is told to follow; once for each voter that does not answer.
    #[arg(long, value_name = "NODE")]
    pub confirm_node_off: Vec<String>,
    /// Bring this node back to a cluster that was recovered without it, with its node id and its VMs. Name a member's peer service
    /// if the cluster was restored from a backup on machines that this node does not know.
    #[arg(long, conflicts_with = "confirm_node_off", value_name = "HOST:PORT", num_args = 0..=1, default_missing_value = "")]
    pub follow: Option<String>,
}

/// `holmd set-address`
#[derive(Debug, Args)]
pub struct SetAddress {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// New address of the peer service.
    #[arg(long, value_name = "IP:PORT")]
    pub peer_listen: Option<SocketAddr>,
    /// How other nodes reach the peer service [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    pub peer_advertise: Option<String>,
    /// New address of the REST service.
    #[arg(long, value_name = "IP:PORT")]
    pub api_listen: Option<SocketAddr>,
    /// How others reach the REST service [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    pub api_advertise: Option<String>,
    /// Where the peer service of another member is now, which moved too; may be given several times. One member that all others
    /// are told is enough: it brings them together.
    #[arg(long, value_name = "NAME=HOST:PORT", value_parser = member)]
    pub member: Vec<(String, String)>,
}

/// `holmd reset`
#[derive(Debug, Args)]
pub struct Reset {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// The name of this node: you have read what is deleted.
    #[arg(long, value_name = "NAME")]
    pub confirm: Option<String>,
    /// Delete the guests' disks too; otherwise they are kept in a folder of their own.
    #[arg(long)]
    pub delete_disks: bool,
}
