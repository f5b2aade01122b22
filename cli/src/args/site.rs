//! `holm export`, `diff`, `apply`, `site …` and `cluster link` as typed.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use holm_api::site::{ApplyOptions, LocalEdits};

use super::value::{Wait, bytes_per_s, key_value, seconds};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// List the site files that were applied in the project.
    List,
    /// Show the latest application of a site file.
    Show(Target),
    /// Stop the application of a site file. The changes that were made stay.
    Cancel(Target),
    /// Make the cluster forget a site file. Its records stay, and another file can adopt them.
    Forget(Target),
    /// Print the JSON Schema of site files.
    Schema,
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name in the file.
    pub site: String,
}

#[derive(Debug, Args)]
pub struct Export {
    /// The name in the file [default: that of the project's only site file, or else `site`].
    #[arg(long)]
    pub name: Option<String>,
    /// Include the MAC addresses, and the addresses on private networks.
    #[arg(long)]
    pub with_addresses: bool,
}

#[derive(Debug, Args)]
pub struct File {
    /// The site file, or `-` for standard input.
    #[arg(short, long, value_name = "FILE")]
    pub file: PathBuf,
    /// The value of a variable. Can be repeated.
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = key_value)]
    pub variables: Vec<(String, String)>,
}

#[derive(Debug, Args)]
pub struct Diff {
    #[command(flatten)]
    pub source: File,
    /// Exit with status 1 if there are differences.
    #[arg(long)]
    pub exit_code: bool,
}

#[derive(Debug, Args)]
pub struct Apply {
    #[command(flatten)]
    pub source: File,
    #[command(flatten)]
    pub allowed: Allowed,
    /// Leave the settings that were changed in the cluster as they are.
    #[arg(long, conflicts_with = "revert_edits")]
    pub keep_edits: bool,
    /// Do not ask at a terminal before --prune deletes every VM of the file.
    #[arg(long)]
    pub yes: bool,
    #[command(flatten)]
    pub wait: Wait,
}

#[derive(Clone, Copy, Debug, Args)]
pub struct Allowed {
    /// Allow changes that restart a VM.
    #[arg(long)]
    pub allow_restart: bool,
    /// Allow replacing the root disk of a VM with another image.
    #[arg(long)]
    pub allow_rebuild: bool,
    /// Allow deleting a VM and creating it again, for settings that cannot change otherwise.
    #[arg(long)]
    pub allow_replace: bool,
    /// Delete the records that the file owns and no longer has. Volumes always stay.
    #[arg(long)]
    pub prune: bool,
    /// Return the settings that were changed in the cluster to those of the file.
    #[arg(long)]
    pub revert_edits: bool,
}

impl Allowed {
    pub fn options(self, keeps_edits: bool) -> ApplyOptions {
        let Self { allow_restart, allow_rebuild, allow_replace, prune, revert_edits } = self;
        let local_edits = match (revert_edits, keeps_edits) {
            (true, _) => LocalEdits::Revert,
            (false, true) => LocalEdits::Keep,
            (false, false) => LocalEdits::Refuse,
        };
        ApplyOptions { allow_restart, allow_rebuild, allow_replace, prune, local_edits }
    }
}

#[derive(Debug, Args)]
pub struct Link {
    /// The most bytes per second, such as 500K, or bits, such as 10Mbit. 0 removes the limit.
    #[arg(long, value_name = "RATE", value_parser = bytes_per_s)]
    pub bandwidth: Option<u64>,
    /// The time of day for these transfers, such as 22:00-06:00.
    #[arg(long, value_name = "FROM-TO")]
    pub window: Option<String>,
    /// The time zone of --window, such as Europe/Berlin [default: that of this machine].
    #[arg(long, value_name = "ZONE", requires = "window")]
    pub time_zone: Option<String>,
    /// Remove the window.
    #[arg(long, conflicts_with = "window")]
    pub no_window: bool,
    /// The time between two heartbeats to the top, from 5s (the default) to 1h. Use 2m on a metered link. The top then notices
    /// an outage later.
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    pub interval: Option<u32>,
}
