//! The arguments of the daemon.

use std::path::PathBuf;

use clap::Args;

use super::values::seconds;
use crate::config::{DEFAULT_DATA_DIR, HypervisorChoice};

/// `holmd run`
#[derive(Debug, Args)]
pub struct Run {
    /// Directory that `holmd init` or `holmd join` prepared.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// Overrides `hypervisor.kind` of holmd.toml.
    #[arg(long, env = "HOLMD_HYPERVISOR")]
    pub hypervisor: Option<HypervisorChoice>,
    /// Overrides `insecure` of holmd.toml.
    #[arg(long, env = "HOLMD_INSECURE")]
    pub insecure: bool,
    /// Overrides `networks.enabled` of holmd.toml: whether to make networks for VMs on this host.
    #[arg(long, env = "HOLMD_NETWORKS", value_name = "BOOL")]
    pub networks: Option<bool>,
    /// Overrides `log.level` of holmd.toml.
    #[arg(long, env = "HOLMD_LOG", value_name = "FILTER")]
    pub log: Option<String>,
    /// The data directory was moved here from another machine, and is used nowhere else any more. Needed once.
    #[arg(long)]
    pub moved: bool,
    /// How long a voter may be silent before another node votes in its place. For tests, which cannot wait so long.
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
