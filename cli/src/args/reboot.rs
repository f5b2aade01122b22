//! The arguments of `holm cluster reboot`.

use clap::{ArgGroup, Args};

use super::value;

const OPTIONS: [&str; 12] = [
    "update",
    "retry_kernel",
    "allow_restart",
    "nodes",
    "return_vms",
    "no_return_vms",
    "max_pause",
    "node_timeout",
    "settle",
    "dry_run",
    "no_wait",
    "resume",
];

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("may_update").multiple(true).args(["resume", "update"])))]
pub struct Reboot {
    /// The names or ids of the nodes to reboot, in order. The leader is always last [default: all nodes].
    #[arg(value_name = "NODE")]
    pub nodes: Vec<String>,
    /// Install the pending updates of each host first. A new kernel stays only if the node and its VMs work on it.
    #[arg(long)]
    pub update: bool,
    /// Give a kernel that has failed before another trial.
    #[arg(long, requires = "may_update")]
    pub retry_kernel: bool,
    /// Stop the guests that cannot migrate, and start them again. A cluster of one or two nodes needs this.
    #[arg(long)]
    pub allow_restart: bool,
    /// Migrate each node's VMs back after its reboot.
    #[arg(long)]
    pub return_vms: bool,
    /// With --resume or --update, leave VMs on the nodes to which they have migrated.
    #[arg(long, requires = "may_update", conflicts_with = "return_vms")]
    pub no_return_vms: bool,
    /// The longest pause of a guest in a live migration [default: 2s].
    #[arg(long, value_name = "DURATION", value_parser = value::milliseconds)]
    pub max_pause: Option<u64>,
    /// Stop if a node needs longer than this to be drained, to reboot, to recover or to get its VMs back [default: 30m].
    #[arg(long, value_name = "DURATION", value_parser = value::seconds)]
    pub node_timeout: Option<u32>,
    /// How long to watch a rebooted node for new problems before it takes VMs again [default: 15s].
    #[arg(long, value_name = "DURATION", value_parser = value::seconds)]
    pub settle: Option<u32>,
    /// Check for obstacles and show the order of the nodes, without changing the cluster.
    #[arg(long)]
    pub dry_run: bool,
    /// Return as soon as the rolling reboot has begun.
    #[arg(long)]
    pub no_wait: bool,
    /// Continue a rolling reboot that has stopped or was cancelled. Nodes that have rebooted are not rebooted again.
    #[arg(long, conflicts_with = "nodes")]
    pub resume: bool,
    /// Show the latest rolling reboot.
    #[arg(long, conflicts_with_all = OPTIONS)]
    pub status: bool,
    /// Wait for the rolling reboot that is running, and show its progress.
    #[arg(long, conflicts_with_all = OPTIONS, conflicts_with = "status")]
    pub follow: bool,
    /// End the rolling reboot. A node that is already rebooting stays in maintenance.
    #[arg(long, conflicts_with_all = OPTIONS, conflicts_with_all = ["status", "follow"])]
    pub cancel: bool,
}
