//! restic's lock files. They keep other programs and Holm out of each other's way. Within a cluster, the log does that.

use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::id::Id;
use crate::log::Records;
use crate::repository::{Folder, Repository};

/// restic's values.
const REFRESH_AFTER: Duration = Duration::from_secs(5 * 60);
const STALE_AFTER: Duration = Duration::from_secs(30 * 60);
/// The user name in Holm's locks. Their host name is the writer.
const HOLM: &str = "holmd";

#[derive(Serialize, Deserialize)]
struct LockFile {
    time: String,
    exclusive: bool,
    #[serde(default)]
    hostname: String,
    #[serde(default)]
    username: String,
    #[serde(default)]
    pid: i64,
}

/// The permission to write. Dropping it removes the lock file.
pub struct Lock<'a> {
    repository: &'a Repository,
    writer: String,
    is_exclusive: bool,
    file: Id,
    written: Instant,
}

impl<'a> Lock<'a> {
    /// Locks a repository that `writer` owns, and removes the locks that its earlier turns have left.
    pub fn take(repository: &'a Repository, writer: &str, is_exclusive: bool) -> Result<Self> {
        repository.check_owner(writer)?;
        let file = write(repository, writer, is_exclusive)?;
        let lock =
            Self { repository, writer: writer.to_owned(), is_exclusive, file, written: Instant::now() };
        let listed = repository.list(Folder::Locks)?;
        // Only the store's own clock decides the age of a lock.
        let now = listed.get(&file).and_then(|own| own.modified);
        for (id, found) in listed.into_iter().filter(|(id, _)| *id != file) {
            let age = now.zip(found.modified).and_then(|(now, then)| now.duration_since(then).ok());
            let is_stale = age.is_some_and(|age| age > STALE_AFTER);
            match repository.load_json::<LockFile>(Folder::Locks, id) {
                Ok(other) if other.username == HOLM && (is_stale || other.hostname == writer) => {
                    repository.remove(&found.name)?;
                }
                Ok(other) if !is_stale && (is_exclusive || other.exclusive) => {
                    return Err(Error::Locked(format!("process {} on host `{}`", other.pid, other.hostname)));
                }
                Err(error) if !error.is_damage() => return Err(error),
                _ => {}
            }
        }
        Ok(lock)
    }

    pub fn refresh_if_due(&mut self) -> Result<()> {
        if self.written.elapsed() < REFRESH_AFTER {
            return Ok(());
        }
        self.repository.check_owner(&self.writer)?;
        let old = std::mem::replace(&mut self.file, write(self.repository, &self.writer, self.is_exclusive)?);
        self.written = Instant::now();
        self.repository.remove(&Folder::Locks.path(old))
    }
}

impl Drop for Lock<'_> {
    fn drop(&mut self) {
        // If this fails, the next turn removes the file.
        let _ = self.repository.remove(&Folder::Locks.path(self.file));
    }
}

fn write(repository: &Repository, writer: &str, exclusive: bool) -> Result<Id> {
    let time = humantime::format_rfc3339(SystemTime::now()).to_string();
    let (hostname, username, pid) = (writer.to_owned(), HOLM.to_owned(), std::process::id().into());
    Ok(repository.add_json(Folder::Locks, &LockFile { time, exclusive, hostname, username, pid })?.0)
}

impl Repository {
    /// Makes `writer` the owner, and removes the locks of earlier owners.
    pub fn take_over(&self, writer: &str, cluster: &str) -> Result<()> {
        self.set_owner(writer, cluster)?;
        self.announce_deletions(&Records::default())?;
        for (id, file) in self.list(Folder::Locks)? {
            if self.load_json::<LockFile>(Folder::Locks, id).is_ok_and(|lock| lock.username == HOLM) {
                self.remove(&file.name)?;
            }
        }
        Ok(())
    }
}
