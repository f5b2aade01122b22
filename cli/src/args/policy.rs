//! `holm cluster policy …` as typed.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::value::{bytes_per_s, duration, milliseconds};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Show the policy and the allowed range of each value.
    Show,
    /// Change the values that you specify, and keep the others.
    Set(Set),
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)
    .args(["lease_ttl", "margin", "autostart_wait", "migrations_per_node", "migration_bandwidth", "replace_copy_after",
        "verify_copies_every", "resync_bandwidth", "trusted_link", "trash", "fixed_addresses"])))]
pub struct Set {
    /// How long a node can run failover VMs without contact with the cluster. A shorter lease gives faster failover,
    /// but shorter network outages then also stop failover VMs.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub lease_ttl: Option<Duration>,
    /// The additional time that the cluster waits before it fences a node. It allows for clock drift and for VMs that
    /// are slow to stop.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub margin: Option<Duration>,
    /// How long a node waits for the cluster after booting. After this time, it starts its pinned VMs without the
    /// cluster.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub autostart_wait: Option<Duration>,
    /// The number of migrations in which one node takes part at the same time, as source or destination. Further
    /// migrations are queued.
    #[arg(long, value_name = "N", value_parser = super::value::whole::<u32>)]
    pub migrations_per_node: Option<u32>,
    /// The bytes per second that a migration sends at most, for example `50M`, or `unlimited`.
    #[arg(long, value_name = "SIZE", value_parser = bandwidth)]
    pub migration_bandwidth: Option<u64>,
    /// How long a copy of a replicated VM can be unavailable before another node gets a new one, or `never`.
    #[arg(long, value_name = "DURATION", value_parser = period_ms)]
    pub replace_copy_after: Option<u64>,
    /// How often Holm compares the copies of each replicated VM, or `never`.
    #[arg(long, value_name = "DURATION", value_parser = period_ms)]
    pub verify_copies_every: Option<u64>,
    /// The bytes per second that each resynchronisation or verification of copies uses at most, for example `50M`.
    #[arg(long, value_name = "SIZE", value_parser = bytes_per_s)]
    pub resync_bandwidth: Option<u64>,
    /// How long the trash keeps deleted and replaced disks, or `off`. A shorter time applies only to new items.
    #[arg(long, value_name = "DURATION", value_parser = trash_ms)]
    pub trash: Option<u64>,
    /// The subnet of a dedicated link that carries the replication of disks in plain text, for example `10.9.0.0/24`, or
    /// `none`.
    #[arg(long, value_name = "CIDR")]
    pub trusted_link: Option<String>,
    /// With `true`, a node whose host has lost its address does not start, and does not take a new address.
    #[arg(long, value_name = "BOOL")]
    pub fixed_addresses: Option<bool>,
}

/// A duration, or 0 for never.
fn period_ms(text: &str) -> Result<u64, String> {
    if text == "never" {
        return Ok(0);
    }
    let positive = |ms| if ms == 0 { Err("the duration must not be zero".to_owned()) } else { Ok(ms) };
    milliseconds(text).and_then(positive).map_err(|why| format!("{why}. Use `never` to switch this off"))
}

/// A duration, or 0 for `off`. A forgotten unit would mean seconds, which empties the trash.
fn trash_ms(text: &str) -> Result<u64, String> {
    let duration = match text {
        "off" | "0" => Ok(0),
        _ if text.trim().parse::<f64>().is_ok() => {
            Err("the duration needs a unit, for example `12h` or `3d`".to_owned())
        }
        _ => milliseconds(text),
    };
    duration.map_err(|why| format!("{why}. Use `off` to turn the trash off"))
}

/// A rate, or 0 for no limit.
fn bandwidth(text: &str) -> Result<u64, String> {
    if text == "unlimited" {
        return Ok(0);
    }
    bytes_per_s(text).map_err(|why| format!("{why}. Use `unlimited` to remove the limit"))
}
