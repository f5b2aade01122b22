//! The arguments of the commands that concern the guests of this host.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::values::{seconds, watchdog_seconds};
use crate::config::DEFAULT_DATA_DIR;

/// `holmd stop-guests`
#[derive(Debug, Args)]
pub struct StopGuests {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// Guests that do not answer the power button are switched off after this long: `90s`, `5m`; a bare number is
    /// seconds.
    #[arg(long, default_value = "60s", value_name = "DURATION", value_parser = seconds)]
    pub timeout: u32,
}

/// `holmd allow-guests`
#[derive(Debug, Args)]
pub struct AllowGuests {
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
}

/// `holmd watchdog`
#[derive(Debug, Args)]
pub struct Watchdog {
    /// The watchdog.
    #[arg(long, default_value = "/dev/watchdog", value_name = "FILE")]
    pub device: PathBuf,
    /// Data directory of the node.
    #[arg(long, env = "HOLMD_DATA_DIR", default_value = DEFAULT_DATA_DIR, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Overrides `run_dir` of holmd.toml.
    #[arg(long, env = "HOLMD_RUN_DIR", value_name = "DIR")]
    pub run_dir: Option<PathBuf>,
    /// The host is reset this long after the last look that found all well: `4s`; a bare number is seconds. Less than the
    /// cluster's lease margin, or a VM may start elsewhere before this host is gone.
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
    /// Echoes what it reads; powers off on `q`. Polls, so it keeps a CPU busy.
    Echo,
    /// Powers off at once.
    Poweroff,
    /// Resets for ever.
    Reset,
    /// Prints for ever.
    Flood,
}
