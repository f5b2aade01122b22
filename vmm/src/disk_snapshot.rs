//! The root disk of a VM as it was at one moment, for a backup, while its guest runs on.
//!
//! ```text
//! file system clones files (XFS, btrfs) ─► clone: writes of the guest wait for it, some milliseconds
//! VM is off                             ─► the disk itself, which must not change until it is read
//! else ─► copy and sync while the guest runs ─► estimate the pause ─► pause ─► copy the changes ─► resume
//! ```
//!
//! Clone and copy have no name: the kernel frees them when they are closed, however this process ends. The pause ends
//! with this process too, see [`Pause`].

mod copy;
mod estimate;

use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::{Epoch, VmId};

use self::copy::DiskCopy;
pub use self::copy::Progress;
use self::estimate::{Decision, Pass};
use crate::disk_floor::Shortage;
use crate::hypervisor::{self, Hypervisor, InstanceState, Observation, Pause};

/// Why there is no snapshot.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the VM's state is unknown: {0}")]
    Unknown(String),
    #[error("the VM was moved, so its disk on this node is outdated")]
    Moved,
    #[error("cannot pause the guest")]
    Pause(#[from] hypervisor::Error),
    /// The file system cannot clone files, and has no room for a copy.
    #[error(
        "the disk of a running VM must first be copied on its node, because the node's file system cannot \
         clone files: {0}"
    )]
    NoSpace(#[from] Shortage),
    /// Refused before the guest was paused.
    #[error(
        "the guest was not paused, because the pause would take about {} s and the limit is {} s",
        estimate.as_secs() + 1,
        limit.as_secs()
    )]
    WouldTakeTooLong { estimate: Duration, limit: Duration },
    #[error("the guest was resumed after the limit of {} s, before the copy of its disk was complete", .0.as_secs())]
    TooLong(Duration),
    #[error("the VM was started or stopped during the copy")]
    Changed,
    #[error("cannot read the disk")]
    Io(#[from] io::Error),
}

/// A root disk that does not change.
#[derive(Debug)]
pub struct Snapshot {
    pub disk: File,
    /// For how long the guest stood still, or its writes waited.
    pub paused: Duration,
    /// The disk itself, with its times when this began; none for a copy.
    original: Option<(PathBuf, (i64, i64))>,
}

impl Snapshot {
    /// Checks, after the disk was read, that it did not change meanwhile.
    ///
    /// # Errors
    /// [`Error::Changed`] if the VM was started, and [`Error::Io`].
    pub fn check(&self) -> Result<(), Error> {
        match &self.original {
            Some((path, before)) if changed_at(&std::fs::metadata(path)?) != *before => Err(Error::Changed),
            _ => Ok(()),
        }
    }
}

/// Takes a snapshot of the root disk that `vm` has in `epoch`; none if it has no such disk here. The guest is paused for
/// `pause_limit` at most. A copy is given up when the caller has dropped its own `progress`.
///
/// # Errors
/// See [`Error`]. The guest is resumed in every case, after a failed pause as soon as that is possible.
pub async fn take(
    hypervisor: &dyn Hypervisor,
    vm: VmId,
    epoch: Epoch,
    pause_limit: Duration,
    progress: Arc<Progress>,
) -> Result<Option<Snapshot>, Error> {
    let runs = match hypervisor.observe(vm).await {
        Observation::Unknown { reason } => return Err(Error::Unknown(reason)),
        Observation::Absent => return Ok(None),
        Observation::Known(here) if here.epoch != epoch => return Err(Error::Moved),
        Observation::Known(here) => !matches!(here.state, InstanceState::Prepared | InstanceState::Ended(_)),
    };
    let path = hypervisor.root_disk(vm);
    let source = match File::open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let dir = path.parent().unwrap_or(&path).to_owned();
    let (source, cloned) = blocking(move || Ok((source.try_clone()?, clone(&source, &dir)?))).await?;
    match cloned {
        Some((disk, took)) => {
            Ok(Some(Snapshot { disk, paused: if runs { took } else { Duration::ZERO }, original: None }))
        }
        None if runs => copy_live(hypervisor, vm, source, path, pause_limit, progress).await.map(Some),
        None => {
            let original = Some((path, changed_at(&source.metadata()?)));
            Ok(Some(Snapshot { disk: source, paused: Duration::ZERO, original }))
        }
    }
}

async fn copy_live(
    hypervisor: &dyn Hypervisor,
    vm: VmId,
    source: File,
    path: PathBuf,
    pause_limit: Duration,
    progress: Arc<Progress>,
) -> Result<Snapshot, Error> {
    let copied = blocking(move || {
        let dir = path.parent().unwrap_or(&path);
        let mut copy = DiskCopy::new(source, nameless(dir)?, dir, progress)?;
        prepare(&mut copy, pause_limit)?;
        Ok(copy)
    });
    let mut copy = copied.await?;
    let begin = Instant::now();
    let pause: Pause = hypervisor.pause(vm, pause_limit).await?;
    let updated = blocking(move || {
        copy.update(
            |_, _| if begin.elapsed() < pause_limit { Ok(()) } else { Err(Error::TooLong(pause_limit)) },
        )?;
        Ok(copy)
    });
    let updated = updated.await;
    // The guest may have run on before its time: a shim keeps to the limit by itself.
    let whole = pause.end();
    let paused = begin.elapsed();
    let disk = updated?.finish();
    if !whole {
        // A VM that is to stop is not held.
        return Err(if paused < pause_limit { Error::Changed } else { Error::TooLong(pause_limit) });
    }
    Ok(Snapshot { disk, paused, original: None })
}

/// Copies and syncs the disk while the guest runs, until the remaining work is expected to fit into a pause of `limit`.
fn prepare(copy: &mut DiskCopy, limit: Duration) -> Result<(), Error> {
    let refuse = |estimate| Err(Error::WouldTakeTooLong { estimate, limit });
    let check = |pass: &Pass, total_bytes| {
        estimate::already_too_long(pass, total_bytes, limit).map_or(Ok(()), refuse)
    };
    let mut number = 1;
    loop {
        let pass = copy.update(check)?;
        let syncing = Instant::now();
        copy.sync()?;
        match estimate::decide(number, &pass, syncing.elapsed(), limit) {
            Decision::Pause => return Ok(()),
            Decision::Repeat => number += 1,
            Decision::Refuse(estimate) => return refuse(estimate),
        }
    }
}

/// Clones `source` into a nameless file in `dir`, and says for how long its writers waited; none if the file system
/// cannot. Writes are in the clone all or not at all, in their order: Linux locks them out meanwhile.
fn clone(source: &File, dir: &Path) -> io::Result<Option<(File, Duration)>> {
    let (Ok(empty), Ok(target)) = (nameless(dir), nameless(dir)) else { return Ok(None) };
    if !clone_into(&empty, &target) {
        return Ok(None);
    }
    // What the guest wrote is brought to disk before the clone begins, so that its writers wait for less.
    source.sync_data()?;
    let begin = Instant::now();
    Ok(clone_into(source, &target).then(|| (target, begin.elapsed())))
}

fn clone_into(source: &File, target: &File) -> bool {
    // SAFETY: both descriptors are open; the call changes `target` as a whole or not at all.
    unsafe { libc::ioctl(target.as_raw_fd(), libc::FICLONE, source.as_raw_fd()) == 0 }
}

/// A file in `dir` without a name, which ends with its last descriptor.
fn nameless(dir: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).custom_flags(libc::O_TMPFILE).mode(0o600).open(dir)
}

fn changed_at(meta: &std::fs::Metadata) -> (i64, i64) {
    (meta.mtime(), meta.mtime_nsec())
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(io::Error::other(error).into()))
}
