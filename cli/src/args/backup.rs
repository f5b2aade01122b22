//! `holm cluster backup …` as typed.

use std::path::PathBuf;

use clap::{Args, Subcommand};

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Backup {
    /// The file to write, which replaces an earlier one once it is complete; in a directory it gets a name with the time and a number.
    #[arg(required = true)]
    pub file: Option<PathBuf>,
    /// In a directory: keep so many backups of this cluster, and delete older ones.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep: Option<u32>,
    /// File with the passphrase.
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Write to the directory even if it is below a mount point of /etc/fstab or systemd that is not mounted.
    #[arg(long)]
    pub allow_unmounted: bool,
    #[command(subcommand)]
    pub verb: Option<BackupVerb>,
}

#[derive(Debug, Subcommand)]
pub enum BackupVerb {
    /// Checks a backup and says what is in it. Needs no cluster.
    Verify {
        file: PathBuf,
        /// File with the passphrase.
        #[arg(long, value_name = "FILE")]
        passphrase_file: Option<PathBuf>,
    },
}
