//! A host with one VM that has a root disk and a local volume, and a file system of its own.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use holm_harness::disk::{Disk, FileSystem};
use holm_model::{ClusterId, DiskId, Epoch, Revision, SnapshotId, VmId};
use holm_testing::skip;
use holm_vmm::storage::{Captured, Error, Placement, Progress, Target};
use holm_vmm::{Simulated, Storage};
use uuid::Uuid;

pub const VM: VmId = VmId(Uuid::from_u128(1));
pub const ROOT: DiskId = DiskId(Uuid::from_u128(1));
pub const VOLUME: DiskId = DiskId(Uuid::from_u128(2));
pub const SNAPSHOT: SnapshotId = SnapshotId(Uuid::from_u128(3));
pub const PLACED: Placement =
    Placement { vm: VM, epoch: Epoch(Revision(7)), cluster: ClusterId(Uuid::from_u128(9)) };
/// Each disk repeats one byte in these places. The second lies across two pieces of a live copy.
const PLACES: [u64; 2] = [0, (700 << 20) - 4096];
const PLACE_BYTES: usize = 256 << 10;

/// A mounted file system in a file, which is removed with this value.
pub struct Mounted {
    pub disk: Disk,
    _dir: tempfile::TempDir,
}

impl Mounted {
    /// `None`, and a visible line, where the file system cannot be made.
    pub fn new(test: &str, file_system: FileSystem) -> Option<Self> {
        if let Some(reason) = file_system.missing() {
            skip(test, reason);
            return None;
        }
        // In memory, thousands of syncs cost no time.
        let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).expect("directory");
        let disk = Disk::with(file_system, 400 << 20, dir.path().join("disk"), dir.path().join("mounted"));
        Some(Self { disk: disk.expect("file system"), _dir: dir })
    }

    pub fn root(&self) -> PathBuf {
        self.disk.mount_point().join("vms")
    }
}

pub struct Host {
    pub root: PathBuf,
    pub driver: Simulated,
    pub storage: Storage,
}

impl Host {
    /// Opens the directory as a daemon does when it starts.
    pub fn open(root: &Path) -> Self {
        let driver = Simulated::new(root.to_owned(), "test".to_owned()).expect("driver");
        Self { root: root.to_owned(), storage: driver.storage(), driver }
    }

    /// A host whose stopped VM has two disks of 1 GiB, both filled with `byte`.
    pub fn with_vm(root: &Path, byte: u8) -> Self {
        let host = Self::open(root);
        host.storage.commit(PLACED, Default::default(), &crate::any_disposal()).expect("epoch");
        std::fs::File::create(host.storage.root_path(VM)).expect("root disk");
        host.storage.grow_root(VM, 1).expect("grown");
        host.storage.ensure_volume(VOLUME, 1).expect("volume");
        host.fill(byte);
        host
    }

    pub fn copy_dir(&self) -> PathBuf {
        self.storage.copies_dir().join(VM.to_string())
    }

    /// A host that has a copy of the VM's two disks, both filled with `byte`, and no directory of the VM.
    pub fn with_copy(root: &Path, byte: u8) -> Self {
        let host = Self::open(root);
        std::fs::create_dir_all(host.copy_dir().join("snapshots")).expect("copy directory");
        let disk = std::fs::File::create(host.copy_dir().join("root.img")).expect("root disk");
        disk.set_len(1 << 30).expect("grown");
        host.storage.ensure_volume(VOLUME, 1).expect("volume");
        host.fill(byte);
        host
    }

    /// Writes to both disks, as the guest would.
    pub fn fill(&self, byte: u8) {
        for disk in [ROOT, VOLUME] {
            let file = OpenOptions::new().write(true).open(self.storage.disk_path(VM, disk)).expect("disk");
            PLACES.iter().for_each(|at| file.write_all_at(&vec![byte; PLACE_BYTES], *at).expect("written"));
        }
    }

    /// The byte and the size in GiB of a disk, or `None` if it has no file.
    pub fn content(&self, vm: VmId, disk: DiskId) -> Option<(u8, u64)> {
        std::fs::File::open(self.storage.disk_path(vm, disk)).ok().map(|file| content(&file))
    }

    pub async fn capture(&self) -> Result<Captured, Error> {
        let limit = Duration::from_secs(600);
        self.storage.capture(&self.driver, VM, PLACED.epoch, &[ROOT, VOLUME], limit, Default::default()).await
    }

    pub async fn snapshot(&self) -> Result<(), Error> {
        self.storage.keep_snapshot(PLACED, SNAPSHOT, self.capture().await?, &Progress::default())
    }

    /// The contents of the snapshot's disks, or `None` if there is no snapshot.
    pub fn snapshot_content(&self) -> Option<Vec<(u8, u64)>> {
        match self.storage.open_snapshot(VM, SNAPSHOT) {
            Ok(opened) => {
                Some(opened.disks.iter().map(|disk| content(disk.file.as_ref().expect("file"))).collect())
            }
            Err(Error::MissingSnapshot(SNAPSHOT)) => None,
            Err(error) => panic!("{error:?}"),
        }
    }

    pub fn restore(&self, placement: Placement, size_gib: u64) -> Result<(), Error> {
        let targets = [ROOT, VOLUME].map(|disk| Target { disk, from: disk, size_gib });
        let snapshot = self.storage.open_snapshot(VM, SNAPSHOT)?;
        self.storage.commit(
            placement,
            self.storage.stage(VM, &snapshot, &targets, &Progress::default())?,
            &crate::any_disposal(),
        )
    }

    /// The number of disk files below the root, whatever their names are.
    pub fn disk_files(&self) -> usize {
        fn count(dir: &Path) -> usize {
            let entries = std::fs::read_dir(dir).expect("list").map(|entry| entry.expect("entry").path());
            let is_disk = |path: &Path| path.metadata().expect("metadata").len() > 1 << 20;
            entries.map(|path| if path.is_dir() { count(&path) } else { usize::from(is_disk(&path)) }).sum()
        }
        count(&self.root)
    }
}

/// The one byte in all places of a disk, and its size in GiB.
pub fn content(file: &std::fs::File) -> (u8, u64) {
    let mut bytes = vec![0; PLACES.len() * PLACE_BYTES];
    for (at, place) in PLACES.iter().zip(bytes.chunks_mut(PLACE_BYTES)) {
        file.read_exact_at(place, *at).expect("the disk has its full length");
    }
    assert!(bytes[1..] == bytes[..bytes.len() - 1], "the disk has mixed contents");
    let len = file.metadata().expect("metadata").len();
    assert_eq!(len % (1 << 30), 0);
    (bytes[0], len >> 30)
}
