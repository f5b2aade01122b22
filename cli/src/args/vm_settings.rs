//! `holm vm set` as typed, with the settings that `holm vm create` takes too.

use std::time::Duration;

use clap::{Args, ValueEnum};
use holm_api::vm::Readiness;

use super::value::duration;
use super::vm_interface::SecurityGroups;
use super::vm_metadata::Metadata;

/// The networks of a VM.
#[derive(Debug, Args)]
pub struct Networks {
    /// Connect the VM to this network, given by name or id. Can be repeated [default: `default`].
    #[arg(long = "network", value_name = "NETWORK")]
    pub names: Vec<String>,
    /// Do not connect the VM to any network.
    #[arg(long, conflicts_with_all = ["names", "ip", "mac", "publish", "security_groups"])]
    pub no_network: bool,
    /// The VM's IP address on its first network [default: a free address].
    #[arg(long, value_name = "ADDRESS")]
    pub ip: Option<String>,
    /// The VM's MAC address on its first network [default: a free address].
    #[arg(long, value_name = "ADDRESS")]
    pub mac: Option<String>,
    /// Forward a port on every node to a port of the VM, for example `8080:80` or `5353:53/udp`. Can be repeated.
    /// With `vm set`, this replaces all published ports of the VM.
    #[arg(long, value_name = "NODE:GUEST")]
    pub publish: Vec<String>,
    /// Allow publishing a port that the nodes use themselves, such as 22 or 7460. Only administrators can use this
    /// option.
    #[arg(long)]
    pub allow_reserved_ports: bool,
    #[command(flatten)]
    pub groups: SecurityGroups,
}

/// How a VM is kept running.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Availability and restarts")]
#[group(id = "keep")]
pub struct Recovery {
    /// Whether the VM restarts on another node if its node fails [default: pinned, or failover with --copies 2].
    #[arg(long, value_enum)]
    pub availability: Option<Availability>,
    /// The number of nodes that store the VM's root disk and local volumes, 1 or 2. With 2, the VM restarts on the other node
    /// with its data if its node fails. This needs DRBD on both nodes [default: 1].
    #[arg(long, value_name = "N", value_parser = super::value::whole::<u32>)]
    pub copies: Option<u32>,
    /// Whether the VM can get a new root disk after it has lost its own [default: refuse].
    #[arg(long, value_enum, value_name = "WHAT")]
    pub disk_loss: Option<DiskLoss>,
    /// When to restart the VM after it stops by itself [default: on-failure].
    #[arg(long = "restart", value_enum, value_name = "WHEN")]
    pub restart_policy: Option<Restart>,
    /// The VM's position in the start order after its host boots. Lower numbers start first [default: 0].
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = super::value::whole::<i32>)]
    pub start_order: Option<i32>,
    /// How long to wait before starting this VM, after the VMs with a lower start order have started [default: 0s].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub start_delay: Option<Duration>,
    /// Check the guest after each boot, and alert if it fails. For example `port=80,path=/health,permanent,max-reboots=3`.
    ///
    /// Give `port=N`, optionally with an HTTP `path=` and the guest's own `address=` on a LAN, or give `agent` for the guest
    /// agent. The guest has `timeout=5m` to pass. With `permanent`, the check continues, and alerts when it has failed for
    /// `fail-after=1m`. `max-reboots=N` then reboots the guest, at most N times in 24 hours. `none` removes the check.
    #[arg(long, value_name = "CHECK", value_parser = super::readiness::parse)]
    pub readiness: Option<Readiness>,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)
    .args(["availability", "copies", "disk_loss", "restart_policy", "start_order", "start_delay", "readiness", "screen", "usb", "remove_usb", "smbios",
        "disk_bandwidth", "disk_iops", "nested", "any_node", "names", "no_network", "ip", "mac", "publish", "publish_add", "unpublish",
        "security_groups", "no_security_groups", "tags", "untag", "pairs", "description", "protected", "unprotect"])))]
pub struct Set {
    /// The name or id of the VM.
    pub vm: String,
    /// Allow a VM that was created with --node to run on any node.
    #[arg(long)]
    pub any_node: bool,
    /// Turn the screen and the CD drives on or off, from the VM's next start.
    #[arg(long, value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    #[arg(value_parser = clap::builder::BoolishValueParser::new(), hide_possible_values = true)]
    pub screen: Option<bool>,
    #[command(flatten)]
    pub hardware: super::vm_hardware::Hardware,
    /// Take a USB device from the VM at once, as if it were unplugged. Can be repeated.
    #[arg(long, value_name = "DEVICE", value_delimiter = ',')]
    pub remove_usb: Vec<String>,
    #[command(flatten)]
    pub networks: Networks,
    /// Publish another port, and keep the existing ones. Can be repeated.
    #[arg(long, value_name = "NODE:GUEST", conflicts_with_all = ["names", "no_network", "ip", "mac", "publish"])]
    pub publish_add: Vec<String>,
    /// Close a published port, for example `8080` or `5353/udp`, and keep the others. Can be repeated.
    #[arg(long, value_name = "PORT", conflicts_with_all = ["names", "no_network", "ip", "mac", "publish"])]
    pub unpublish: Vec<String>,
    #[command(flatten)]
    pub metadata: Metadata,
    /// Remove a tag. Can be repeated.
    #[arg(long, value_name = "TAG", value_delimiter = ',')]
    pub untag: Vec<String>,
    /// Allow commands to delete the VM and overwrite its disks again.
    #[arg(long, conflicts_with = "protected")]
    pub unprotect: bool,
    #[command(flatten)]
    pub keep: Recovery,
}

/// Whether a VM may come back on another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Availability {
    /// The VM keeps running if the cluster loses its quorum. If its node fails, the VM waits for that node.
    Pinned,
    /// The VM stops if its node loses contact with the cluster, and restarts on another node.
    Failover,
}

/// Whether a VM may lose its local disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DiskLoss {
    /// Keep the data. The VM leaves the node that stores its disk only by a migration.
    Refuse,
    /// Create the disk again from the image. The guest's data on it is lost.
    Recreate,
}

/// When a VM is started again after it ended by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Restart {
    /// Restart after the VMM fails, and also after the guest powers itself off.
    Always,
    /// Restart after the VMM fails.
    OnFailure,
    /// Do not restart the VM automatically.
    Never,
}
