//! The errors of this crate. Each continues the sentence "the update of the node failed:".

use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot {action} {}: {cause}", path.display())]
    Io { action: &'static str, path: PathBuf, cause: io::Error },
    #[error("{program} failed: {cause}")]
    Program { program: String, cause: String },
    #[error("the download failed: {}. Check the host's sources and its link with `apt-get update`", .0.trim_end_matches('.'))]
    Download(String),
    #[error("the work was interrupted")]
    Interrupted,
    #[error(
        "Holm uses apt only on Debian and Ubuntu. For another system, set `command` under `[updates]` in holmd.toml"
    )]
    Unsupported,
    #[error(
        "the host has no package lists. Run `apt-get update` there, or set `refresh = true` under `[updates]` in holmd.toml"
    )]
    NoLists,
    #[error(
        "apt would take {0} from another release of the distribution. Correct the host's sources, or run `apt-mark hold {0}` there"
    )]
    OtherRelease(String),
    #[error(
        "apt would make a change that was not planned: {0}. Run `apt-get check` on the host, and begin a new update"
    )]
    Unplanned(String),
    #[error("these versions, which the first wave has proved, are no longer available or cannot be installed here: {}. Restore them \
             in the host's sources and resume the rollout, or start a new one. `apt-mark hold` exempts a package", some_of(.0))]
    Unavailable(Vec<String>),
    #[error(
        "no host of the first wave runs {0}, so no versions are proved for it. Start a separate rollout for such cells"
    )]
    Unproved(String),
    #[error("{} has {free_mib} MiB free, but the update needs {needed_mib} MiB. To remove old kernels, run `apt-get autoremove` on \
             the host", path.display())]
    Space { path: PathBuf, free_mib: u64, needed_mib: u64 },
    #[error("these packages are not completely installed: {}. See /var/log/holm-updates.log on the host. The next update tries to \
             finish them", some_of(.0))]
    Incomplete(Vec<String>),
    #[error("the host has not got these versions: {}. Another program may have changed its packages since the download. Turn off \
             unattended-upgrades there, and begin a new update", some_of(.0))]
    OtherVersions(Vec<String>),
    #[error("{0}")]
    BootLoader(String),
}

/// The beginning of a list, for a message.
pub fn some_of(names: &[String]) -> String {
    match names.split_at_checked(5).filter(|(_, rest)| !rest.is_empty()) {
        Some((first, rest)) => format!("{} and {} more", first.join(", "), rest.len()),
        None => names.join(", "),
    }
}

pub fn failed(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Error {
    move |cause| Error::Io { action, path: path.to_owned(), cause }
}
