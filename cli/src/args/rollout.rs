//! `holm rollout …` and `holm image push` as typed.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand, ValueEnum};
use holm_api::Requirement;

use super::site::Allowed;
use super::upgrade::Trial;
use super::value::{Wait, key_value, seconds};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Show what a rollout would change in each cell, and which cells lack capacity.
    Plan(Release),
    /// Show the plan, and start the rollout. The top continues without this command.
    Start(Start),
    /// List the rollouts.
    List,
    /// Show the progress of each cell.
    Status(Target),
    /// Wait until a rollout is done, paused or failed. The command fails if a cell has not finished.
    Wait {
        #[command(flatten)]
        target: Target,
        /// Fail if a cell still has a new problem this long after the end of a soak. The rollout keeps running [default: 5m].
        #[arg(long, value_name = "DURATION", value_parser = seconds)]
        problem_timeout: Option<u32>,
    },
    /// Keep the cells that have not begun from beginning.
    Pause(Target),
    /// Continue a paused or failed rollout. The failed cells are tried again.
    Resume {
        #[command(flatten)]
        target: Target,
        /// Leave the failed cells out instead.
        #[arg(long)]
        skip_failed: bool,
        /// Continue despite the new problems that the cells have reported, also in a running rollout.
        #[arg(long)]
        accept_problems: bool,
    },
    /// End a rollout or an undo permanently. Cells that have begun finish, and keep their changes.
    Cancel(Target),
    /// Show the plan for reversing the changes of a rollout, and reverse them.
    ///
    /// This deletes the VMs that the rollout has created, and restores the disks that it has deleted or replaced. Volumes keep
    /// their data.
    Undo(Undo),
    /// Show the variables that the top stores for each cell.
    Variables {
        /// The name in the site file [default: the file of the latest rollout].
        site: Option<String>,
    },
}

#[derive(Debug, Args)]
pub struct Undo {
    #[command(flatten)]
    pub target: Target,
    /// Do not wait for the windows of the cells. You can add this to an undo that is waiting.
    #[arg(long)]
    pub now: bool,
    /// Only show the plan.
    #[arg(long)]
    pub dry_run: bool,
    /// Begin although the plan has obstacles. Such a cell fails, and the others return.
    #[arg(long)]
    pub ignore_plan: bool,
    /// Undo the rollout even if earlier disks are gone, or if a cell without a trash loses its present root disks.
    #[arg(long)]
    pub accept_data_loss: bool,
}

#[derive(Debug, Args)]
pub struct Target {
    /// The number of the rollout [default: latest].
    pub rollout: Option<String>,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("work").required(true).multiple(true).args(["file", "archive", "reboot", "update"])))]
#[command(group(ArgGroup::new("hosts").multiple(true).args(["archive", "reboot", "update"]).conflicts_with_all(FOR_FILES)))]
#[command(group(ArgGroup::new("tried").args(["archive", "update"])))]
pub struct Release {
    /// The site file, or `-` for standard input.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["Trial", "trial_soak"])]
    pub file: Option<PathBuf>,
    /// The value of a variable. Can be repeated.
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = key_value)]
    pub variables: Vec<(String, String)>,
    /// Instead of a site file, install this signed release archive on the nodes of each cell.
    #[arg(long = "release", value_name = "FILE")]
    pub archive: Option<PathBuf>,
    /// Instead of a site file, reboot the hosts of each cell one after another. With --release, the reboot follows the upgrade.
    #[arg(long, value_enum, value_name = "HOSTS", num_args = 0..=1, default_missing_value = "pending")]
    pub reboot: Option<Hosts>,
    /// Instead of a site file, update the operating system of each cell's hosts. Later waves get the versions of the first.
    #[arg(long, conflicts_with_all = ["reboot", "signature", "allow_downgrade", "keep_version", "trial_soak"])]
    pub update: bool,
    /// With --update, give a kernel that has failed before another trial.
    #[arg(long, conflicts_with_all = ["file", "archive", "reboot"])]
    pub retry_kernel: bool,
    /// With --update, the longest pause of a guest in a live migration [default: 2s].
    #[arg(long, value_name = "DURATION", value_parser = super::value::milliseconds, conflicts_with_all = ["file", "archive", "reboot"])]
    pub max_pause: Option<u64>,
    /// A CSV file with a column `cell`, and one column for each variable [default: all cells, with their stored variables].
    #[arg(long, value_name = "FILE")]
    pub cells: Option<PathBuf>,
    /// Drop the variables that the top has stored from earlier CSV files.
    #[arg(long)]
    pub reset: bool,
    /// After the last wave, also give the file to each cell that joins or begins to meet --selector.
    #[arg(long)]
    pub follow: bool,
    /// Include only the cells with this label, such as region=north. Can be repeated.
    #[arg(long, value_name = "REQUIREMENT")]
    pub selector: Vec<Requirement>,
    /// How many cells are included after each wave [default: 1,10%,100%].
    #[arg(long, value_name = "TOTALS", value_delimiter = ',')]
    pub waves: Vec<String>,
    /// The time between the success of a wave and the next one.
    #[arg(long, value_name = "DURATION", value_parser = seconds, default_value = "0s")]
    pub soak: u32,
    /// The time of day at which a cell may begin, such as 02:00-04:00.
    #[arg(long, value_name = "FROM-TO")]
    pub window: Option<String>,
    /// The time zone of the window [default: that of each cell's host].
    #[arg(long, value_name = "ZONE")]
    pub time_zone: Option<String>,
    #[command(flatten)]
    pub allowed: Allowed,
    #[command(flatten)]
    pub trial: Trial,
    /// How long the nodes of a cell stay on trial together before the release becomes permanent [default: 2m].
    #[arg(long, value_name = "DURATION", value_parser = seconds, requires = "archive")]
    pub trial_soak: Option<u32>,
}

const FOR_FILES: [&str; 8] =
    ["file", "variables", "reset", "follow", "allow_rebuild", "allow_replace", "prune", "revert_edits"];

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Hosts {
    /// The hosts with updates that need a reboot.
    Pending,
    /// All hosts.
    All,
}

#[derive(Debug, Args)]
pub struct Start {
    #[command(flatten)]
    pub release: Release,
    /// Start although the plan has obstacles. Such a cell fails unless its obstacle is gone by then.
    #[arg(long)]
    pub ignore_plan: bool,
    /// Do not ask at a terminal before --prune deletes every VM of the file.
    #[arg(long)]
    pub yes: bool,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("destination").required(true).multiple(true).args(["cells", "all_cells", "selector"])))]
pub struct Push {
    /// The name or id of the image.
    pub image: String,
    /// A cell that gets the image. Can be repeated.
    #[arg(long = "cell", value_name = "CELL", value_delimiter = ',')]
    pub cells: Vec<String>,
    /// Push to all present cells.
    #[arg(long, conflicts_with = "cells")]
    pub all_cells: bool,
    /// Push to the cells with this label, such as region=north. Can be repeated.
    #[arg(long, value_name = "REQUIREMENT")]
    pub selector: Vec<Requirement>,
    /// Withdraw the image instead. A cell evicts it after 30 days without use.
    #[arg(long)]
    pub cancel: bool,
    #[command(flatten)]
    pub wait: Wait,
}
