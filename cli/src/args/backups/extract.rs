//! `holm backup extract` as typed.

use std::path::PathBuf;

use clap::Args;

use crate::args::value::count;

#[derive(Debug, Args)]
pub struct Extract {
    /// The name of a VM for its newest intact backup, or the id of a backup.
    #[arg(value_name = "VM|ID")]
    pub backup: String,
    /// The absolute path within its file system.
    pub path: String,
    /// Read this local volume instead of the root disk.
    #[arg(long, value_name = "NAME")]
    pub volume: Option<String>,
    /// Read this partition instead of the largest one that has the path.
    #[arg(long, value_name = "NUMBER", value_parser = count)]
    pub partition: Option<u32>,
    /// List sizes and dates. Add `-o json` for scripts.
    #[arg(long, conflicts_with_all = ["tar", "to"])]
    pub long: bool,
    /// Get a directory with all its contents as a tar archive.
    #[arg(long)]
    pub tar: bool,
    /// Write to this new file instead of the standard output.
    #[arg(long, value_name = "FILE")]
    pub to: Option<PathBuf>,
    /// Use only the backups in this repository.
    #[arg(long, value_name = "NAME")]
    pub repository: Option<String>,
}
