//! `holm vm …` as typed.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::connect;
use super::delete::IfExists;
use super::value::{BoundedWait, Wait, bytes, duration};
use super::vm_backup as backup;
use super::vm_copy;
use super::vm_create::Create;
use super::vm_metadata::Rename;
use super::vm_screen;
use super::vm_settings::Set;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a VM, and wait until it is ACTIVE.
    Create(Box<Create>),
    /// List VMs.
    List(List),
    /// Show a VM.
    Show(Target),
    /// Power VMs on.
    Start(Targets),
    /// Shut VMs down.
    ///
    /// Holm presses the VM's power button, and powers the VM off if the guest has not shut down after the timeout.
    Stop(Stop),
    /// Shut VMs down and start them again.
    Reboot(Reboot),
    /// Copy a VM or one of its snapshots into a new VM on the same node.
    ///
    /// The new VM gets copies of the root disk and the local volumes, and its own addresses and cloud-init identity.
    Clone(vm_copy::CloneVm),
    /// Replace a VM's root disk with a new one from an image. This destroys the data on the root disk.
    ///
    /// The VM keeps its name, addresses, volumes and snapshots. A running VM is shut down and started again.
    Rebuild(vm_copy::WithImage),
    /// Boot a VM from a temporary copy of an image, with its root disk attached for repairs.
    Rescue(vm_copy::WithImage),
    /// End a rescue, and boot the VM from its root disk.
    Unrescue(vm_copy::Unrescue),
    /// Insert or replace a CD of a VM with a screen, also while the VM is running.
    Insert(vm_screen::Insert),
    /// Eject a VM's ISO, for example after the installation.
    ///
    /// A guest with a screen keeps running. Any other running guest is restarted, and boots from its root disk.
    Eject(Eject),
    /// Show the network interfaces and addresses that a VM's guest agent reports.
    Guest {
        /// The name or id of the VM.
        vm: String,
    },
    /// Pause running VMs.
    ///
    /// A paused guest keeps its memory, but gets no CPU time. A stop, a reboot or a restart of its host ends the pause.
    Pause(Targets),
    /// Resume paused VMs.
    Resume(Targets),
    /// Give a VM another name.
    ///
    /// The VM keeps its id, addresses and disks. Its guest gets the new host name at its next start.
    Rename(Rename),
    /// Delete VMs with their root disks and snapshots. Their volumes are kept.
    Delete(Delete),
    /// Attach a volume to a VM, also while the VM is running.
    ///
    /// A Linux guest finds the volume below `/dev/disk/by-id`, at the path that `holm volume show` prints.
    Attach(super::volume::Attachment),
    /// Detach a volume from a VM, and keep the volume.
    ///
    /// If the VM is running, unmount the volume in the guest first.
    Detach(super::volume::Attachment),
    /// Attach, change or detach a network interface, also while the VM is running.
    #[command(subcommand)]
    Interface(super::vm_interface::Verb),
    /// Show the CPU, memory, disk and network use of VMs.
    ///
    /// On a terminal, the table is refreshed every five seconds until you press Ctrl-C. Without a terminal, or with
    /// another output format, it is printed once.
    Top(super::usage::Top),
    /// Print the history of a VM's CPU, memory, disk and network use.
    Usage(super::usage::VmHistory),
    /// Print the end of a VM's console log.
    Log(Log),
    /// Attach this terminal to a VM's serial console.
    ///
    /// To detach, press Ctrl-] once or Ctrl-Q twice.
    Console(Target),
    /// Open a VM's screen in the browser, or serve it to VNC viewers.
    ///
    /// The command prints the address, and runs until you press Ctrl-C. To give a VM a screen, use `holm vm set --screen true`.
    Screen(vm_screen::Screen),
    /// Save a picture of a VM's screen.
    Screenshot(vm_screen::Screenshot),
    /// Log in to a guest with ssh.
    ///
    /// The connection passes through a node's API, so this machine does not need a route to the guest.
    Ssh(connect::Ssh),
    /// Forward local ports to a guest, through a node's API.
    PortForward(connect::PortForward),
    /// Connect standard input and output to a port of a guest, for use as a `ProxyCommand`.
    Tunnel(connect::Tunnel),
    /// List a VM's latest events, and who caused them.
    History(Target),
    /// Explain why a VM was placed on its node, or why each node was refused.
    ///
    /// For a VM that has a node, the command also shows where it would migrate, or what prevents that.
    Explain(Explain),
    /// Repeat a VM's last scheduling decision, and compare the results.
    ///
    /// The command uses the cluster state and the policy from the time of the decision. It cannot repeat a decision
    /// that is older than the node's latest snapshot.
    Replay(Target),
    /// Change a VM's tags, metadata, description, protection, availability, copies, restarts and networks.
    ///
    /// Settings that you do not specify keep their values.
    Set(Box<Set>),
    /// Show, compare or choose the copies of a VM that has two.
    ///
    /// To add or remove a copy, use `holm vm set --copies`.
    #[command(subcommand)]
    Copies(super::vm_copies::Verb),
    /// Change a VM's memory, vCPUs or root disk.
    ///
    /// Holm applies the change while the guest runs, if the guest allows it. Otherwise the change is pending until the
    /// VM is restarted. Sizes that you do not specify keep their values.
    Resize(super::resize::Resize),
    /// Take VMs from a failed node, so that they can be restored or started on other nodes.
    ///
    /// A VM that loses its root disk stays off until you restore it or accept the loss, unless it has `--disk-loss recreate`.
    /// Make sure that the failed machine is switched off.
    Evacuate(Evacuate),
    /// Move a VM with its disks and snapshots to another node of its cluster.
    ///
    /// A running guest keeps running, except for a short pause. If the migration fails or is cancelled, the VM stays on its
    /// node. Ctrl-C ends only the wait. To cancel the migration, run `holm operation cancel`.
    Migrate(super::vm_migrate::Migrate),
    /// Move a VM and its disk to another cell.
    ///
    /// The VM is shut down for the move. If it was running, it starts again in the new cell. To move a VM to another node
    /// of the same cluster, use `holm vm migrate`.
    Move(Move),
    /// Save a VM's local disks and settings to a directory or an S3-compatible store.
    ///
    /// The VM keeps running, except for a pause that --max-pause limits. The files are encrypted with a passphrase, which
    /// you need for a restore. For a plain disk, use `holm vm export`.
    Backup(backup::Backup),
    /// Restore a VM from a backup of this cluster or another one.
    ///
    /// To continue an interrupted restore, run the command again.
    Restore(Box<backup::Restore>),
    /// Write a VM's disks and a description to files that other hypervisors can use.
    ///
    /// The root disk and all local volumes are from one moment. The VM keeps running, except for a pause that
    /// --max-pause limits. To move the VM permanently, stop it first.
    Export(super::vm_export::Export),
    /// Give up a VM's lost disks, or the parts that it lacks after a restore, so that it can start without them.
    AcceptLoss(Target),
    /// Clear the task of a VM that is stuck.
    ///
    /// The next report from the VM's node sets its status. Tasks time out automatically, so you should not normally
    /// need this command.
    ResetState(Target),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the VM.
    pub vm: String,
}

#[derive(Debug, Args)]
pub struct Explain {
    /// The name or id of the VM.
    pub vm: String,
    /// List every node, even in a large cluster.
    #[arg(long)]
    pub all: bool,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("which").required(true).args(["vms", "node"])))]
pub struct Evacuate {
    /// The names or ids of the VMs. If one of them does not exist, the command evacuates none.
    #[arg(value_name = "VM")]
    pub vms: Vec<String>,
    /// Evacuate all pinned VMs of this node, given by name or id. Failover VMs restart without this command.
    #[arg(long)]
    pub node: Option<String>,
    /// Confirm that the machine is switched off, and that it can reach the cluster if it is switched on again.
    /// Otherwise the VMs run twice.
    #[arg(long, required = true)]
    pub confirm_node_off: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Move {
    /// The name or id of the VM.
    pub vm: String,
    /// The name or id of the destination cell.
    #[arg(long)]
    pub cell: String,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct List {
    /// List only the VMs on this node, given by name or id.
    #[arg(long)]
    pub node: Option<String>,
    /// List only the VMs in this cell, given by name or id.
    #[arg(long)]
    pub cell: Option<String>,
    /// List only the VMs with this status: BUILD, ACTIVE, PAUSED, SHUTOFF, ERROR, MIGRATING or DELETING.
    #[arg(long, ignore_case = true)]
    pub status: Option<String>,
    /// List only the VMs with this tag. If you repeat the option, a VM must have all the tags.
    #[arg(long, value_delimiter = ',')]
    pub tag: Vec<String>,
    /// List only the VMs with this IP address or MAC address.
    #[arg(long)]
    pub address: Option<String>,
    /// List the VMs of all projects.
    #[arg(long)]
    pub all_projects: bool,
    /// Keep the list up to date. On a terminal, the list is redrawn. In a pipe, each change prints one line.
    #[arg(short, long)]
    pub watch: bool,
}

#[derive(Debug, Args)]
pub struct Targets {
    /// The names or ids of the VMs. If the command fails for one, it continues with the others.
    #[arg(required = true, value_name = "VM")]
    pub vms: Vec<String>,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Stop {
    /// The names or ids of the VMs. If the command fails for one, it continues with the others.
    #[arg(required = true, value_name = "VM")]
    pub vms: Vec<String>,
    /// Power the VM off immediately, without a shutdown.
    #[arg(long)]
    pub force: bool,
    /// How long the guest has to shut down before it is powered off [default: 60s, or 5m for Windows].
    #[arg(long, value_name = "DURATION", value_parser = duration, conflicts_with = "force")]
    pub timeout: Option<Duration>,
    #[command(flatten)]
    pub wait: Wait,
}

#[derive(Debug, Args)]
pub struct Reboot {
    /// The names or ids of the VMs. If the command fails for one, it continues with the others.
    #[arg(required = true, value_name = "VM")]
    pub vms: Vec<String>,
    /// Power the VM off immediately, without a shutdown, and start it again.
    #[arg(long, visible_alias = "force")]
    pub hard: bool,
    /// How long the guest has to shut down before it is powered off [default: 60s, or 5m for Windows].
    #[arg(long, value_name = "DURATION", value_parser = duration, conflicts_with = "hard")]
    pub timeout: Option<Duration>,
    #[command(flatten)]
    pub wait: Wait,
}

#[derive(Debug, Args)]
pub struct Eject {
    /// The name or id of the VM.
    pub vm: String,
    /// The CD drive of a VM with a screen.
    #[arg(long, value_name = "1|2", default_value = "1", value_parser = vm_screen::drive)]
    pub drive: u8,
    /// Restart the VM immediately, without a shutdown, even if it has a screen. Many installers ignore the power button.
    #[arg(long, visible_alias = "force")]
    pub hard: bool,
    #[command(flatten)]
    pub wait: Wait,
}

#[derive(Debug, Args)]
pub struct Delete {
    /// The names or ids of the VMs. If one of them does not exist, the command deletes none.
    #[arg(required = true, value_name = "VM")]
    pub vms: Vec<String>,
    #[command(flatten)]
    pub missing: IfExists,
    /// If a VM's cell is disconnected, queue the request and delete the VM when the cell reconnects.
    #[arg(long)]
    pub when_back: bool,
    /// Delete the data at once, instead of moving it to the trash.
    #[arg(long)]
    pub purge: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Log {
    /// The name or id of the VM.
    pub vm: String,
    /// Keep printing the guest's output until you press Ctrl-C.
    #[arg(short, long)]
    pub follow: bool,
    /// How much of the end of the log to print, for example `64K` or `1M`. A number without a unit means bytes.
    #[arg(long, value_name = "SIZE", value_parser = bytes, default_value = "64K")]
    pub bytes: u64,
}
