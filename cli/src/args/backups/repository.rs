//! `holm backup repository …` as typed.

use std::path::PathBuf;

use clap::builder::BoolishValueParser;
use clap::{ArgGroup, Args, Subcommand};

use crate::args::value::{Wait, bytes_per_s, seconds};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a repository and print its recovery sheet, or add an existing one.
    Create(Create),
    /// List the repositories.
    List,
    /// Show a repository and its problems.
    Show {
        /// The name of the repository.
        repository: String,
    },
    /// Change the limits, the grace period, the credentials or the location of a repository.
    Set(Set),
    /// Print a new recovery sheet with a new passphrase. You do not need the earlier one.
    Sheet(Sheet),
    /// Test that every node can use a repository.
    Test {
        /// The name of the repository.
        repository: String,
    },
    /// Add the backups that are in a repository but not in the cluster's list.
    Scan(Named),
    /// Make this cluster the only one that writes to a repository. Make sure first that the former cluster is off.
    TakeOver(Named),
    /// Remove a repository from the cluster. Its files stay in the store.
    Delete {
        /// The name of the repository.
        repository: String,
    },
}

#[derive(Debug, Args)]
pub struct Named {
    /// The name of the repository.
    pub repository: String,
    #[command(flatten)]
    pub wait: Wait,
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name of the repository in this cluster.
    pub name: String,
    /// `s3://BUCKET/FOLDER`, or the absolute path of a directory that all nodes share. For S3, set the store's address in
    /// AWS_ENDPOINT_URL, and the credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. The cluster stores them.
    pub location: String,
    /// Add an existing repository, read-only. This needs its passphrase.
    #[arg(long)]
    pub existing: bool,
    /// With --existing, also read the objects that were deleted or overwritten in a versioned bucket.
    #[arg(long, requires = "existing")]
    pub earlier_versions: bool,
    /// Whether the store would outlive the loss of this site. `holm risk` relies on it.
    #[arg(long, value_name = "yes|no", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    pub off_site: Option<bool>,
    /// Read the passphrase from this file. By default, a new repository gets a random one, and --existing uses the variable
    /// HOLM_BACKUP_PASSPHRASE or a prompt.
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    #[command(flatten)]
    pub limits: Limits,
}

#[derive(Debug, Args)]
pub struct Sheet {
    /// The name of the repository.
    pub repository: String,
    /// Read the new passphrase from this file [default: a random passphrase].
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Remove all other passphrases. This does not change the master key, so create a new repository after a theft.
    #[arg(long)]
    pub revoke_earlier: bool,
}

#[derive(Debug, Args)]
pub struct Limits {
    /// The most bytes per second for everything but restores, such as 500K or 10M.
    #[arg(long, value_name = "RATE", value_parser = bytes_per_s)]
    pub bandwidth: Option<u64>,
    /// The time of day for scheduled work, such as 22:00-06:00.
    #[arg(long, value_name = "FROM-TO", value_parser = window)]
    pub window: Option<(String, String)>,
    /// The time zone of --window, such as Europe/Berlin [default: that of this machine].
    #[arg(long, value_name = "ZONE", requires = "window")]
    pub time_zone: Option<String>,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").required(true).multiple(true)
    .args(["bandwidth", "window", "no_bandwidth", "no_window", "grace", "off_site", "credentials", "location", "test_passphrase"])))]
pub struct Set {
    /// The name of the repository.
    pub repository: String,
    #[command(flatten)]
    pub limits: Limits,
    /// Remove the bandwidth limit.
    #[arg(long, conflicts_with = "bandwidth")]
    pub no_bandwidth: bool,
    /// Remove the time window.
    #[arg(long, conflicts_with = "window")]
    pub no_window: bool,
    /// How long an expired or deleted backup can be brought back, such as 7d. 0 turns this off.
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    pub grace: Option<u32>,
    /// Whether the store would outlive the loss of this site. `holm risk` relies on it.
    #[arg(long, value_name = "yes|no", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    pub off_site: Option<bool>,
    /// Take the store's address and credentials from the AWS_ variables again, and test their protection.
    #[arg(long)]
    pub credentials: bool,
    /// The place to which you have moved the repository's files.
    #[arg(long)]
    pub location: Option<String>,
    /// Confirm your recovery sheet by testing its passphrase. Checks then watch the key that it opens.
    #[arg(long)]
    pub test_passphrase: bool,
    /// Read that passphrase from this file [default: the variable HOLM_BACKUP_PASSPHRASE, or a prompt].
    #[arg(long, value_name = "FILE", requires = "test_passphrase")]
    pub passphrase_file: Option<PathBuf>,
}

fn window(text: &str) -> Result<(String, String), &'static str> {
    let (from, to) = text.split_once('-').ok_or("give two times of day, such as 22:00-06:00")?;
    Ok((from.trim().to_owned(), to.trim().to_owned()))
}
