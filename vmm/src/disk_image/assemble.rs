//! Writes the guest's disk: block by block, on all processors, leaving out what is zero.
//!
//! The disk's digest is the SHA-256 of its size and, for each block of 64 KiB that is not all zeros, its
//! number and its SHA-256. It identifies a disk as well as a plain SHA-256, without reading the holes, which are most
//! of a disk.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use flate2::{Decompress, FlushDecompress};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

use super::part::Part;
use super::run::{Data, Layout, Method, Run};
use super::{Format, Refusal, is_zero, write_sparse};
use crate::disk_floor;

/// Bytes of the disk that one worker makes at a time. Packed clusters are never larger, nor do they cross the boundary
/// of such a block.
pub(super) const BLOCK_BYTES: u64 = 2 << 20;
/// Bytes of the disk that get a hash of their own.
const HASHED_BYTES: usize = 64 << 10;
/// Most workers at a time: more would only wait for the disk.
const MAX_WORKERS: usize = 8;

/// The raw disk that was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WrittenDisk {
    pub size_bytes: u64,
    /// The disk's digest, see the top of this file, in lower-case hex.
    pub digest: String,
}

/// The largest disk there may be.
pub(super) const LIMIT_BYTES: u64 = holm_model::limits::DISK_GIB_MAX << 30;

fn check_size(size_bytes: u64) -> Result<(), Refusal> {
    match size_bytes {
        0 => Err(Refusal::NotADisk { what: "empty", advice: "Import a disk image" }),
        _ if size_bytes > LIMIT_BYTES => Err(Refusal::TooLarge { size_bytes, limit_bytes: LIMIT_BYTES }),
        _ => Ok(()),
    }
}

/// Writes the disk of `layout`, whose data are in `part`, to the empty file `target` at `path`.
pub(super) fn assemble(
    part: &Part,
    format: Format,
    layout: Layout<'_>,
    target: &File,
    path: &Path,
) -> Result<WrittenDisk, Refusal> {
    check_size(layout.size_bytes)?;
    target.set_len(layout.size_bytes).map_err(Refusal::io("cannot set the size of the disk"))?;
    let work = |block: u64, runs: Vec<Run>| {
        let len = BLOCK_BYTES.min(layout.size_bytes - block * BLOCK_BYTES);
        let mut bytes = vec![0; len as usize];
        for run in runs {
            let from = (run.at % BLOCK_BYTES) as usize;
            fill(part, format, run, &mut bytes[from..from + run.len as usize])?;
        }
        Ok(bytes)
    };
    let digests = on_all_processors(target, path, work, |give| {
        let mut block = (0, Vec::new());
        let mut end = 0;
        for run in layout.runs {
            let mut run = run?;
            if run.at < end || run.len > layout.size_bytes - run.at.min(layout.size_bytes) {
                return Err(Refusal::damaged(format!("{format} disk"), "its data ranges overlap"));
            }
            end = run.at + run.len;
            while run.len > 0 {
                let at = run.at / BLOCK_BYTES;
                if at != block.0 && !give(std::mem::replace(&mut block, (at, Vec::new()))) {
                    return Ok(());
                }
                let room = BLOCK_BYTES - run.at % BLOCK_BYTES;
                let (piece, rest) = split(run, room);
                block.1.push(piece);
                run = rest;
            }
        }
        give(block);
        Ok(())
    })?;
    Ok(WrittenDisk { size_bytes: layout.size_bytes, digest: digest(layout.size_bytes, &digests) })
}

/// The first `room` bytes of a run, and the rest.
fn split(run: Run, room: u64) -> (Run, Run) {
    let len = run.len.min(room);
    let data = match run.data {
        Data::Plain(at) => Data::Plain(at + len),
        packed => packed,
    };
    (Run { len, ..run }, Run { at: run.at + len, len: run.len - len, data })
}

/// Writes what `source` gives, to its end.
pub(super) fn write_stream(
    mut source: impl Read,
    limit_bytes: u64,
    target: &File,
    path: &Path,
    failed: impl Fn(std::io::Error) -> Refusal,
) -> Result<WrittenDisk, Refusal> {
    let mut size_bytes = 0;
    let digests = on_all_processors(
        target,
        path,
        |_, bytes| Ok(bytes),
        |give| {
            for block in 0.. {
                let mut bytes = Vec::with_capacity(BLOCK_BYTES as usize);
                source.by_ref().take(BLOCK_BYTES).read_to_end(&mut bytes).map_err(&failed)?;
                size_bytes += bytes.len() as u64;
                if size_bytes > limit_bytes {
                    return Err(Refusal::TooLarge { size_bytes, limit_bytes });
                }
                let last = bytes.len() < BLOCK_BYTES as usize;
                if !give((block, bytes)) || last {
                    break;
                }
            }
            Ok(())
        },
    )?;
    check_size(size_bytes)?;
    target.set_len(size_bytes).map_err(Refusal::io("cannot set the size of the disk"))?;
    Ok(WrittenDisk { size_bytes, digest: digest(size_bytes, &digests) })
}

type Digests = BTreeMap<u64, [u8; 32]>;

fn digest(size_bytes: u64, digests: &Digests) -> String {
    let mut all = Sha256::new();
    all.update(size_bytes.to_le_bytes());
    for (number, digest) in digests {
        all.update(number.to_le_bytes());
        all.update(digest);
    }
    hex::encode(all.finalize())
}

/// Has workers make and write each block that `produce` gives them; ends at the first failure. `produce` may stop when
/// a block is not taken any more.
fn on_all_processors<T: Send>(
    target: &File,
    path: &Path,
    make: impl Fn(u64, T) -> Result<Vec<u8>, Refusal> + Sync,
    produce: impl FnOnce(&mut dyn FnMut((u64, T)) -> bool) -> Result<(), Refusal>,
) -> Result<Digests, Refusal> {
    let workers = std::thread::available_parallelism().map_or(1, usize::from).min(MAX_WORKERS);
    let (sender, receiver): (SyncSender<(u64, T)>, Receiver<_>) = sync_channel(workers);
    let (receiver, failed) = (Mutex::new(receiver), AtomicBool::new(false));
    let next = || receiver.lock().recv();
    let work = || {
        let (mut digests, mut refused) = (Digests::new(), None);
        while let Ok((block, work)) = next() {
            // After a failure the remaining blocks are taken and dropped, so that their producer does not wait for a
            // place.
            if failed.load(Ordering::Relaxed) {
                continue;
            }
            // The image is untrusted: a defect in the code that reads it must end this import only.
            let written = catch_unwind(AssertUnwindSafe(|| {
                make(block, work).and_then(|bytes| write(target, path, block, &bytes, &mut digests))
            }));
            if let Err(refusal) = written.unwrap_or(Err(Refusal::Defect)) {
                failed.store(true, Ordering::Relaxed);
                refused = Some((block, refusal));
            }
        }
        refused.map_or(Ok(digests), Err)
    };
    // Workers get the name of the thread that reads the file: by it the daemon knows which panics it survives.
    let name = std::thread::current().name().unwrap_or("disk-image").to_owned();
    std::thread::scope(|scope| {
        let named = || std::thread::Builder::new().name(name.clone());
        let workers = (0..workers).map(|_| named().spawn_scoped(scope, work)).collect::<Result<Vec<_>, _>>();
        let workers = workers.map_err(Refusal::io("cannot start a thread"))?;
        let mut give = |work| !failed.load(Ordering::Relaxed) && sender.send(work).is_ok();
        let produced = produce(&mut give);
        drop(sender);
        let mut digests = Digests::new();
        let mut refusals = Vec::new();
        for worker in workers {
            match worker.join().unwrap_or(Err((0, Refusal::Defect))) {
                Ok(of_worker) => digests.extend(of_worker),
                Err(refusal) => refusals.push(refusal),
            }
        }
        // The refusal of the first refused block in the disk, whichever worker was faster.
        match refusals.into_iter().min_by_key(|(block, _)| *block) {
            Some((_, refusal)) => Err(refusal),
            None => produced.map(|()| digests),
        }
    })
}

fn write(target: &File, path: &Path, block: u64, bytes: &[u8], digests: &mut Digests) -> Result<(), Refusal> {
    if is_zero(bytes) {
        return Ok(());
    }
    disk_floor::admit(path.parent().unwrap_or(path), bytes.len() as u64)?;
    write_sparse(target, bytes, block * BLOCK_BYTES).map_err(|error| match error.kind() {
        std::io::ErrorKind::StorageFull | std::io::ErrorKind::QuotaExceeded => {
            Refusal::NoSpace(disk_floor::Shortage::found(path.parent().unwrap_or(path)))
        }
        _ => Refusal::io("cannot write the disk")(error),
    })?;
    let first = block * (BLOCK_BYTES / HASHED_BYTES as u64);
    let hashed = (first..).zip(bytes.chunks(HASHED_BYTES)).filter(|(_, bytes)| !is_zero(bytes));
    digests.extend(hashed.map(|(number, bytes)| (number, Sha256::digest(bytes).into())));
    Ok(())
}

/// Fills `bytes` with the data of `run`.
fn fill(part: &Part, format: Format, run: Run, bytes: &mut [u8]) -> Result<(), Refusal> {
    let (at, len, by) = match run.data {
        Data::Plain(at) => return part.read(format, bytes, at),
        Data::Packed { at, len, by } => (at, len, by),
    };
    if at >= part.len() {
        return Err(part.cut_short(format, at));
    }
    if len > 2 * BLOCK_BYTES {
        return Err(Refusal::damaged(format!("{format} disk"), "a compressed cluster is too long"));
    }
    // The length may reach beyond the end: it is counted in sectors.
    let packed = part.up_to(at, len as usize)?;
    let unpacked = match by {
        Method::Deflate | Method::Zlib => {
            let mut inflate = Decompress::new(by == Method::Zlib);
            let done = inflate.decompress(&packed, bytes, FlushDecompress::Finish);
            done.is_ok() && inflate.total_out() == bytes.len() as u64
        }
        Method::Zstd => {
            let decoder = zstd::stream::read::Decoder::with_buffer(packed.as_slice());
            decoder.and_then(|decoder| decoder.single_frame().read_exact(bytes)).is_ok()
        }
    };
    match unpacked {
        true => Ok(()),
        false if at + len > part.len() => Err(part.cut_short(format, at + len)),
        false => Err(Refusal::damaged(
            format!("{format} disk"),
            format!("the compressed data at byte {at} is invalid"),
        )),
    }
}
