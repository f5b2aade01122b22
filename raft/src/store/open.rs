//! Makes, opens and checks a store. `node.json` says where the log is: in segments, or, while the cluster is of version 1,
//! where the first release looks for it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::{ClusterId, NodeId};
use tokio::sync::Semaphore;

use super::first_release::Database;
use super::log::{BACKLOG_BYTES, LogStore};
use super::marks::{Marks, Owner, last_index};
use super::paths::{FIRST_DIR, is_in_segments, remove, segments_dir};
use super::segments::{Segments, is_segment};
use super::shared::Shared;
use super::storage::Storage;
use super::takeover;
use super::thread::Thread;
use crate::advice::{HELD_A_NODE, REJOIN};
use crate::host::files;
use crate::identity::{Bounds, Identity};
use crate::types::{LogId, Vote};

/// How long a predecessor in the same process may take to let go of the store.
const LOCK_WAIT: Duration = Duration::from_secs(3);

/// Why a store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the store {} is missing. {REJOIN}", .0.display())]
    Missing(PathBuf),
    #[error("the store {} is empty. {REJOIN}", .0.display())]
    Empty(PathBuf),
    #[error("the store {} is damaged ({what}). {REJOIN}", dir.display())]
    Corrupt { dir: PathBuf, what: String },
    #[error("the store {} has lost its latest writes: it contains {found}, but {promised} had been saved. \
         {REJOIN}", dir.display())]
    Regressed { dir: PathBuf, found: String, promised: String },
    #[error("the store {} belongs to node {node} of cluster {cluster}, not to the node in node.json. {REJOIN}", dir.display())]
    WrongOwner { dir: PathBuf, node: NodeId, cluster: ClusterId },
    #[error("another process is using the store {}. Stop that process first", .0.display())]
    Locked(PathBuf),
    #[error("{} has a store but no node.json. {HELD_A_NODE}", .0.display())]
    Orphan(PathBuf),
    #[error("Holm needs the directory {}, but it contains other files. Move them away, or choose another data \
         directory", .0.display())]
    Foreign(PathBuf),
    #[error("cannot read or write the store")]
    Io(#[source] io::Error),
}

/// Removes the store of a node that is given up, whatever it holds. `first` runs before, while no other process can use the node.
///
/// # Errors
/// If a process uses it, `first` fails, or it cannot be removed.
pub(crate) fn erase(data_dir: &Path, first: impl FnOnce() -> io::Result<()>) -> Result<(), Error> {
    let dir = segments_dir(data_dir);
    let lock = match std::fs::File::open(&dir) {
        Ok(file) => Some(file),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(Error::Io(error)),
    };
    if lock.as_ref().is_some_and(|lock| lock.try_lock().is_err()) {
        return Err(Error::Locked(dir));
    }
    first().and_then(|()| remove(&dir)).and_then(|()| remove(&data_dir.join(FIRST_DIR))).map_err(Error::Io)
}

/// Makes the empty store of a new node.
///
/// # Errors
/// When there is one already, or it cannot be written.
pub(crate) fn create(data_dir: &Path, identity: &Identity) -> Result<(), Error> {
    clear_unused(data_dir)?;
    let owner = Owner::new(identity);
    if is_in_segments(identity.version()) {
        return Segments::create(&segments_dir(data_dir), &owner, Marks::default()).map(drop);
    }
    let database = Database::create(&data_dir.join(FIRST_DIR))?;
    database.put_owner(&owner).and_then(|()| database.sync()).map_err(Error::Io)
}

/// Makes the log of a node in `dir`: empty, or as if all entries up to `last` had been purged after a snapshot.
///
/// # Errors
/// When it cannot be written.
pub(crate) fn create_in(dir: &Path, identity: &Identity, last: Option<LogId>) -> Result<(), Error> {
    let vote = last.map(|last| Vote::new(last.leader_id.term, last.leader_id.node_id));
    let marks = Marks { vote, purged: last, last, committed: last };
    Segments::create(dir, &Owner::new(identity), marks).map(drop)
}

/// Removes what a creation that was cut short left: no store, or one without vote and entries. Anything more
/// belonged to a node, or still does, and stays.
///
/// # Errors
/// When there is more, or it cannot be told.
pub(crate) fn clear_unused(data_dir: &Path) -> Result<(), Error> {
    let (dir, first_dir) = (segments_dir(data_dir), data_dir.join(FIRST_DIR));
    let is_used = match patiently(|| Segments::open_any(&dir)) {
        Ok(segments) => segments.is_used(),
        Err(Error::Missing(_) | Error::Empty(_)) => false,
        Err(error) => return Err(error),
    };
    let is_used = is_used
        || match patiently(|| Database::open(&first_dir)) {
            Ok(database) => database.is_used().map_err(Error::Io)?,
            // Without one of its two files; what the other holds counts.
            Err(Error::Missing(_)) => Database::has_remains(&first_dir),
            Err(Error::Empty(_)) => false,
            Err(error) => return Err(error),
        };
    if is_used {
        return Err(Error::Orphan(data_dir.to_owned()));
    }
    remove_own(&dir, is_segment)?;
    remove_own(&first_dir, Database::is_own)
}

/// Removes a directory that no node uses, if there is one. `is_own` tells by its name whether a file in it is Holm's.
///
/// # Errors
/// If something else is in it, which stays, or it cannot be removed.
pub(crate) fn remove_own(dir: &Path, is_own: impl Fn(&str) -> bool) -> Result<(), Error> {
    match files::exists(dir).and_then(|is_there| if is_there { files::names(dir) } else { Ok(Vec::new()) }) {
        Ok(names) if names.iter().all(|name| is_own(name)) => remove(dir).map_err(Error::Io),
        Ok(_) => Err(Error::Foreign(dir.to_owned())),
        Err(error) => Err(Error::Io(error)),
    }
}

/// Opens the store of the node in `identity`, checking that it holds all it must.
///
/// # Errors
/// When it does not.
pub fn open(data_dir: &Path, identity: &Identity) -> Result<LogStore, Error> {
    let is_in_segments = is_in_segments(identity.version());
    let (dir, other) = match is_in_segments {
        true => (segments_dir(data_dir), data_dir.join(FIRST_DIR)),
        false => (data_dir.join(FIRST_DIR), segments_dir(data_dir)),
    };
    let owner = Owner::new(identity);
    let is_there = |dir| files::exists(dir).map_err(Error::Io);
    if is_in_segments && !is_there(&dir)? && is_there(&other)? {
        takeover::finish(&open_first(&other, &owner)?.0, &dir, &owner)?;
    }
    let (storage, marks) = match is_in_segments {
        true => {
            let segments = patiently(|| Segments::open_own(&dir, &owner))?;
            let marks = segments.marks().clone();
            (Storage::Segments(segments), marks)
        }
        false => {
            let (database, marks) = open_first(&dir, &owner)?;
            (Storage::Database(database), marks)
        }
    };
    check_bounds(&dir, identity.bounds, &marks)?;
    if is_there(&other)? {
        // A takeover that a power cut interrupted. What is left of it goes only when it is certain which log is in force.
        identity.save(data_dir).map_err(|error| Error::Io(io::Error::other(error)))?;
        remove(&other).map_err(Error::Io)?;
    }
    let shared = Arc::new(Shared::new(marks));
    let thread = Thread::new(storage, Arc::clone(&shared), identity.clone(), data_dir.to_owned());
    let commands = thread.start().map_err(Error::Io)?;
    Ok(LogStore { shared, commands, backlog: Arc::new(Semaphore::new(BACKLOG_BYTES as usize)) })
}

/// Opens the store of the first release.
fn open_first(dir: &Path, owner: &Owner) -> Result<(Database, Marks), Error> {
    let corrupt = |error: io::Error| match error.kind() {
        io::ErrorKind::InvalidData => Error::Corrupt { dir: dir.to_owned(), what: error.to_string() },
        _ => Error::Io(error),
    };
    let database = patiently(|| Database::open(dir))?;
    let found = database.owner().map_err(corrupt)?.ok_or_else(|| Error::Empty(dir.to_owned()))?;
    if found != *owner {
        return Err(Error::WrongOwner { dir: dir.to_owned(), node: found.node, cluster: found.cluster });
    }
    let marks = database.marks().map_err(corrupt)?;
    Ok((database, marks))
}

/// Waits for a predecessor that is about to let go.
fn patiently<T>(open: impl Fn() -> Result<T, Error>) -> Result<T, Error> {
    let begun = Instant::now();
    loop {
        match open() {
            Err(Error::Locked(_)) if begun.elapsed() < LOCK_WAIT => {
                std::thread::sleep(Duration::from_millis(20));
            }
            result => return result,
        }
    }
}

fn check_bounds(dir: &Path, bounds: Bounds, marks: &Marks) -> Result<(), Error> {
    let found = marks.vote.map_or((0, 0), |vote| (vote.leader_id.term, vote.leader_id.node_id));
    let regressed =
        |found: String, promised: String| Error::Regressed { dir: dir.to_owned(), found, promised };
    if found < bounds.vote {
        let words = |(term, node)| format!("a vote for node {node} in term {term}");
        return Err(regressed(words(found), words(bounds.vote)));
    }
    let last = last_index(marks.last).unwrap_or(0);
    if last < bounds.log_index {
        let words = |index| format!("log index {index}");
        return Err(regressed(words(last), words(bounds.log_index)));
    }
    Ok(())
}

/// The entries that the store in `data_dir` holds, by their index, encoded; none where no node is.
#[cfg(feature = "simulation")]
pub fn entries_on_disk(data_dir: &Path) -> std::collections::BTreeMap<u64, Vec<u8>> {
    let mut entries = std::collections::BTreeMap::new();
    match Identity::load(data_dir) {
        Ok(identity) if is_in_segments(identity.version()) => {
            super::segments::entries(&segments_dir(data_dir))
        }
        Ok(_) => {
            if let Ok(database) = Database::open(&data_dir.join(FIRST_DIR)) {
                // One that is damaged is refused at the next start.
                let _ = database.scan(0..u64::MAX, |index, entry| entries.insert(index, entry).is_none());
            }
            entries
        }
        Err(_) => entries,
    }
}
