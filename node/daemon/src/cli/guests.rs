//! The arguments of the commands that concern the guests of this host.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use holm_node_base::config::DEFAULT_DATA_DIR;

use super::values::{seconds, watchdog_seconds};

/// `holmd stop-guests`
#[derive(Debug, Args)]
pub struct StopGuests {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` in holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// Time after which a guest that ignores the power button is powered off, for example `90s` or `5m`. A number
    /// without a unit means seconds [default: 60s, or 5m for Windows].
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    pub timeout: Option<u32>,
}

/// `holmd allow-guests`
#[derive(Debug, Args)]
pub struct AllowGuests {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` in holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
}

/// `holmd watchdog`
#[derive(Debug, Args)]
pub struct Watchdog {
    /// Enable and start the unit holm-watchdog, and raise the cluster's lease margin if this host's watchdog needs more
    /// time. The daemon must be running.
    #[arg(long, conflicts_with_all = ["device", "timeout"])]
    pub enable: bool,
    /// The watchdog device.
    #[arg(long, default_value = "/dev/watchdog", value_name = "FILE")]
    pub device: PathBuf,
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` in holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// Time from the last successful check until the host is reset, for example `4s`. A number without a unit means
    /// seconds. It must be shorter than the cluster's lease margin. Otherwise a VM could start on another node before
    /// this host is reset.
    #[arg(long, default_value = "4s", value_name = "DURATION", value_parser = watchdog_seconds)]
    pub timeout: u32,
}

/// `holmd shim`
#[derive(Debug, Args)]
pub struct Shim {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub args: Vec<std::ffi::OsString>,
}

/// `holmd test-guest`
#[derive(Debug, Args)]
pub struct TestGuest {
    /// Behaviour of the guest.
    #[arg(long, value_enum, default_value_t = Variant::Banner)]
    pub variant: Variant,
    /// File to write.
    pub file: PathBuf,
}

/// The available test guests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Variant {
    /// Prints its banner and idles.
    Banner,
    /// Echoes its input, and powers off when it reads `q`. Keeps one CPU busy.
    Echo,
    /// Powers off immediately.
    Poweroff,
    /// Reboots in an endless loop.
    Reset,
    /// Prints text in an endless loop.
    Flood,
}
