//! The arguments of `holm vm top`, `holm vm usage` and `holm node usage`.

use clap::{Args, ValueEnum};

use super::value::seconds;

#[derive(Debug, Args)]
pub struct Top {
    /// Sort by this figure with the highest first, or by name.
    #[arg(long, value_enum, default_value_t = Sort::Cpu)]
    pub sort: Sort,
    /// Show only the VMs on this node, given by name or id.
    #[arg(long)]
    pub node: Option<String>,
    /// Show the VMs of all projects.
    #[arg(long)]
    pub all_projects: bool,
    /// Print the table once, even on a terminal.
    #[arg(long)]
    pub once: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Sort {
    /// Busy host CPUs.
    Cpu,
    /// The share of time that the vCPUs wait for host CPUs.
    Wait,
    /// Occupied host memory.
    Memory,
    /// Occupied disk space.
    Disk,
    /// Bytes read and written per second.
    Io,
    /// Bytes received and sent per second.
    Network,
    /// The name of the VM.
    Name,
}

#[derive(Debug, Args)]
pub struct VmHistory {
    /// The name or id of the VM.
    pub vm: String,
    #[command(flatten)]
    pub period: Period,
}

#[derive(Debug, Args)]
pub struct NodeHistory {
    /// The name or id of the node.
    pub node: String,
    #[command(flatten)]
    pub period: Period,
}

#[derive(Debug, Args)]
pub struct Period {
    /// How far the history goes back. The maximum is 31d [default: 1h].
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    pub last: Option<u32>,
    /// The time that each row averages. Use whole minutes, or whole hours if --last is more than a day [default: 1m or
    /// 1h].
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    pub step: Option<u32>,
}
