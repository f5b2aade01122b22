//! The arguments of the commands for releases and spares. An older release runs the hidden ones, so their options only grow.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;
use holm_node_base::config::DEFAULT_DATA_DIR;

/// `holmd check-release`
#[derive(Debug, Args)]
pub struct CheckRelease {
    /// Data directory of the node.
    #[arg(long, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// The version that the cluster has now.
    #[arg(long, value_name = "NUMBER")]
    pub cluster_version: u32,
    /// Also boot the test guest.
    #[arg(long)]
    pub boot_guest: bool,
    /// Accept a hypervisor that is older than the host's.
    #[arg(long)]
    pub allow_downgrade: bool,
}

/// `holmd spare`
#[derive(Debug, Args)]
pub struct Spare {
    /// Directory for the code, and for the node that this host becomes.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Address on which to wait for a cluster, with UDP and TCP.
    #[arg(long, default_value = "0.0.0.0:7462", value_name = "IP:PORT", conflicts_with = "start")]
    pub listen: SocketAddr,
    /// Print the code, and let systemd run the spare now and after each boot.
    #[arg(long)]
    pub start: bool,
}
