//! The arguments of `holm snapshot`.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::delete::IfExists;
use super::value::{BoundedWait, Wait, duration, seconds};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Take a snapshot of all local disks of a VM.
    ///
    /// On XFS and btrfs, a snapshot is instant. On other file systems it is a copy, and the command shows its cost first. A
    /// snapshot is stored on the VM's node and is deleted with the VM, so it does not replace a backup.
    Create(Create),
    /// List snapshots, oldest first.
    List(List),
    /// Show a snapshot and its disks.
    Show(Target),
    /// Return the disks of a VM to a snapshot.
    ///
    /// The present disks go to the trash. A running VM is shut down first and started again afterwards.
    Restore(Restore),
    /// Delete snapshots, and free their space.
    Delete(Delete),
    /// Show, set or remove the schedule that takes snapshots of a VM.
    ///
    /// The first snapshot is taken after one interval. A schedule deletes only the snapshots that it took.
    Schedule(Schedule),
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name or id of the VM.
    pub vm: String,
    /// The name of the snapshot [default: `snap-` and a number].
    pub name: Option<String>,
    /// The maximum time for which the guest is paused [default: 60s].
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    pub max_pause: Option<u32>,
    /// Show the data to copy, the space and the expected pause, and do not take the snapshot.
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub wait: JobWait,
}

#[derive(Debug, Args)]
pub struct List {
    /// List only the snapshots of this VM, by name or id. The VM can be in a cell.
    pub vm: Option<String>,
    /// List the snapshots of all projects.
    #[arg(long, conflicts_with = "vm")]
    pub all_projects: bool,
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the VM.
    pub vm: String,
    /// The name or id of the snapshot.
    pub snapshot: String,
}

#[derive(Debug, Args)]
pub struct Restore {
    #[command(flatten)]
    pub target: Target,
    /// If a volume of the snapshot is no longer attached to the VM, restore only the remaining disks.
    #[arg(long)]
    pub skip_missing_volumes: bool,
    #[command(flatten)]
    pub wait: JobWait,
}

#[derive(Debug, Args)]
pub struct Delete {
    /// The name or id of the VM.
    pub vm: String,
    /// The names or ids of the snapshots. If one of them does not exist, the command deletes none.
    #[arg(required = true, value_name = "SNAPSHOT")]
    pub snapshots: Vec<String>,
    #[command(flatten)]
    pub missing: IfExists,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Schedule {
    /// The name or id of the VM. Without it, the command lists the schedules of the project.
    pub vm: Option<String>,
    /// The time between two snapshots, from 1m to 365d.
    #[arg(long, value_name = "DURATION", value_parser = seconds, requires_all = ["vm", "keep"])]
    pub every: Option<u32>,
    /// The number of scheduled snapshots to keep, from 1 to 90.
    #[arg(long, value_name = "N", requires = "every", value_parser = super::value::whole::<u32>)]
    pub keep: Option<u32>,
    /// The maximum time for which the guest is paused [default: 60s].
    #[arg(long, value_name = "DURATION", value_parser = seconds, requires = "every")]
    pub max_pause: Option<u32>,
    /// Remove the schedule, and keep its snapshots.
    #[arg(long, requires = "vm", conflicts_with_all = ["every", "keep", "max_pause"])]
    pub remove: bool,
}

/// Whether to wait for an operation. A copy can take hours, so there is no default limit.
#[derive(Clone, Copy, Debug, Args)]
pub struct JobWait {
    #[command(flatten)]
    wait: Wait,
    /// Stop waiting after this long. The operation then continues. By default, there is no limit.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    timeout: Option<Duration>,
}

impl JobWait {
    /// How long to wait, or none if the caller does not want to.
    pub fn limit(self) -> Option<Duration> {
        self.wait.up_to(self.timeout.unwrap_or(Duration::MAX))
    }
}
