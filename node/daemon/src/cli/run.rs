//! The arguments of the daemon.

use std::path::PathBuf;

use clap::Args;
use holm_node_base::config::{DEFAULT_DATA_DIR, HypervisorChoice};

use super::values::seconds;

/// `holmd run`
#[derive(Debug, Args)]
pub struct Run {
    /// Data directory that `holmd init` or `holmd join` created.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` in holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// Overrides `hypervisor.kind` in holmd.toml.
    #[arg(long, env = "HOLMD_HYPERVISOR")]
    pub hypervisor: Option<HypervisorChoice>,
    /// Overrides `insecure` in holmd.toml.
    #[arg(long, env = "HOLMD_INSECURE")]
    pub insecure: bool,
    /// Whether to create networks for VMs on this host. Overrides `networks.enabled` in holmd.toml.
    #[arg(long, env = "HOLMD_NETWORKS", value_name = "BOOL")]
    pub networks: Option<bool>,
    /// Overrides `log.level` in holmd.toml.
    #[arg(long, env = "HOLMD_LOG", value_name = "FILTER")]
    pub log: Option<String>,
    /// Confirm that the data directory was moved from another host and is no longer used there. Needed only for the
    /// first start after the move.
    #[arg(long)]
    pub moved: bool,
    /// Serve the web page from this folder instead of the built-in one. For work on the page.
    #[arg(long, hide = true, env = "HOLMD_WEB_DIR", value_name = "DIR")]
    pub web_dir: Option<PathBuf>,
    /// Use the files that `holmd install-hypervisor --into` has put here. `holm dev` sets the variable.
    #[arg(long, hide = true, env = "HOLMD_HYPERVISOR_DIR", value_name = "DIR")]
    pub hypervisor_dir: Option<PathBuf>,
    /// Never reboot this host, whatever holmd.toml allows. `holm dev` sets the variable.
    #[arg(long, hide = true, env = "HOLMD_DEVELOPMENT")]
    pub development: bool,
    /// Time for which an address must be missing before the node acts. For tests only.
    #[arg(long, hide = true, env = "HOLMD_ADDRESS_WAIT", value_name = "DURATION", default_value = "30s")]
    #[arg(value_parser = seconds)]
    pub address_wait: u32,
    /// Directory in which the kernel identifies the hardware. For tests only.
    #[arg(long, hide = true, env = "HOLMD_HARDWARE_DIR", value_name = "DIR", default_value = "/sys/class")]
    pub hardware_dir: PathBuf,
    /// Time after which an unreachable voter is replaced by another node. For tests only.
    #[arg(
        long,
        hide = true,
        env = "HOLMD_REPLACE_VOTER_AFTER",
        value_name = "DURATION",
        default_value = "3m"
    )]
    #[arg(value_parser = seconds)]
    pub replace_voter_after: u32,
}
