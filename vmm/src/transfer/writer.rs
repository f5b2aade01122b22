//! Validates the requests of the source, and applies them to the destination's files. The files have their final names
//! from the start, because a VMM that receives a guest needs them before they are complete.

use std::fs::{File, OpenOptions, Permissions};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use nix::fcntl::{FallocateFlags, PosixFadviseAdvice, fallocate, posix_fadvise};

use super::Error;
use super::channel::{Channel, Payload};
use super::item::Item;
use super::message::{Offer, Response, validate_runs};
use super::pieces::{self, PIECE_BYTES, Piece};
use crate::storage::{self, Placement, Progress, Storage, files};
use crate::{disk_floor, durable};

/// The bytes that are written between two checks of the free space.
const ADMITTED_BYTES: u64 = 4 << 20;

/// The free space that a transfer needs to continue after it has written `bytes`.
pub fn headroom_bytes(bytes: u64) -> u64 {
    // Btrfs still reports the space of cached data as free. At most two batches are not written yet.
    ADMITTED_BYTES + bytes.min(2 * files::STEP_BYTES)
}

pub struct Writer<'a> {
    storage: &'a Storage,
    placement: Placement,
    offer: &'a Offer,
    progress: &'a Progress,
    /// The offered files that this connection has created or listed.
    targets: Vec<Option<Target>>,
    admitted_bytes: u64,
    unsynced_bytes: u64,
}

struct Target {
    item: Item,
    path: PathBuf,
    file: File,
    len: u64,
    has_durable_name: bool,
    is_synced: bool,
    /// The bytes written since the storage was last given work.
    cached_bytes: u64,
}

impl<'a> Writer<'a> {
    pub fn new(storage: &'a Storage, placement: Placement, offer: &'a Offer, progress: &'a Progress) -> Self {
        let targets = offer.files.iter().map(|_| None).collect();
        Self { storage, placement, offer, progress, targets, admitted_bytes: 0, unsynced_bytes: 0 }
    }

    /// Creates a file. An existing one is never replaced.
    pub fn create(&mut self, index: usize, base: Option<usize>) -> Result<(), Error> {
        let (item, path) = self.unopened(index)?;
        let dir = self.storage.dir(self.placement.vm);
        match item {
            Item::Volume(_) => self.storage.create_volumes_dir()?,
            Item::Snapshot(snapshot, _) => {
                files::create_dir(&dir.plain_snapshots(), 0o700)?;
                files::create_dir(&dir.plain_snapshots().join(snapshot.to_string()), 0o700)?;
            }
            Item::RescueRoot | Item::RescueKernel | Item::RescueImage => {
                files::create_dir(dir.rescue().path(), 0o755)?
            }
            _ => {}
        }
        let file = match base {
            Some(base) => {
                let root = self.storage.root();
                let file = files::copy(&self.target(base)?.file, root, &Progress::default())?;
                files::link(&file, &path)?;
                file
            }
            None => OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(&path)?,
        };
        // The clean-up of a released epoch may have passed this file already.
        if let Err(error) = self.check_epoch() {
            let _ = crate::disposal::remove_received(&path);
            return Err(error);
        }
        self.add(index, item, path, file)
    }

    /// Opens a file that an earlier connection has left, and sends the digests of its pieces.
    pub fn list(&mut self, index: usize, piece_bytes: u64, channel: &mut Channel) -> Result<(), Error> {
        let (item, path) = self.unopened(index)?;
        if !PIECE_BYTES.contains(&piece_bytes) {
            return Err(Error::Invalid("the size of pieces is not supported"));
        }
        // A daemon without root cannot write to its own read-only files.
        std::fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        let file = OpenOptions::new().read(true).write(true).open(&path)?;
        // After a failed write-back, the cache can show data that the storage does not have.
        file.sync_all()?;
        posix_fadvise(&file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED).map_err(io::Error::from)?;
        let (len, mut entries) = (file.metadata()?.len(), Vec::new());
        for (count, number) in (1..).zip(pieces::with_data(&file, len, piece_bytes)?) {
            let piece = Piece::read(&file, pieces::range_of(number, piece_bytes, len))?;
            if let Some(digest) = piece.digest() {
                pieces::encode(number, &digest, &mut entries);
            }
            self.progress.done_bytes.fetch_add(piece.payload.bytes.len() as u64, Ordering::Relaxed);
            if count % (files::STEP_BYTES / piece_bytes) == 0 {
                channel.send_with(
                    &Response::Pieces { is_last: false },
                    Payload::new(std::mem::take(&mut entries)),
                )?;
            }
        }
        self.add(index, item, path, file)?;
        channel.send_with(&Response::Pieces { is_last: true }, Payload::new(entries))
    }

    pub fn resize(&mut self, index: usize, len: u64) -> Result<(), Error> {
        let target = self.target(index)?;
        if len > target.item.max_bytes() {
            return Err(Error::Invalid("a file is too large"));
        }
        (target.len, target.is_synced) = (len, false);
        Ok(target.file.set_len(len)?)
    }

    pub fn erase(&mut self, index: usize, range: Range<u64>) -> Result<(), Error> {
        let (target, bytes) = (self.target(index)?, range.end.saturating_sub(range.start));
        validate_runs(std::slice::from_ref(&range), target.len, bytes)?;
        target.is_synced = false;
        let punch = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        Ok(fallocate(&target.file, punch, range.start as i64, bytes as i64).map_err(io::Error::from)?)
    }

    pub fn write(&mut self, index: usize, runs: &[Range<u64>], mut payload: &[u8]) -> Result<(), Error> {
        let bytes = payload.len() as u64;
        if self.admitted_bytes < bytes {
            disk_floor::admit(self.storage.root(), headroom_bytes(self.unsynced_bytes))?;
            self.admitted_bytes = ADMITTED_BYTES;
        }
        self.admitted_bytes -= bytes;
        self.unsynced_bytes += bytes;
        let target = self.target(index)?;
        validate_runs(runs, target.len, bytes)?;
        target.is_synced = false;
        for run in runs {
            let (data, rest) = payload.split_at((run.end - run.start) as usize);
            target.file.write_all_at(data, run.start)?;
            payload = rest;
        }
        target.cached_bytes += bytes;
        if target.cached_bytes >= files::STEP_BYTES {
            target.write_back()?;
        }
        self.progress.done_bytes.fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }

    /// Makes all files durable. The content of the console log is not synced here or on any other occasion.
    pub fn sync(&mut self) -> Result<(), Error> {
        if self.targets.iter().any(Option::is_none) {
            return Err(Error::Invalid("a file was not sent"));
        }
        // The storage writes all files together, so only the first sync is long.
        for target in self.targets.iter().flatten().filter(|target| !target.is_synced) {
            files::start_writeback(&target.file);
        }
        for target in self.targets.iter_mut().flatten() {
            if !target.has_durable_name {
                target.file.sync_all()?;
                durable::sync_parent(&target.path)?;
            } else if !target.is_synced && !target.item.is_log() {
                target.file.sync_data()?;
            }
            (target.has_durable_name, target.is_synced, target.cached_bytes) = (true, true, 0);
        }
        self.unsynced_bytes = 0;
        self.check_epoch()
    }

    /// Makes all files durable, and then allows the epoch to start.
    pub fn complete(&mut self) -> Result<(), Error> {
        self.sync()?;
        for target in self.targets.iter().flatten().filter(|target| target.item.is_writable_disk()) {
            if target.path.metadata().map(|meta| meta.ino()).ok() != Some(target.file.metadata()?.ino()) {
                return Err(Error::Changed);
            }
        }
        Ok(self.storage.dir(self.placement.vm).mark_disks_complete()?)
    }

    fn check_epoch(&self) -> Result<(), Error> {
        let has_epoch = storage::has_epoch(&self.storage.dir(self.placement.vm), self.placement)?;
        if has_epoch { Ok(()) } else { Err(storage::Error::Moved.into()) }
    }

    fn unopened(&self, index: usize) -> Result<(Item, PathBuf), Error> {
        match (self.offer.files.get(index), self.targets.get(index)) {
            (Some(file), Some(None)) => Ok((file.item, file.item.path(self.storage, self.placement.vm))),
            _ => Err(Error::Invalid("a file is unknown or was sent twice")),
        }
    }

    fn add(&mut self, index: usize, item: Item, path: PathBuf, file: File) -> Result<(), Error> {
        file.set_permissions(Permissions::from_mode(item.mode()))?;
        let len = file.metadata()?.len();
        self.targets[index] = Some(Target {
            item,
            path,
            file,
            len,
            has_durable_name: false,
            is_synced: false,
            cached_bytes: 0,
        });
        Ok(())
    }

    fn target(&mut self, index: usize) -> Result<&mut Target, Error> {
        self.targets.get_mut(index).and_then(Option::as_mut).ok_or(Error::Invalid("a file is not open"))
    }
}

impl Target {
    /// Waits for the previous batch, and starts writing the next. The storage stays busy, and the syncs of the Raft log
    /// never wait behind much data.
    fn write_back(&mut self) -> io::Result<()> {
        self.cached_bytes = 0;
        let flags = libc::SYNC_FILE_RANGE_WAIT_BEFORE | libc::SYNC_FILE_RANGE_WRITE;
        // SAFETY: the descriptor is open. The call consumes any error of the storage, so a later sync would miss it.
        match unsafe { libc::sync_file_range(self.file.as_raw_fd(), 0, 0, flags) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }
}
