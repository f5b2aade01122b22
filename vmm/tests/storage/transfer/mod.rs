//! Transfers between two hosts in one process, over a link in memory.

mod cold;
mod faults;
mod live;
mod protocol;
mod replicated;

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use holm_harness::disk::FileSystem;
use holm_model::{Epoch, Revision};
use holm_vmm::link::Link;
use holm_vmm::storage::Placement;
use holm_vmm::transfer::{self, Departure, Error, Sender};
use nix::fcntl::{FallocateFlags, fallocate};
use nix::unistd::{Whence, lseek};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinHandle;

use super::host::{Host, PLACED, VM, VOLUME};

const RESERVED: Placement = Placement { epoch: Epoch(Revision(12)), ..PLACED };
const FILE_SYSTEMS: [FileSystem; 3] = [FileSystem::Ext4, FileSystem::Xfs, FileSystem::Btrfs];
const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
/// The data in the disks of [`Host::with_vm`].
const FILLED_BYTES: u64 = MIB;

/// What happens at an offset of the stream from the source to the destination.
#[derive(Clone, Copy, Debug)]
enum Fault {
    None,
    Cut(u64),
    FlipBit(u64),
    /// The link stays open and carries no more data.
    Hang(u64),
}

/// The ends of a link for the source and for the destination.
fn link(fault: Fault) -> (Link, Link) {
    let ((source, near), (far, destination)) = (tokio::io::duplex(64 << 10), tokio::io::duplex(64 << 10));
    let ((mut from_source, mut to_source), (mut from_destination, mut to_destination)) =
        (tokio::io::split(near), tokio::io::split(far));
    let forward = async move {
        let (mut buffer, mut at) = (vec![0; 64 << 10], 0);
        while let count @ 1.. = from_source.read(&mut buffer).await? {
            let range = at..at + count as u64;
            match fault {
                Fault::FlipBit(offset) if range.contains(&offset) => buffer[(offset - at) as usize] ^= 4,
                Fault::Cut(offset) | Fault::Hang(offset) if range.contains(&offset) => {
                    to_destination.write_all(&buffer[..(offset - at) as usize]).await?;
                    if matches!(fault, Fault::Hang(_)) {
                        std::future::pending::<()>().await;
                    }
                    break;
                }
                _ => {}
            }
            to_destination.write_all(&buffer[..count]).await?;
            at = range.end;
        }
        std::io::Result::Ok(())
    };
    tokio::spawn(async move {
        tokio::select! {
            _ = forward => {}
            _ = tokio::io::copy(&mut from_destination, &mut to_source) => {}
        }
    });
    (Box::new(source), Box::new(destination))
}

type Receiving = JoinHandle<Result<(), Error>>;

fn receive(to: &Host, placement: Placement, link: Link) -> Receiving {
    let storage = to.storage.clone();
    tokio::spawn(async move { transfer::receive(&storage, placement, link, Default::default()).await })
}

async fn open(from: &Host, to: &Host, is_running: bool, fault: Fault) -> (Result<Sender, Error>, Receiving) {
    let (near, far) = link(fault);
    let receiving = receive(to, RESERVED, far);
    let departure = Departure { placement: PLACED, volumes: vec![VOLUME], is_running, is_replicated: false };
    (Sender::open(&from.storage, departure, near, Default::default()).await, receiving)
}

/// Transfers a stopped VM, and returns the bytes sent. Both sides have ended when it returns.
async fn transfer(from: &Host, to: &Host, fault: Fault) -> Result<u64, Error> {
    let (sender, receiving) = open(from, to, false, fault).await;
    let sent = async { Ok(sender?.finish().await?.sent_bytes) }.await;
    let received = receiving.await.expect("the receiver does not panic");
    assert!(sent.is_err() || received.is_ok(), "{received:?}");
    sent
}

/// A source whose VM has two disks, and an empty destination.
fn hosts(source: &Path, destination: &Path) -> (Host, Host) {
    (Host::with_vm(&source.join("source"), 1), Host::open(&destination.join("destination")))
}

fn memory_dir() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).expect("directory")
}

fn vm_file(host: &Host, name: &str) -> PathBuf {
    host.root.join(VM.to_string()).join(name)
}

fn open_root(host: &Host) -> File {
    OpenOptions::new().write(true).open(host.storage.root_path(VM)).expect("root disk")
}

/// Writes bytes that depend on `seed`.
fn write(file: &File, at: u64, len: u64, seed: u64) {
    let mut bytes = vec![0; len as usize];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    file.write_all_at(&bytes, at).expect("written");
}

fn punch(file: &File, at: u64, len: u64) {
    let discard = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
    fallocate(file, discard, at as i64, len as i64).expect("discarded");
}

/// The length of each file that must move and the hash of its pages other than zeros, by its path below the root.
fn contents(host: &Host) -> BTreeMap<PathBuf, (u64, blake3::Hash)> {
    let (mut found, mut dirs) = (BTreeMap::new(), vec![host.root.clone()]);
    while let Some(dir) = dirs.pop() {
        for path in std::fs::read_dir(dir).expect("list").map(|entry| entry.expect("entry").path()) {
            let name = path.file_name().expect("name").to_string_lossy();
            let len = path.metadata().expect("metadata").len();
            let is_local = ["epoch.json", "transfer.json", "incomplete.json", "lock"].contains(&&*name);
            if path.is_dir() {
                dirs.push(path);
            } else if !is_local && (len > 0 || !name.starts_with("console.log")) {
                let hash = hash_pages(&File::open(&path).expect("file"));
                found.insert(path.strip_prefix(&host.root).expect("below").to_owned(), (len, hash));
            }
        }
    }
    found
}

fn hash_pages(file: &File) -> blake3::Hash {
    let (mut hasher, mut at) = (blake3::Hasher::new(), 0);
    while let Ok(start) = lseek(file, at, Whence::SeekData) {
        at = lseek(file, start, Whence::SeekHole).expect("hole");
        let mut bytes = vec![0; (at - start) as usize];
        file.read_exact_at(&mut bytes, start as u64).expect("read");
        for (offset, page) in (start..).step_by(4096).zip(bytes.chunks(4096)) {
            if page != &[0; 4096][..page.len()] {
                hasher.update(&offset.to_le_bytes()).update(page);
            }
        }
    }
    hasher.finalize()
}

#[track_caller]
fn assert_same(from: &Host, to: &Host) {
    assert_eq!(contents(from), contents(to));
}

fn allocated_bytes(path: &Path) -> u64 {
    path.metadata().expect("metadata").blocks() * 512
}

/// The reason why the reserved epoch does not start, if there is one.
async fn start_refusal(to: &Host) -> Option<String> {
    use holm_vmm::Hypervisor;
    let spec = holm_vmm::hypervisor::StartSpec { epoch: RESERVED.epoch, ..crate::spec(1) };
    to.driver.start(spec).await.err().map(|error| error.to_string())
}
