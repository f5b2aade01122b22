//! `holm backup …` as typed.

mod extract;
pub mod repository;
mod restore;
pub mod schedule;

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};

pub use self::extract::Extract;
pub use self::restore::Restore;
use super::project::ListOfProject;
use super::value::{Wait, bytes, duration};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Manage the places that hold the backups.
    #[command(subcommand)]
    Repository(repository::Verb),
    /// Manage the schedules that make backups, check them and drill their restore.
    #[command(subcommand)]
    Schedule(schedule::Verb),
    /// Back up VMs or detached volumes now. These backups stay until you delete them.
    Create(Create),
    /// List the backups, newest first.
    List(List),
    /// Show a backup.
    Show {
        /// The id of the backup.
        backup: String,
    },
    /// Show the latest backup and the latest successful drill of each VM.
    Status(ListOfProject),
    /// Restore a VM or a detached volume, or all that the cluster has lost.
    Restore(Restore),
    /// Read one file from a backup of a guest with ext4, or list a directory.
    Extract(Extract),
    /// Restore a backup to a temporary VM without a network, boot it, and delete it.
    Drill(Drill),
    /// Check that the files of a repository exist, and read a sample of them.
    Check(Check),
    /// Permanently remove the data of deleted backups, and of expired ones whose grace period is over.
    Prune(OnRepository),
    /// Delete a backup. You can bring it back during the grace period, until you run `holm backup prune`.
    Delete(Delete),
    /// Bring back a backup that has expired or was deleted.
    Undelete {
        /// The id of the backup, from `holm backup list --deleted`.
        backup: String,
    },
    /// Let a VM succeed a deleted VM, whose backups then count as its own.
    ///
    /// Use this if you have replaced a VM by hand. Its backups then expire as usual, except for the last one of each disk.
    Inherit {
        /// The id of a backup of the deleted VM.
        backup: String,
        /// The VM that has replaced it.
        #[arg(long, value_name = "VM")]
        vm: String,
    },
    /// Read the cluster state from a repository, after the loss of all nodes. This needs no cluster.
    Recover(Recover),
}

impl Verb {
    pub fn may_be_stale(&self) -> bool {
        use {repository::Verb as Repository, schedule::Verb as Schedule};
        matches!(
            self,
            Self::List(_)
                | Self::Show { .. }
                | Self::Status(_)
                | Self::Repository(Repository::List | Repository::Show { .. })
                | Self::Schedule(Schedule::List | Schedule::Show { .. })
        )
    }
}

#[derive(Debug, Args)]
pub struct OnRepository {
    /// The repository. You can omit it if there is only one.
    #[arg(long, value_name = "NAME")]
    pub repository: Option<String>,
    #[command(flatten)]
    pub wait: Wait,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("which").required(true).args(["vms", "all"])))]
pub struct Create {
    /// The names or ids of the VMs. For a detached volume, write `volume:NAME`.
    #[arg(value_name = "VM")]
    pub vms: Vec<String>,
    /// Back up the VMs and detached volumes of all projects, and the cluster state.
    #[arg(long)]
    pub all: bool,
    /// The maximum time for which a guest is paused if its node's file system cannot clone the disk [default: 60s].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub max_pause: Option<Duration>,
    #[command(flatten)]
    pub target: OnRepository,
}

#[derive(Debug, Args)]
pub struct List {
    /// List only the backups of this VM, which may have been deleted. For a detached volume, write `volume:NAME`.
    #[arg(long)]
    pub vm: Option<String>,
    /// List only the backups in this repository.
    #[arg(long, value_name = "NAME")]
    pub repository: Option<String>,
    /// List the backups of all projects, and those of the cluster state.
    #[arg(long)]
    pub all_projects: bool,
    /// List instead the expired and deleted backups that can be brought back.
    #[arg(long)]
    pub deleted: bool,
}

#[derive(Debug, Args)]
pub struct Drill {
    /// The name of a VM for its newest intact backup, or the id of a backup.
    #[arg(value_name = "VM|ID")]
    pub backup: String,
    #[command(flatten)]
    pub target: OnRepository,
}

#[derive(Debug, Args)]
pub struct Check {
    /// How much data to read. Each check continues where the previous one stopped [default: 256M].
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    pub read: Option<u64>,
    /// Read all data.
    #[arg(long, conflicts_with = "read")]
    pub read_all: bool,
    #[command(flatten)]
    pub target: OnRepository,
}

#[derive(Debug, Args)]
pub struct Delete {
    /// The id of the backup.
    pub backup: String,
    /// Delete it even if it is the newest intact backup of its VM, or if the cluster does not list it.
    #[arg(long)]
    pub force: bool,
}

#[derive(Debug, Args)]
pub struct Recover {
    /// The location from the recovery sheet. For S3, set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    pub location: String,
    /// The new file for `holmd init --restore`. It gets the same passphrase.
    #[arg(long, value_name = "FILE")]
    pub to: PathBuf,
    /// Use the backup of the cluster state with this id instead of the newest one.
    #[arg(long, value_name = "ID")]
    pub backup: Option<String>,
    /// Also read the objects that were deleted or overwritten in a versioned bucket.
    #[arg(long)]
    pub earlier_versions: bool,
    /// Read the passphrase from this file [default: the variable HOLM_BACKUP_PASSPHRASE, or a prompt].
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
}
