//! `holm vm export` as typed.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};

use super::value::duration;

#[derive(Debug, Args)]
pub struct Export {
    /// The name or id of the VM.
    pub vm: String,
    /// The directory to create on this machine. It must not exist yet.
    #[arg(long, value_name = "DIR")]
    pub to: PathBuf,
    /// The format of the disk files.
    #[arg(long, value_enum, default_value_t = DiskFormat::Qcow2)]
    pub format: DiskFormat,
    /// The maximum time for which the guest is paused if its node's file system cannot clone the disks.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "60s")]
    pub max_pause: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DiskFormat {
    /// QEMU's format, which stays small when you copy the file.
    Qcow2,
    /// A sparse file with the size of the disk.
    Raw,
}

impl DiskFormat {
    /// The name of the format, which is also the extension of its files.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Qcow2 => "qcow2",
            Self::Raw => "raw",
        }
    }
}
