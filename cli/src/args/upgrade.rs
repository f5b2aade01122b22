//! The arguments of `holm cluster upgrade`, and those that a rollout of a release shares with it.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use holm_api::release::InstallRelease;

use super::value;

#[derive(Debug, Args)]
// clap does not enforce `requires` for an argument that conflicts with another one on the line.
#[command(group(ArgGroup::new("other")
    .args(["settled", "status", "follow", "cancel"])
    .conflicts_with_all(["archive", "Trial", "soak", "no_wait"])))]
pub struct Upgrade {
    /// The release archive to install, such as holm-0.5.1.tar.zst.
    #[arg(long = "to", value_name = "FILE", group = "tried")]
    pub archive: Option<PathBuf>,
    #[command(flatten)]
    pub trial: Trial,
    /// How long all nodes stay on trial together before the release becomes permanent [default: 2m].
    #[arg(long, value_name = "DURATION", value_parser = value::seconds, requires = "archive")]
    pub soak: Option<u32>,
    /// Return as soon as the upgrade has begun.
    #[arg(long, requires = "archive")]
    pub no_wait: bool,
    /// Show the latest upgrade from an archive.
    #[arg(long)]
    pub status: bool,
    /// Wait for the upgrade that is running, and show its progress.
    #[arg(long)]
    pub follow: bool,
    /// Return the nodes to their old release, or end the alert of a failed upgrade.
    #[arg(long)]
    pub cancel: bool,
    /// Raise the cluster version only if every node has run the new release for this long without a restart. holm-upgrade.timer
    /// uses this option.
    #[arg(long, value_name = "DURATION", value_parser = value::duration)]
    pub settled: Option<Duration>,
}

/// The command must have an argument `archive`, and a group `tried`.
#[derive(Debug, Args)]
pub struct Trial {
    /// The signature of the archive [default: its name with .minisig].
    #[arg(long, value_name = "FILE", requires = "archive")]
    pub signature: Option<PathBuf>,
    /// Allow a release that is older than that of a node.
    #[arg(long, requires = "archive")]
    pub allow_downgrade: bool,
    /// Do not raise the cluster version at the end, so that you can still go back.
    #[arg(long, requires = "archive")]
    pub keep_version: bool,
    /// A node returns to its old release if the new one is unhealthy for this long [default: 2m]. For a rollout with --update,
    /// the limit of each step and of a kernel's trial [default: 30m].
    #[arg(long, value_name = "DURATION", value_parser = value::seconds, requires = "tried")]
    pub node_timeout: Option<u32>,
    /// How long a node must be healthy before the next one follows [default: 15s].
    #[arg(long, value_name = "DURATION", value_parser = value::seconds, requires = "tried")]
    pub settle: Option<u32>,
}

impl Trial {
    pub fn request(&self, image: String, soak_s: Option<u32>) -> InstallRelease {
        InstallRelease {
            image,
            allow_downgrade: self.allow_downgrade,
            keep_version: self.keep_version,
            node_timeout_s: self.node_timeout,
            settle_s: self.settle,
            soak_s,
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use crate::args::Cli;

    #[test]
    fn options_of_a_trial_are_refused_without_an_archive() {
        let parses = |line: &str| Cli::try_parse_from(["holm"].into_iter().chain(line.split(' '))).is_ok();
        for command in [
            "cluster upgrade",
            "cluster upgrade --settled 1d",
            "rollout start -f a",
            "rollout start --reboot",
        ] {
            assert!(parses(command) && !parses(&format!("{command} --keep-version")), "{command}");
        }
        assert!(
            parses("cluster upgrade --to a --keep-version")
                && parses("rollout start --release a --reboot --keep-version")
        );
    }
}
