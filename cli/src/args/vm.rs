//! `holm vm …` as typed.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use holm_api::{Requirement, Toleration};

use super::connect;
use super::delete::IfExists;
use super::value::{BoundedWait, Wait, bytes, disk_gib, duration, memory_mib};
use super::vm_backup as backup;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a VM, and waits until it is ACTIVE.
    Create(Box<Create>),
    /// Lists VMs.
    List(List),
    /// Shows a VM.
    Show(Target),
    /// Powers a VM on.
    Start(Start),
    /// Powers a VM off: presses its power button, and cuts the power after the time-out.
    Stop(Stop),
    /// Powers a VM off and on again.
    Reboot(Reboot),
    /// Deletes a VM and its disks.
    Delete(Delete),
    /// Prints the end of a VM's console log.
    Log(Log),
    /// Attaches this terminal to a VM's serial console; Ctrl-] detaches, and so does Ctrl-Q typed twice.
    Console(Target),
    /// Logs in to a guest with ssh, through any node: this machine needs no route to it.
    Ssh(connect::Ssh),
    /// Forwards ports of this machine to a guest, through any node.
    PortForward(connect::PortForward),
    /// Connects standard input and output to a port of a guest, for programs that take a `ProxyCommand`.
    Tunnel(connect::Tunnel),
    /// Explains why a VM is on its node, or why no node takes it, node by node.
    Explain(Explain),
    /// Repeats the last scheduling decision about a VM on the state and policy of that time, and compares the results.
    /// Decisions older than the asked node's snapshot cannot be repeated.
    Replay(Target),
    /// Changes a VM's availability, restarts, start order and networks; options that are not given keep their value.
    Set(Set),
    /// Starts the VMs of a dead machine on other nodes, with new disks. You must know that the machine is off.
    Evacuate(Evacuate),
    /// Moves a VM with its disk to another cell. It is shut down for that, and started again there if it was on.
    Move(Move),
    /// Saves a VM's disk and settings to a directory or an S3-compatible store, while its guest runs on.
    Backup(backup::Backup),
    /// Makes a VM from a backup, on this cluster or another. Repeat the command to continue an interrupted restore.
    Restore(Box<backup::Restore>),
    /// Ends a step that a VM is stuck in; the next report of its node sets the VM's status. Steps end by themselves, so
    /// this should never be needed.
    ResetState(Target),
}

#[derive(Debug, Args)]
pub struct Target {
    /// Name or id.
    pub vm: String,
}

#[derive(Debug, Args)]
pub struct Explain {
    /// Name or id.
    pub vm: String,
    /// List every node, however many there are.
    #[arg(long)]
    pub all: bool,
}

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("size").args(["flavor", "memory_mib"]).required(true).multiple(true))]
pub struct Create {
    /// 1 to 63 letters, digits, `-`, `_` and `.`; begins with a letter or a digit, and is not a number or a UUID.
    pub name: String,
    /// Name or id of a flavor, which sets the VM's sizes; not needed with --memory.
    #[arg(long)]
    pub flavor: Option<String>,
    /// The VM's memory, in place of the flavor's.
    #[arg(long = "memory", visible_alias = "memory-mib", value_name = "SIZE", value_parser = memory_mib)]
    #[arg(id = "memory_mib")]
    pub memory_mib: Option<u64>,
    /// The number of virtual CPUs, in place of the flavor's [default without a flavor: 1].
    #[arg(long, value_name = "N")]
    pub vcpus: Option<u32>,
    /// The size of the root disk, in place of the flavor's [default without a flavor: the size of the image].
    #[arg(long = "disk", visible_alias = "disk-gib", value_name = "SIZE", value_parser = disk_gib)]
    pub disk_gib: Option<u64>,
    /// Name or id of the image that the VM boots.
    #[arg(long)]
    pub image: String,
    /// Place the VM on this node only, by name or id.
    #[arg(long)]
    pub node: Option<String>,
    /// In a cluster that has cells: run the VM in this cell only, by name or id; the cluster's own name means its own nodes.
    #[arg(long)]
    pub cell: Option<String>,
    /// Start a disk image with this kernel image instead of the node's firmware.
    #[arg(long, value_name = "IMAGE")]
    pub kernel: Option<String>,
    /// Kernel command line.
    #[arg(long, value_name = "TEXT")]
    pub cmdline: Option<String>,
    /// A shared volume for the VM, by name or id; may be repeated, and the guest sees the volumes in this order.
    #[arg(long = "volume", value_name = "VOLUME")]
    pub volumes: Vec<String>,
    /// What happens when no node fits.
    #[arg(long, value_enum, default_value_t = OnNoHost::Queue)]
    pub on_no_host: OnNoHost,
    #[command(flatten)]
    pub guest: Guest,
    #[command(flatten)]
    pub keep: Keep,
    #[command(flatten)]
    pub scheduling: Scheduling,
    /// Create this many VMs, named NAME-1, NAME-2 …
    #[arg(long, value_name = "N")]
    pub count: Option<u32>,
    /// With --count: create all VMs or none, and place all at once or none. Without it, as many VMs are created as the
    /// quota allows, and each is placed by itself
    #[arg(long, requires = "count")]
    pub atomic: bool,
    /// Give the VM a host, and leave it off. Its vCPUs, memory and disk are reserved there.
    #[arg(long)]
    pub off: bool,
    /// Create nothing; say which nodes would take the VM and why the others would not.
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
    /// A key pair whose owner may log in, by name; may be repeated [default: your own key in ~/.ssh].
    #[arg(long = "keypair", value_name = "NAME")]
    pub keypairs: Vec<String>,
    /// A file with a public SSH key whose owner may log in; may be repeated.
    #[arg(long = "ssh-key", value_name = "FILE")]
    pub ssh_keys: Vec<PathBuf>,
    /// User data for cloud-init in the guest: a file that begins with `#cloud-config` or `#!`; `-` for standard input.
    #[arg(long, value_name = "FILE")]
    pub user_data: Option<PathBuf>,
}

/// The networks of a VM.
#[derive(Debug, Args)]
pub struct Networks {
    /// A network to connect the VM to, by name or id; may be repeated [default: `default`].
    #[arg(long = "network", value_name = "NETWORK")]
    pub names: Vec<String>,
    /// Connect the VM to no network.
    #[arg(long, conflicts_with_all = ["names", "ip", "mac", "publish"])]
    pub no_network: bool,
    /// The VM's IP address on its first network [default: a free address].
    #[arg(long, value_name = "ADDRESS")]
    pub ip: Option<String>,
    /// The VM's MAC address on its first network [default: a free address].
    #[arg(long, value_name = "ADDRESS")]
    pub mac: Option<String>,
    /// Publish a port of the VM on all nodes, as NODE:GUEST: `8080:80`, `5353:53/udp`; may be repeated. With `vm set`,
    /// this replaces all published ports of the VM.
    #[arg(long, value_name = "NODE:GUEST")]
    pub publish: Vec<String>,
    /// Allow publishing a port that the nodes need themselves, such as 22 or 7460. For administrators only.
    #[arg(long)]
    pub allow_reserved_ports: bool,
}

/// How a VM is kept running.
#[derive(Clone, Copy, Debug, Args)]
#[command(next_help_heading = "Keeping it running")]
#[group(id = "keep")]
pub struct Keep {
    /// Whether the VM is restarted on another node when its own is lost [default: pinned].
    #[arg(long, value_enum)]
    pub availability: Option<Availability>,
    /// Whether the VM may lose its local disk when it moves to another node [default: refuse].
    #[arg(long, value_enum, value_name = "WHAT")]
    pub disk_loss: Option<DiskLoss>,
    /// When the VM is started again after it ended by itself [default: never].
    #[arg(long = "restart", value_enum, value_name = "WHEN")]
    pub restart_policy: Option<Restart>,
    /// The VM's place in the order in which a host starts its VMs after a boot: lower numbers first [default: 0].
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub start_order: Option<i32>,
    /// How long the host waits before this VM once the VMs of lower order have started [default: 0s].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub start_delay: Option<Duration>,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)
    .args(["availability", "disk_loss", "restart_policy", "start_order", "start_delay", "any_node", "names", "no_network", "ip", "mac", "publish", "publish_add", "unpublish"])))]
pub struct Set {
    /// Name or id.
    pub vm: String,
    /// Allow any node for a VM that was created for one (--node).
    #[arg(long)]
    pub any_node: bool,
    #[command(flatten)]
    pub networks: Networks,
    /// Publish one more port and keep the others; may be repeated.
    #[arg(long, value_name = "NODE:GUEST", conflicts_with_all = ["names", "no_network", "ip", "mac", "publish"])]
    pub publish_add: Vec<String>,
    /// Close a published port and keep the others: `8080`, `5353/udp`; may be repeated.
    #[arg(long, value_name = "PORT", conflicts_with_all = ["names", "no_network", "ip", "mac", "publish"])]
    pub unpublish: Vec<String>,
    #[command(flatten)]
    pub keep: Keep,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("which").required(true).args(["vms", "node"])))]
pub struct Evacuate {
    /// Names or ids; one that does not exist means that none is evacuated.
    #[arg(value_name = "VM")]
    pub vms: Vec<String>,
    /// Evacuate all pinned VMs of this node, by name or id. Failover VMs are restarted without this command.
    #[arg(long)]
    pub node: Option<String>,
    /// You state that the machine is switched off, and will reach the cluster when it is switched on again. Otherwise the
    /// VMs run twice.
    #[arg(long, required = true)]
    pub confirm_node_off: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Move {
    /// Name or id.
    pub vm: String,
    /// Name or id of the cell that the VM moves to.
    #[arg(long)]
    pub cell: String,
    #[command(flatten)]
    pub wait: BoundedWait,
}

/// Whether a VM may come back on another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Availability {
    /// The VM keeps running through any fault of the cluster, and waits for its own node if that is lost.
    Pinned,
    /// The VM stops when its node loses contact with the cluster, and is restarted on another node.
    Failover,
}

/// Whether a VM may lose its local disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DiskLoss {
    /// The disk holds data: the VM stays on the node that has it.
    Refuse,
    /// The disk is made anew from the image; the guest's data on it is lost.
    Recreate,
}

/// When a VM is started again after it ended by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Restart {
    /// After every end, also when the guest powered itself off.
    Always,
    /// After a failure of the VMM.
    OnFailure,
    Never,
}

/// Demands of a VM on its host. Every demand must be met.
#[derive(Debug, Args)]
#[command(next_help_heading = "Placement")]
pub struct Scheduling {
    /// Place the VM in this availability zone.
    #[arg(long = "az", value_name = "ZONE")]
    pub availability_zone: Option<String>,
    /// A demand on the node's labels: `gpu`, `!slow`, `disk = nvme`, `disk in (nvme,ssd)`, `cores > 8`; may be repeated.
    #[arg(long = "selector", value_name = "SELECTOR")]
    pub selectors: Vec<Requirement>,
    /// A taint of nodes that the VM tolerates: KEY, KEY=VALUE, KEY=VALUE:EFFECT, or `*` for every taint; may be repeated.
    #[arg(long = "toleration", value_name = "TOLERATION")]
    pub tolerations: Vec<Toleration>,
    /// A server group for the VM to join, by name or id.
    #[arg(long)]
    pub group: Option<String>,
    /// Place the VM on another host than this VM; may be repeated.
    #[arg(long, value_name = "VM")]
    pub different_host: Vec<String>,
    /// Place the VM on the same host as this VM, or as one of several; may be repeated.
    #[arg(long, value_name = "VM")]
    pub same_host: Vec<String>,
    /// Place the VM on a node whose API address is in this network; needs the filter SimpleCidrAffinity.
    #[arg(long, value_name = "NETWORK")]
    pub near: Option<String>,
    /// The VM's priority: VMs of greater priority are placed first.
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub priority: Option<i32>,
    /// Allow the scheduler to evict the VM, with the loss of its disks, for a VM of greater priority; needs preemption in
    /// the scheduler's policy.
    #[arg(long)]
    pub preemptible: bool,
}

/// Treatment of a VM that fits on no host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OnNoHost {
    /// The VM waits, with the reasons shown, until the cluster's build time-out.
    Queue,
    /// The VM goes to ERROR at once.
    Fail,
}

#[derive(Debug, Args)]
pub struct List {
    /// Only VMs placed on this node, by name or id.
    #[arg(long)]
    pub node: Option<String>,
    /// Only VMs in this cell, by name or id.
    #[arg(long)]
    pub cell: Option<String>,
    /// Only VMs in this status (BUILD, ACTIVE, PAUSED, SHUTOFF, ERROR, MIGRATING, DELETING).
    #[arg(long, ignore_case = true)]
    pub status: Option<String>,
    /// List the records of all projects.
    #[arg(long)]
    pub all_projects: bool,
    /// Keep the list up to date: redraws on a terminal, prints a line for each change in a pipe.
    #[arg(short, long)]
    pub watch: bool,
}

#[derive(Debug, Args)]
pub struct Start {
    /// Name or id.
    pub vm: String,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Stop {
    /// Name or id.
    pub vm: String,
    /// Cut the power at once.
    #[arg(long)]
    pub force: bool,
    /// How long the guest may take to shut down before its power is cut [default: 60s].
    #[arg(long, value_name = "DURATION", value_parser = duration, conflicts_with = "force")]
    pub timeout: Option<Duration>,
    #[command(flatten)]
    pub wait: Wait,
}

#[derive(Debug, Args)]
pub struct Reboot {
    /// Name or id.
    pub vm: String,
    /// Cut the power instead of pressing the power button.
    #[arg(long, visible_alias = "force")]
    pub hard: bool,
    /// How long the guest may take to shut down before its power is cut [default: 60s].
    #[arg(long, value_name = "DURATION", value_parser = duration, conflicts_with = "hard")]
    pub timeout: Option<Duration>,
    #[command(flatten)]
    pub wait: Wait,
}

#[derive(Debug, Args)]
pub struct Delete {
    /// Names or ids; one that does not exist means that nothing is deleted.
    #[arg(required = true, value_name = "VM")]
    pub vms: Vec<String>,
    #[command(flatten)]
    pub missing: IfExists,
    /// If a VM's cell does not answer: keep the request, and delete the VM when the cell is back.
    #[arg(long)]
    pub when_back: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Log {
    /// Name or id.
    pub vm: String,
    /// Keep printing the guest's output until Ctrl-C.
    #[arg(short, long)]
    pub follow: bool,
    /// How much of the end of the log to print: `64K`, `1M`; a bare number is bytes.
    #[arg(long, value_name = "SIZE", value_parser = bytes, default_value = "64K")]
    pub bytes: u64,
}
