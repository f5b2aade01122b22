//! `holm vm create` as typed.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use holm_api::{Requirement, Toleration};

use super::value::{BoundedWait, disk_gib, memory_mib};
use super::vm_metadata::Metadata;
use super::vm_settings::{Networks, Recovery};

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("size").args(["flavor", "memory_mib", "iso"]).required(true).multiple(true))]
pub struct Create {
    /// The name of the VM. Use 1 to 63 letters, digits, `-`, `_` and `.`, and begin with a letter or a digit. The
    /// name cannot be a number or a UUID. NAME@CELL chooses the cell, and allows a name that other cells have.
    pub name: String,
    /// The name or id of the flavor that sets the VM's sizes. You can use --memory instead.
    #[arg(long)]
    pub flavor: Option<String>,
    /// The VM's memory. Overrides the flavor.
    #[arg(long = "memory", visible_alias = "memory-mib", value_name = "SIZE", value_parser = memory_mib)]
    #[arg(id = "memory_mib")]
    pub memory_mib: Option<u64>,
    /// The number of virtual CPUs. Overrides the flavor [default without a flavor: 1].
    #[arg(long, value_name = "N", value_parser = super::value::whole::<u32>)]
    pub vcpus: Option<u32>,
    /// The size of the root disk. Overrides the flavor [default without a flavor: the size of the image].
    #[arg(long = "disk", visible_alias = "disk-gib", value_name = "SIZE", value_parser = disk_gib)]
    pub disk_gib: Option<u64>,
    /// The name or id of the image to boot. An image from `holm image catalog`, such as `debian:13`, is imported on first
    /// use.
    #[arg(long, required_unless_present = "iso")]
    pub image: Option<String>,
    /// Install a system from this ISO onto an empty disk. Give a file, a URL or an imported image.
    /// The VM needs --disk, and gets 2 GiB of memory by default. A graphical installer needs --screen.
    #[arg(long, conflicts_with_all = ["image", "kernel", "initramfs", "cmdline"])]
    pub iso: Option<String>,
    /// Give the VM a screen, a keyboard, a mouse and two CD drives.
    #[arg(long)]
    pub screen: bool,
    /// Put this ISO into the second CD drive, for example with drivers. Give a file, a URL or an imported image.
    #[arg(long, value_name = "ISO", requires = "screen")]
    pub second_iso: Option<String>,
    #[command(flatten)]
    pub hardware: super::vm_hardware::Hardware,
    #[command(flatten)]
    pub mirror: super::image::Mirror,
    /// Place the VM only on this node, given by name or id.
    #[arg(long)]
    pub node: Option<String>,
    /// Place the VM only in this cell, given by name or id. To use the top's own nodes, give the name of the top.
    #[arg(long)]
    pub cell: Option<String>,
    /// Boot the disk image with this kernel image instead of the node's firmware.
    #[arg(long, value_name = "IMAGE")]
    pub kernel: Option<String>,
    /// Give the kernel this imported initramfs. The kernels of distributions need one.
    #[arg(long, value_name = "IMAGE")]
    pub initramfs: Option<String>,
    /// The kernel command line.
    #[arg(long, value_name = "TEXT")]
    pub cmdline: Option<String>,
    /// Attach a volume, given by name or id. You can repeat this option. If a local volume already has a node, the VM is
    /// placed on that node.
    #[arg(long = "volume", value_name = "VOLUME")]
    pub volumes: Vec<String>,
    /// The action to take if the VM does not fit on any node.
    #[arg(long, value_enum, default_value_t = OnNoHost::Queue)]
    pub on_no_host: OnNoHost,
    #[command(flatten)]
    pub metadata: Metadata,
    #[command(flatten)]
    pub guest: Guest,
    #[command(flatten)]
    pub keep: Recovery,
    #[command(flatten)]
    pub scheduling: Scheduling,
    /// Create this many VMs, named NAME-1, NAME-2 and so on.
    #[arg(long, value_name = "N", value_parser = super::value::whole::<u32>)]
    pub count: Option<u32>,
    /// Create and place either all VMs of --count or none. Without this option, Holm creates as many VMs as the quota
    /// allows, and places each one separately.
    #[arg(long, requires = "count")]
    pub atomic: bool,
    /// Place the VM on a node, but do not start it. Its vCPUs, memory and disk are reserved on that node.
    #[arg(long)]
    pub off: bool,
    /// Show which nodes could run the VM and why the others are refused, without creating it.
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}

/// The ways into the guest.
#[derive(Debug, Args)]
#[command(next_help_heading = "Network and login")]
pub struct Guest {
    #[command(flatten)]
    pub networks: Networks,
    /// Allow SSH logins with this key pair. Can be repeated [default: your key in ~/.ssh].
    #[arg(long = "keypair", value_name = "NAME")]
    pub keypairs: Vec<String>,
    /// Allow SSH logins with the public key in this file. Can be repeated.
    #[arg(long = "ssh-key", value_name = "FILE")]
    pub ssh_keys: Vec<PathBuf>,
    /// Ask for a console password for the image's default user. Only its hash leaves this machine.
    #[arg(long, conflicts_with_all = ["password_file", "iso"])]
    pub password: bool,
    /// Read the console password from this file. Use `-` for standard input.
    #[arg(long, value_name = "FILE", conflicts_with = "iso")]
    pub password_file: Option<PathBuf>,
    /// A file with user data for cloud-init, which begins with `#cloud-config` or `#!`. Use `-` for standard input.
    #[arg(long, value_name = "FILE")]
    pub user_data: Option<PathBuf>,
    /// Give cloud-init no data, so that an existing system keeps its host name, its SSH host keys and its network settings.
    #[arg(long, conflicts_with = "user_data")]
    pub no_seed: bool,
}

/// Demands of a VM on its host. Every demand must be met.
#[derive(Debug, Args)]
#[command(next_help_heading = "Placement")]
pub struct Scheduling {
    /// Place the VM in this availability zone.
    #[arg(long = "az", value_name = "ZONE")]
    pub availability_zone: Option<String>,
    /// Require node labels, for example `gpu`, `!slow`, `disk = nvme`, `disk in (nvme,ssd)` or `cores > 8`. Can be
    /// repeated.
    #[arg(long = "selector", value_name = "SELECTOR")]
    pub selectors: Vec<Requirement>,
    /// Tolerate a node taint, given as KEY, KEY=VALUE or KEY=VALUE:EFFECT. `*` tolerates every taint. Can be
    /// repeated.
    #[arg(long = "toleration", value_name = "TOLERATION")]
    pub tolerations: Vec<Toleration>,
    /// Add the VM to this server group, given by name or id.
    #[arg(long)]
    pub group: Option<String>,
    /// Do not place the new VM on the same node as this VM. Can be repeated.
    #[arg(long, value_name = "VM")]
    pub different_host: Vec<String>,
    /// Place the new VM on the same node as this VM. If you repeat the option, the node of any of these VMs is
    /// allowed.
    #[arg(long, value_name = "VM")]
    pub same_host: Vec<String>,
    /// Place the VM on a node whose API address is in this subnet. This needs the SimpleCidrAffinity filter.
    #[arg(long, value_name = "NETWORK")]
    pub near: Option<String>,
    /// The VM's priority. VMs with a higher priority are placed first.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = super::value::whole::<i32>)]
    pub priority: Option<i32>,
    /// Allow the scheduler to evict this VM for a VM with a higher priority. An evicted VM loses its root disk. This
    /// needs `holm scheduler set --preemption on`.
    #[arg(long)]
    pub preemptible: bool,
}

/// Treatment of a VM that fits on no host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OnNoHost {
    /// The VM waits in BUILD until the build timeout. `holm vm explain` shows the reasons.
    Queue,
    /// The VM goes to ERROR immediately.
    Fail,
}
