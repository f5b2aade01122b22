//! `holm cluster backup …` as typed.

use std::path::PathBuf;

use clap::{Args, Subcommand};

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Backup {
    /// The file or directory to write to. An existing file is replaced only when the new backup is complete. In a
    /// directory, the file's name contains the time and a sequence number.
    #[arg(required = true)]
    pub file: Option<PathBuf>,
    /// Keep this many backups of the cluster in the directory, and delete older ones.
    #[arg(long, value_name = "N", value_parser = super::value::count)]
    pub keep: Option<u32>,
    /// Read the passphrase from this file.
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Write to the directory even if it is below a mount point from /etc/fstab or systemd that is not mounted.
    #[arg(long)]
    pub allow_unmounted: bool,
    #[command(subcommand)]
    pub verb: Option<BackupVerb>,
}

#[derive(Debug, Subcommand)]
pub enum BackupVerb {
    /// Verify a backup and summarise its contents. This works without a cluster.
    Verify {
        /// The backup file.
        file: PathBuf,
        /// Read the passphrase from this file.
        #[arg(long, value_name = "FILE")]
        passphrase_file: Option<PathBuf>,
    },
}
