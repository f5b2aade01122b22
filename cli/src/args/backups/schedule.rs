//! `holm backup schedule …` as typed.

use std::time::Duration;

use clap::{Args, Subcommand};

use crate::args::value::{Wait, bytes, duration, whole};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a schedule. By default it covers all VMs, including later ones, and the cluster state.
    ///
    /// Without a --keep option, it keeps 14 daily and 6 monthly backups of each VM.
    Create(Box<Create>),
    /// Change some settings of a schedule, and keep the others.
    Set(Box<Set>),
    /// List the schedules.
    List,
    /// Show a schedule and the result of its latest run.
    Show {
        /// The name of the schedule.
        schedule: String,
    },
    /// Run a schedule now, even outside the repository's time window.
    Run {
        /// The name of the schedule.
        schedule: String,
        #[command(flatten)]
        wait: Wait,
    },
    /// Delete a schedule. Its backups stay, and no longer expire.
    Delete {
        /// The name of the schedule.
        schedule: String,
    },
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name of the schedule.
    pub name: String,
    /// The repository. You can omit it if there is only one.
    #[arg(long, value_name = "NAME")]
    pub repository: Option<String>,
    /// The time of day, such as 02:00. Repeat the option for several runs a day.
    #[arg(long, value_name = "HH:MM", required = true, value_delimiter = ',')]
    pub at: Vec<String>,
    /// The time zone, such as Europe/Berlin [default: that of this machine].
    #[arg(long, value_name = "ZONE")]
    pub time_zone: Option<String>,
    /// Back up only this VM. You can repeat the option.
    #[arg(long = "vm", value_name = "VM")]
    pub vms: Vec<String>,
    /// Back up only the VMs of this project.
    #[arg(long, value_name = "PROJECT")]
    pub only_project: Option<String>,
    /// Keep the newest N backups.
    #[arg(long, value_name = "N", value_parser = whole::<u32>)]
    pub keep_last: Option<u32>,
    /// Keep the newest backup of each of the last N days that have one.
    #[arg(long, value_name = "N", value_parser = whole::<u32>)]
    pub keep_daily: Option<u32>,
    /// Keep the newest backup of each of the last N weeks that have one.
    #[arg(long, value_name = "N", value_parser = whole::<u32>)]
    pub keep_weekly: Option<u32>,
    /// Keep the newest backup of each of the last N months that have one.
    #[arg(long, value_name = "N", value_parser = whole::<u32>)]
    pub keep_monthly: Option<u32>,
    /// The maximum time for which a guest is paused if its node's file system cannot clone the disk [default: 60s].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub max_pause: Option<Duration>,
    /// How much data the check after each run reads [default: 256M].
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    pub check_read: Option<u64>,
    /// The time between two drills, each of which downloads one whole VM [default: 7d].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub drill_every: Option<Duration>,
    /// Run no drills.
    #[arg(long, conflicts_with = "drill_every")]
    pub no_drills: bool,
    /// Replace all settings of an existing schedule with this name.
    #[arg(long)]
    pub replace: bool,
}

#[derive(Debug, Args)]
pub struct Set {
    /// The name of the schedule.
    pub name: String,
    /// The repository for future backups.
    #[arg(long, value_name = "NAME")]
    pub repository: Option<String>,
    /// The time of day, such as 02:00. Repeat the option for several runs a day.
    #[arg(long, value_name = "HH:MM", value_delimiter = ',')]
    pub at: Vec<String>,
    /// The time zone, such as Europe/Berlin.
    #[arg(long, value_name = "ZONE")]
    pub time_zone: Option<String>,
    /// Back up only this VM. You can repeat the option. This replaces the present list.
    #[arg(long = "vm", value_name = "VM")]
    pub vms: Vec<String>,
    /// Back up only the VMs of this project.
    #[arg(long, value_name = "PROJECT")]
    pub only_project: Option<String>,
    /// Keep the newest N backups.
    #[arg(long, value_name = "N", value_parser = whole::<u32>)]
    pub keep_last: Option<u32>,
    /// Keep the newest backup of each of the last N days that have one.
    #[arg(long, value_name = "N", value_parser = whole::<u32>)]
    pub keep_daily: Option<u32>,
    /// Keep the newest backup of each of the last N weeks that have one.
    #[arg(long, value_name = "N", value_parser = whole::<u32>)]
    pub keep_weekly: Option<u32>,
    /// Keep the newest backup of each of the last N months that have one.
    #[arg(long, value_name = "N", value_parser = whole::<u32>)]
    pub keep_monthly: Option<u32>,
    /// The maximum time for which a guest is paused if its node's file system cannot clone the disk.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub max_pause: Option<Duration>,
    /// How much data the check after each run reads.
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    pub check_read: Option<u64>,
    /// The time between two drills, each of which downloads one whole VM.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub drill_every: Option<Duration>,
    /// Run no drills.
    #[arg(long, conflicts_with = "drill_every")]
    pub no_drills: bool,
    /// Back up all VMs of all projects again.
    #[arg(long, conflicts_with_all = ["vms", "only_project"])]
    pub all_vms: bool,
}
