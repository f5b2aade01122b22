//! The images of one node, each a file named by the SHA-256 of its bytes. A file appears under its name
//! only when it is whole, verified and on disk; it never changes afterwards.
//!
//! ```text
//! <dir>/<sha256>            a verified image, mode 0444
//! <dir>/<sha256>.disk       the raw disk made of it, mode 0444; none if the image is that disk
//! <dir>/<sha256>.partial    a pull that goes on where it stopped
//! <dir>/<sha256>.damaged    a file that lost its checksum; kept until the image is replaced or removed
//! <dir>/<anything>.tmp      an upload or a disk on its way; removed at the next open
//! ```
//!
//! Zeros are left out: every file here is sparse.

mod disk;
mod from_disk;
mod interrupted;
mod pieces;
mod pull;
mod upload;

pub use disk::DiskError;
pub use interrupted::UploadLock;
pub use pieces::{
    COMPRESSED_MEDIA_TYPE as SPARSE_ZSTD, IncomingImage, MEDIA_TYPE as SPARSE, Piece, compress, receive, send,
};
pub use upload::{Upload, VerifiedUpload};

use std::fs::File;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use sha2::{Digest, Sha256};

use crate::disk_floor::{self, Shortage};
use crate::disk_image::{is_zero, write_sparse};
use crate::durable;

/// The store. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ImageStore {
    dir: Arc<PathBuf>,
    /// Number of uploads so far, which names their temporary files.
    uploads: Arc<AtomicU64>,
    interrupted: Arc<interrupted::Uploads>,
}

/// An image in the store, whole and verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredImage {
    /// Lower-case hex.
    pub sha256: String,
    pub size_bytes: u64,
}

/// An image in the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedImage {
    pub sha256: String,
    pub size_bytes: u64,
    /// Time since the image's last byte came, or since [`ImageStore::touch`].
    pub age: Duration,
}

/// Why an image is not stored.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0:?} is not a valid SHA-256 checksum. Use 64 lower-case hexadecimal digits")]
    NotSha256(String),
    #[error(
        "the image has {got_bytes} bytes, but {expected_bytes} were expected. Upload the whole file again"
    )]
    WrongSize { expected_bytes: u64, got_bytes: u64 },
    #[error("the image's SHA-256 is {got}, but {expected} was expected. Check the file and upload it again")]
    WrongChecksum { expected: String, got: String },
    #[error("the image is empty")]
    Empty,
    #[error(transparent)]
    NoSpace(#[from] Shortage),
    #[error("image {0} is not on this node")]
    NotHere(String),
    /// The peer stopped sending; the next pull goes on after `at_bytes`.
    #[error("the transfer failed after {at_bytes} bytes: {why}")]
    Transfer { at_bytes: u64, why: String },
    #[error("{what} {}", path.display())]
    Io {
        what: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
}

fn io_error(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| match source.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            Error::NoSpace(Shortage::found(path.parent().unwrap_or(&path)))
        }
        _ => Error::Io { what, path, source },
    }
}

impl ImageStore {
    /// Opens the store at `dir`, making it where it is missing; removes uploads that a crash cut short.
    pub fn open(dir: PathBuf) -> Result<Self, Error> {
        std::fs::create_dir_all(&dir).map_err(io_error("cannot create", &dir))?;
        for entry in std::fs::read_dir(&dir).map_err(io_error("cannot list", &dir))?.flatten() {
            if entry.file_name().to_string_lossy().ends_with(".tmp") {
                let path = entry.path();
                std::fs::remove_file(&path).map_err(io_error("cannot remove", &path))?;
            }
        }
        Ok(Self { dir: Arc::new(dir), uploads: Arc::default(), interrupted: Arc::default() })
    }

    /// Path of the image, if the store has it whole.
    pub fn path(&self, sha256: &str) -> Option<PathBuf> {
        is_sha256(sha256).then(|| self.file(sha256)).filter(|path| path.is_file())
    }

    /// Whether the store has the image whole.
    pub fn contains(&self, sha256: &str) -> bool {
        self.path(sha256).is_some()
    }

    fn file(&self, sha256: &str) -> PathBuf {
        self.dir.join(sha256)
    }

    /// Every image that is whole, by name. A directory that cannot be read holds none.
    pub fn list(&self) -> Vec<ListedImage> {
        let mut held: Vec<ListedImage> = self
            .entries()
            .filter_map(|entry| {
                let sha256 = entry.file_name().into_string().ok().filter(|name| is_sha256(name))?;
                let meta = entry.metadata().ok()?;
                let age = meta.modified().ok().and_then(|at| SystemTime::now().duration_since(at).ok());
                Some(ListedImage { sha256, size_bytes: meta.len(), age: age.unwrap_or_default() })
            })
            .collect();
        held.sort_by(|a, b| a.sha256.cmp(&b.sha256));
        held
    }

    /// Disk space that all files of the store take, unfinished ones included.
    pub fn used_bytes(&self) -> u64 {
        // Sparse files take less than their length, short ones a whole block.
        let taken = |meta: std::fs::Metadata| meta.len().min(meta.blocks() * 512);
        self.entries().filter_map(|entry| entry.metadata().ok()).map(taken).sum()
    }

    fn entries(&self) -> impl Iterator<Item = std::fs::DirEntry> {
        std::fs::read_dir(&*self.dir).into_iter().flatten().flatten()
    }

    /// Removes an image, its disk and its unfinished pull; a missing image is no error. A VM keeps the kernel
    /// it was started with, by a link of its own.
    pub fn remove(&self, sha256: &str) -> Result<(), Error> {
        check_name(sha256)?;
        for path in [self.file(sha256), self.partial(sha256), self.damaged(sha256), self.disk_path(sha256)] {
            match std::fs::remove_file(&path) {
                Ok(()) => {}
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                Err(e) => return Err(io_error("cannot remove", &path)(e)),
            }
        }
        durable::sync_parent(&self.file(sha256)).map_err(io_error("cannot sync", &self.dir))
    }

    /// Removes the unfinished pulls that have not grown for `age`.
    pub fn remove_partials_older_than(&self, age: Duration) {
        for entry in self.entries().filter(|entry| entry.path().extension().is_some_and(|it| it == "partial"))
        {
            let idle =
                entry.metadata().and_then(|meta| meta.modified()).ok().and_then(|at| at.elapsed().ok());
            if idle.is_some_and(|idle| idle >= age) {
                let _ = std::fs::remove_file(entry.path());
            }
        }
    }

    /// Notes that the image is needed now, which resets its age.
    pub fn touch(&self, sha256: &str) {
        let _ = self
            .path(sha256)
            .map(|path| File::open(path).and_then(|file| file.set_modified(SystemTime::now())));
    }

    /// Whether less than a tenth of the store's file system is free.
    pub fn is_short_of_space(&self) -> bool {
        crate::host::disk_space(&self.dir).is_ok_and(|space| space.free_bytes < space.total_bytes / 10)
    }

    /// Takes a damaged image out of use, and returns its new path. It is not deleted, because it may be the only copy.
    pub fn set_aside(&self, sha256: &str) -> Result<PathBuf, Error> {
        check_name(sha256)?;
        let path = self.damaged(sha256);
        std::fs::rename(self.file(sha256), &path).map_err(io_error("cannot move the image to", &path))?;
        Ok(path)
    }

    fn damaged(&self, sha256: &str) -> PathBuf {
        self.dir.join(format!("{sha256}.damaged"))
    }

    fn partial(&self, sha256: &str) -> PathBuf {
        self.dir.join(format!("{sha256}.partial"))
    }

    /// Makes a whole, verified file durable under its name.
    fn publish(&self, file: File, from: &Path, sha256: &str) -> Result<(), Error> {
        file.set_permissions(std::fs::Permissions::from_mode(0o444))
            .and_then(|()| file.sync_all())
            .map_err(io_error("cannot sync", from))?;
        let path = self.file(sha256);
        std::fs::rename(from, &path).map_err(io_error("cannot move the image to", &path))?;
        let _ = std::fs::remove_file(self.damaged(sha256));
        durable::sync_parent(&path).map_err(io_error("cannot sync", &self.dir))
    }
}

/// A file being written, and the digest of what is in it.
struct Sink {
    file: File,
    hash: Sha256,
    size_bytes: u64,
}

impl Sink {
    /// Appends `len` zeros as a hole, without writing them.
    async fn append_hole(mut self, len: u64, path: &Path) -> Result<Self, Error> {
        let owned = path.to_owned();
        blocking(path, move || {
            let zeros = [0; 64 << 10];
            let mut left = len;
            while left > 0 {
                let part = left.min(zeros.len() as u64);
                self.hash.update(&zeros[..part as usize]);
                left -= part;
            }
            self.size_bytes += len;
            self.file.set_len(self.size_bytes).map_err(io_error("cannot write", &owned))?;
            Ok(self)
        })
        .await
    }

    async fn append(mut self, bytes: Bytes, path: &Path) -> Result<Self, Error> {
        let owned = path.to_owned();
        blocking(path, move || {
            disk_floor::admit(&owned, bytes.len() as u64)?;
            let end = self.size_bytes + bytes.len() as u64;
            write_sparse(&self.file, &bytes, self.size_bytes)
                // A hole at the end of the file needs its length set.
                .and_then(|()| {
                    if is_zero(&bytes[bytes.len().saturating_sub(1)..]) {
                        self.file.set_len(end)
                    } else {
                        Ok(())
                    }
                })
                .map_err(io_error("cannot write", &owned))?;
            self.hash.update(&bytes);
            self.size_bytes += bytes.len() as u64;
            Ok(self)
        })
        .await
    }
}

async fn blocking<T: Send + 'static>(
    path: &Path,
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let cut_short =
        |e: tokio::task::JoinError| io_error("an operation was interrupted on", path)(io::Error::other(e));
    let work = move || {
        let _yielding = crate::background::yielding();
        work()
    };
    crate::task::spawn_blocking(work).await.map_err(cut_short)?
}

fn is_sha256(name: &str) -> bool {
    name.len() == 64 && name.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
}

fn check_name(sha256: &str) -> Result<(), Error> {
    if is_sha256(sha256) { Ok(()) } else { Err(Error::NotSha256(sha256.to_owned())) }
}
