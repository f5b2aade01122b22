//! Why a store cannot be opened.

use std::io;
use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{detail}")]
    Settings { detail: String, hint: &'static str },
    #[error("{} is not a directory", .0.display())]
    NotDirectory(PathBuf),
    #[error("cannot use {}: {cause}", path.display())]
    Unusable { path: PathBuf, cause: io::Error },
    /// `command` mounts it.
    #[error(
        "{} is a mount point in {} but is not mounted, so a backup to {} would go to the disk underneath",
        point.display(), configuration.display(), target.display()
    )]
    Unmounted { point: PathBuf, configuration: PathBuf, target: PathBuf, command: String },
}
