//! `holm vm migrate` as typed.

use clap::Args;

use super::value::{BoundedWait, bytes_per_s, milliseconds};

#[derive(Debug, Args)]
// Large disks on a slow link take much longer than other work.
#[command(mut_arg("timeout", |timeout| timeout.default_value("24h")))]
pub struct Migrate {
    /// The name or id of the VM.
    pub vm: String,
    /// The name or id of the destination [default: the node that the scheduler chooses].
    #[arg(long)]
    pub node: Option<String>,
    /// Shut a running VM down for the migration, and start it again afterwards.
    #[arg(long)]
    pub cold: bool,
    /// Give up a live migration if the guest would be paused for longer than this [default: 2s].
    #[arg(long, value_name = "DURATION", value_parser = milliseconds, conflicts_with = "cold")]
    pub max_pause: Option<u64>,
    /// Send at most this many bytes per second, for example `50M` [default: the limit in the cluster's policy].
    #[arg(long, value_name = "SIZE", value_parser = bytes_per_s)]
    pub bandwidth: Option<u64>,
    /// Show the destination, the amount of data and any obstacles, without migrating the VM.
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}
