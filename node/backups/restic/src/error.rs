//! The failures of a repository. No text contains a secret.

use std::io;

use crate::id::Id;

pub type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot {action} {place}: {cause}")]
    Store { action: &'static str, place: String, cause: io::Error },
    #[error("the store is full, so {place} cannot be written ({cause}). Add space to the store")]
    Full { place: String, cause: io::Error },
    #[error("there is no repository in {0}. {advice}", advice = where_to_look(.0))]
    NoRepository(String),
    #[error("{0} is not empty. Choose an empty folder for a new repository")]
    NotEmpty(String),
    #[error("the passphrase does not open the repository in {0}. Use the one from its recovery sheet")]
    Passphrase(String),
    #[error("{0} holds another repository, or its file `config` is damaged")]
    OtherRepository(String),
    #[error(
        "the repository has format version {0}, but Holm needs version 2. Convert it with `restic migrate upgrade_repo_v2`"
    )]
    Version(u32),
    #[error("cluster `{0}` has taken the repository over, so this cluster no longer writes to it")]
    TakenOver(String),
    #[error(
        "the file that names the repository's owner is missing or damaged. Take the repository over again"
    )]
    NoOwner,
    #[error("{0} has locked the repository. Wait until that program has finished")]
    Locked(String),
    #[error("nothing was deleted, because the repository is ahead of the cluster's records")]
    Ahead,
    #[error("{place} is missing from the store")]
    Missing { place: String, file: Id },
    #[error("{place} is damaged")]
    Damaged { place: String, file: Id },
    #[error("chunk {} is missing from the store, probably with its pack", .0.short())]
    NoChunk(Id),
    #[error("the backup has no file `{0}`")]
    NoFile(String),
    #[error(
        "nothing was deleted, because the data that backup {short} needs is unknown: {cause}. Bring the file back, or give the \
         backup up with `holm backup delete {short} --force` and `holm backup prune`. For a snapshot of another \
         program, use `restic forget`",
        short = .snapshot.short()
    )]
    UnknownNeeds { snapshot: Id, cause: Box<Error> },
    #[error("cannot read the data to be saved: {0}")]
    Source(io::Error),
    #[error("cannot read the temporary copy of the repository's index in {place}: {cause}. Check that disk")]
    Scratch { place: String, cause: io::Error },
    #[error("the VM's disks are too large for one backup. Move some of its volumes to another VM")]
    TooLarge,
    /// The [`Log`](crate::Log) has ended the work.
    #[error("the work was stopped")]
    Stopped,
}

impl Error {
    /// Whether the store responded, and its data is wrong or absent.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Missing { .. } | Self::Damaged { .. } | Self::NoChunk(_))
    }
}

/// None if the data is missing or damaged. An unreachable store stays an error.
pub(crate) fn unless_lost<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.is_damage() => Ok(None),
        result => result.map(Some),
    }
}

fn where_to_look(place: &str) -> &'static str {
    match place.starts_with(holm_store::S3) {
        true => {
            "Check the location. If its objects were deleted, --earlier-versions reads them from a versioned bucket"
        }
        false => "Check the location, and that its disk or share is mounted",
    }
}
