//! The arguments of the commands for releases and spares. An older release runs the hidden ones, so their options only grow.

use std::net::{IpAddr, SocketAddr};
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
    /// Also dial the top at this address, from now on. Can be repeated. `holm cell spares` on the top prints these options.
    #[arg(long, value_name = "HOST:PORT")]
    pub top: Vec<String>,
    /// Accept only a top whose certificate authority has this fingerprint.
    #[arg(long, value_name = "HEX", requires = "top", value_parser = super::values::sha256)]
    pub fingerprint: Option<String>,
}

/// `holmd adopt`
#[derive(Debug, Args)]
pub struct Adopt {
    /// Data directory of the future node.
    #[arg(long, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// The address on which the spare listens.
    #[arg(long, value_name = "IP")]
    pub listen: IpAddr,
    /// Only check this host and the backups, and print the result.
    #[arg(long)]
    pub plan: bool,
}
