//! Captures the disks of a VM as they are at one moment, while its guest keeps running.
//!
//! ```text
//! XFS, many extents, VM runs      ─► reflink in ranges ─► pause ─► reflink the changes ─► resume
//! reflinks (XFS, btrfs), one disk ─► sync ─► reflink, for which the guest's writes wait
//! reflinks, several disks         ─► sync ─► pause ─► reflink each ─► resume
//! no reflinks, VM is off          ─► the disks themselves, which must not change until they are read
//! no reflinks, VM runs            ─► copy and sync ─► estimate the pause ─► pause ─► copy the changes ─► resume
//! ```
//!
//! A guest with an agent is frozen around its last step. The pause and the freeze end with this process, see [`Pause`].
//! A guest that was paused already stays paused.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use holm_model::{DiskId, Epoch, VmId};

use super::captured::{Origin, Stamp};
use super::live_copy::LiveCopy;
use super::range_clone::{self, RangeClone};
use super::{Captured, CapturedDisk, Error, Progress, Storage, files, is_root};
use crate::hypervisor::{self, DiskFormat, Hypervisor, InstanceState, Observation, Pause};
use crate::{disk_journal, vm_files};

impl Storage {
    /// Captures `disks`, which are the root disk and local volumes of `vm`, in the same order. The guest is paused for at
    /// most `pause_limit`. Dropping the future cancels the copy.
    ///
    /// # Errors
    /// See [`Error`]. The guest is resumed in every case, after a failed pause as soon as that is possible.
    pub async fn capture(
        &self,
        hypervisor: &dyn Hypervisor,
        vm: VmId,
        epoch: Epoch,
        disks: &[DiskId],
        pause_limit: Duration,
        progress: Arc<Progress>,
    ) -> Result<Captured, Error> {
        let (has_begun, runs) = match hypervisor.observe(vm).await {
            Observation::Unknown { reason } => return Err(Error::Unknown(reason)),
            Observation::Absent => (false, false),
            Observation::Known(here) => {
                let runs = !matches!(here.state, InstanceState::Prepared | InstanceState::Ended(_));
                if here.epoch > epoch || here.epoch < epoch && runs {
                    return Err(Error::Moved);
                }
                (here.epoch == epoch, runs)
            }
        };
        let (storage, ids) = (self.clone(), disks.to_vec());
        let (originals, can_reflink) = blocking(move || {
            Ok((storage.open_disks(vm, has_begun.then_some(epoch), &ids)?, files::can_reflink(&storage.root)))
        })
        .await?;
        let sources = originals.disks.iter().filter_map(|disk| disk.file.as_ref());
        let sources = sources.map(File::try_clone).collect::<io::Result<Vec<_>>>()?;
        if sources.is_empty() || !(runs || can_reflink) {
            return Ok(originals);
        }
        let guest = Guest { hypervisor, vm, pause_limit, sources: Arc::new(sources) };
        let cancel = progress.cancel_on_drop();
        let in_ranges =
            if can_reflink && runs { self.reflink_in_ranges(&guest, &progress).await } else { Ok(None) };
        let (mut reflinked, range_failure) = match in_ranges {
            // A long wait is better than a missing backup.
            Err(error @ (Error::Io(_) | Error::Pause(_) | Error::WouldTakeTooLong { .. })) => {
                (None, Some(error))
            }
            // Several disks would need another pause within the same limit.
            Err(error @ Error::TooLong(_)) if guest.sources.len() == 1 => (None, Some(error)),
            other => (other?, None),
        };
        if can_reflink && reflinked.is_none() {
            reflinked = self.reflink(&guest, runs).await?;
        }
        let Copies { files: copies, paused, freeze } = if let Some(reflinked) = reflinked {
            reflinked
        } else if !runs {
            cancel.disarm();
            return Ok(originals);
        } else {
            self.copy_live(&guest, progress).await?
        };
        cancel.disarm();
        if !runs {
            originals.check()?;
        }
        let paused = if let Some(Error::TooLong(first)) = range_failure { first + paused } else { paused };
        let mut copies = copies.into_iter();
        let disks = originals.disks.into_iter().map(|disk| CapturedDisk {
            file: disk.file.and_then(|_| copies.next()),
            origin: Origin::Nameless,
            ..disk
        });
        Ok(Captured {
            disks: disks.collect(),
            paused: if runs { paused } else { Duration::ZERO },
            freeze,
            range_failure,
        })
    }

    /// Opens the disks themselves. Without `epoch`, a plain root disk belongs to an earlier placement.
    pub(crate) fn open_disks(
        &self,
        vm: VmId,
        epoch: Option<Epoch>,
        ids: &[DiskId],
    ) -> Result<Captured, Error> {
        let dir = self.dir(vm);
        vm_files::settle_disks(&dir).map_err(Error::Directory)?;
        let mut disks = Vec::new();
        for &id in ids {
            let is_root = is_root(vm, id);
            let file = match epoch {
                None if is_root && !dir.has_copied_root_disk() => None,
                _ => files::open_existing(&self.disk_path(vm, id))?,
            };
            let (format, origin) = match &file {
                Some(file) if is_root => (files::root_format(&dir, file), Origin::Live(Stamp::of(file)?)),
                Some(file) => (DiskFormat::Raw, Origin::Live(Stamp::of(file)?)),
                None => (DiskFormat::Raw, Origin::Immutable),
            };
            disks.push(CapturedDisk { id, file, format, origin });
        }
        // A replacement that began meanwhile may have left some old files open and some new ones.
        if disk_journal::is_unsettled(&dir)? {
            return Err(Error::Changed);
        }
        for disk in &disks {
            if let Some(file) = &disk.file
                && file.metadata()?.ino() != self.disk_path(vm, disk.id).metadata()?.ino()
            {
                return Err(Error::Changed);
            }
        }
        Ok(Captured { disks, paused: Duration::ZERO, freeze: None, range_failure: None })
    }

    /// None if a whole reflink is quick.
    async fn reflink_in_ranges(
        &self,
        guest: &Guest<'_>,
        progress: &Arc<Progress>,
    ) -> Result<Option<Copies>, Error> {
        let (root, sources, progress) = (self.root.clone(), Arc::clone(&guest.sources), Arc::clone(progress));
        let prepared = blocking(move || {
            // Cached data has no extents yet.
            sources.iter().try_for_each(File::sync_data)?;
            let extents = sources.iter().filter_map(range_clone::count_extents).sum();
            range_clone::is_worthwhile(extents)
                .then(|| RangeClone::prepare(&sources, &root, &progress))
                .transpose()
        });
        let Some(prepared) = prepared.await?.map(Arc::new) else { return Ok(None) };
        let (clone, limit) = (Arc::clone(&prepared), guest.pause_limit);
        clone.check_pause(limit)?;
        let finish = guest.while_paused(Box::new(move |begin| clone.finish(begin, limit)));
        guest.while_frozen(Box::pin(finish)).await.map(Some)
    }

    /// None if the file system refuses a reflink of these files. Btrfs does that after `chattr +C`, and OpenZFS 2.3.0 to 2.3.2
    /// for data that it has not written yet.
    async fn reflink(&self, guest: &Guest<'_>, runs: bool) -> Result<Option<Copies>, Error> {
        let (root, sources) = (self.root.clone(), Arc::clone(&guest.sources));
        let targets = blocking(move || {
            // A reflink first writes the cached data, and the guest would wait for that. The second round writes the
            // data that arrived during the first.
            for source in sources.iter().chain(sources.iter()) {
                source.sync_data()?;
            }
            Ok(sources.iter().map(|_| files::nameless(&root)).collect::<io::Result<Vec<_>>>()?)
        })
        .await?;
        let sources = Arc::clone(&guest.sources);
        let reflink_all = move |_: Instant| -> Result<Vec<File>, Error> {
            let is_shared =
                sources.iter().zip(&targets).all(|(source, target)| files::reflink(source, target).is_ok());
            Ok(if is_shared { targets } else { Vec::new() })
        };
        let work = async {
            let begin = Instant::now();
            match runs && guest.sources.len() > 1 {
                true => guest.while_paused(Box::new(reflink_all)).await,
                false => Ok((blocking(move || reflink_all(begin)).await?, begin.elapsed())),
            }
        };
        Ok(Some(guest.while_frozen(Box::pin(work)).await?).filter(|copies| !copies.files.is_empty()))
    }

    async fn copy_live(&self, guest: &Guest<'_>, progress: Arc<Progress>) -> Result<Copies, Error> {
        let (root, sources, limit) = (self.root.clone(), Arc::clone(&guest.sources), guest.pause_limit);
        let copy = blocking(move || {
            let mut copy = LiveCopy::new(&sources, &root, progress)?;
            copy.prepare(limit)?;
            Ok(copy)
        })
        .await?;
        guest
            .while_frozen(Box::pin(guest.while_paused(Box::new(move |begin| copy.finish(begin, limit)))))
            .await
    }
}

/// The time that a freeze may last in addition to the pause within it.
const FREEZE_MARGIN: Duration = Duration::from_secs(10);

struct Copies {
    files: Vec<File>,
    paused: Duration,
    freeze: Option<Result<(), String>>,
}

/// Produces the copies of the disks. It gets the time at which the pause began.
type PausedWork = Box<dyn FnOnce(Instant) -> Result<Vec<File>, Error> + Send>;

/// A VM and its disk files.
struct Guest<'a> {
    hypervisor: &'a dyn Hypervisor,
    vm: VmId,
    pause_limit: Duration,
    sources: Arc<Vec<File>>,
}

impl Guest<'_> {
    /// Runs `work` while the guest's file systems are frozen. If that fails, the copies are as after a power cut.
    async fn while_frozen(
        &self,
        work: BoxFuture<'_, Result<(Vec<File>, Duration), Error>>,
    ) -> Result<Copies, Error> {
        let hold = self.hypervisor.freeze(self.vm, self.pause_limit + FREEZE_MARGIN).await.transpose();
        let (files, paused) = work.await?;
        let freeze = hold.map(|hold| match hold.map(Pause::end) {
            Ok(true) => Ok(()),
            Ok(false) => Err("the guest was thawed before the copy was complete".to_owned()),
            Err(hypervisor::Error::Refused(why)) => Err(why),
            Err(error) => Err(error.to_string()),
        });
        Ok(Copies { files, paused, freeze })
    }

    /// Runs `work` while the guest stands still. Returns its result, and for how long this call has held the guest.
    async fn while_paused(&self, work: PausedWork) -> Result<(Vec<File>, Duration), Error> {
        let begin = Instant::now();
        let pause: Pause = match self.hypervisor.pause(self.vm, self.pause_limit).await {
            Ok(pause) => pause,
            Err(hypervisor::Error::Refused(_)) if self.is_paused().await => {
                // The owner of that pause can end it at any time.
                let before = self.stamps()?;
                let copies = blocking(move || work(begin)).await?;
                return if self.stamps()? == before {
                    Ok((copies, Duration::ZERO))
                } else {
                    Err(Error::Changed)
                };
            }
            Err(error) => return Err(Error::Pause(error)),
        };
        let copies = blocking(move || work(begin)).await;
        // A shim ends the pause by itself at the limit, and when the VM is to stop.
        let was_held = pause.end();
        let paused = begin.elapsed();
        match copies? {
            copies if was_held => Ok((copies, paused)),
            _ if paused < self.pause_limit => Err(Error::Changed),
            _ => Err(Error::TooLong(self.pause_limit)),
        }
    }

    async fn is_paused(&self) -> bool {
        matches!(self.hypervisor.observe(self.vm).await, Observation::Known(here) if here.state == InstanceState::Paused)
    }

    fn stamps(&self) -> io::Result<Vec<Stamp>> {
        self.sources.iter().map(Stamp::of).collect()
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    crate::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(io::Error::other(error).into()))
}
