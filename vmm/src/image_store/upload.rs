//! An image on its way in: written, verified, looked at, and only then stored under its name.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use bytes::Bytes;
use sha2::{Digest, Sha256};

use super::{Error, ImageStore, Piece, Sink, StoredImage, blocking, check_name, io_error};
use crate::disk_floor;
use crate::disk_image::{self, Appliance, ApplianceDisk, PreparedDisk, Refusal};

impl ImageStore {
    /// Begins an upload, unless there is no room for any.
    pub async fn begin(&self) -> Result<Upload, Error> {
        let n = self.uploads.fetch_add(1, Ordering::Relaxed);
        let path = self.dir.join(format!("upload-{n}.tmp"));
        let store = self.clone();
        // A disk that hangs holds up this upload, and nothing else.
        blocking(&self.dir, move || {
            disk_floor::admit(&store.dir, 0)?;
            let file = OpenOptions::new()
                .write(true)
                .create_new(true)
                .open(&path)
                .map_err(io_error("cannot create", &path))?;
            let sink = Sink { file, hash: Sha256::new(), size_bytes: 0 };
            Ok(Upload { store, sink: Some(sink), temporary: TempFile(path) })
        })
        .await
    }
}

/// An image on its way in. Dropped before it is stored, it leaves nothing.
pub struct Upload {
    store: ImageStore,
    /// `None` once a write failed or was cut short.
    sink: Option<Sink>,
    temporary: TempFile,
}

impl Upload {
    /// Takes the next bytes.
    pub async fn write(&mut self, bytes: Bytes) -> Result<(), Error> {
        self.write_piece(Piece::Data(bytes)).await
    }

    pub(super) async fn write_piece(&mut self, piece: Piece) -> Result<(), Error> {
        let path = &self.temporary.0;
        let sink = self.sink.take().ok_or_else(|| io_error("an earlier write failed on", path)(broken()))?;
        self.sink = Some(match piece {
            Piece::Data(bytes) => sink.append(bytes, path).await?,
            Piece::Hole(len) => sink.append_hole(len, path).await?,
        });
        Ok(())
    }

    /// Takes the bytes of one disk of an archive.
    pub async fn fill_from(self, disk: ApplianceDisk) -> Result<Self, Error> {
        let (runtime, path) = (tokio::runtime::Handle::current(), self.temporary.0.clone());
        blocking(&path.clone(), move || {
            let mut writer = Writer { upload: self, runtime, failure: None };
            let copied = disk.copy_to(&mut io::BufWriter::with_capacity(1 << 20, &mut writer));
            match writer.failure {
                Some(failure) => Err(failure),
                None => copied.map(|()| writer.upload).map_err(io_error("cannot copy a disk to", &path)),
            }
        })
        .await
    }

    /// Number of bytes that came; `None` if the upload cannot go on.
    pub fn received_bytes(&self) -> Option<u64> {
        self.sink.as_ref().map(|sink| sink.size_bytes)
    }

    /// Compares the upload's digest with the announced one, if there is one.
    pub fn verify(self, expected_sha256: Option<&str>) -> Result<VerifiedUpload, Error> {
        let Upload { store, sink, temporary } = self;
        let Sink { file, hash, size_bytes } =
            sink.ok_or_else(|| io_error("an earlier write failed on", &temporary.0)(broken()))?;
        let sha256 = hex::encode(hash.finalize());
        if size_bytes == 0 {
            return Err(Error::Empty);
        }
        if let Some(expected) = expected_sha256 {
            check_name(expected)?;
            if expected != sha256 {
                return Err(Error::WrongChecksum { expected: expected.to_owned(), got: sha256 });
            }
        }
        Ok(VerifiedUpload { store, file, temporary, stored: StoredImage { sha256, size_bytes } })
    }

    /// Verifies and stores the image.
    pub async fn finish(self, expected_sha256: Option<&str>) -> Result<StoredImage, Error> {
        self.verify(expected_sha256)?.store().await
    }
}

/// Writes to an upload from a blocking thread, and keeps the first failure.
struct Writer {
    upload: Upload,
    runtime: tokio::runtime::Handle,
    failure: Option<Error>,
}

impl io::Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.runtime.block_on(self.upload.write(Bytes::copy_from_slice(bytes)));
        written.map(|()| bytes.len()).map_err(|failure| {
            self.failure.get_or_insert(failure);
            broken()
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An upload that is whole. Dropped before it is stored, it leaves nothing.
pub struct VerifiedUpload {
    store: ImageStore,
    file: File,
    temporary: TempFile,
    stored: StoredImage,
}

impl VerifiedUpload {
    /// Digest and size under which the image will be stored.
    pub fn stored(&self) -> &StoredImage {
        &self.stored
    }

    /// Path of the temporary file that has the image until it is stored.
    pub fn path(&self) -> &Path {
        &self.temporary.0
    }

    /// Makes the image's raw disk, as [`ImageStore::make_disk`] does of a stored image. Takes as long as
    /// reading the image.
    pub fn make_disk(&self) -> Result<PreparedDisk, Refusal> {
        self.store.make_disk_with(&self.stored.sha256, |disk| disk_image::make(self.path(), disk))
    }

    /// As [`make_disk`](Self::make_disk), with the checks of [`disk_image::make_checked`].
    pub fn make_checked_disk(&self, file_name: Option<&str>) -> Result<PreparedDisk, Refusal> {
        self.store.make_disk_with(&self.stored.sha256, |disk| {
            disk_image::make_checked(self.path(), disk, file_name)
        })
    }

    /// As [`make_disk`](Self::make_disk), with the checks of [`disk_image::make_declared_raw`].
    pub fn make_declared_raw_disk(&self) -> Result<PreparedDisk, Refusal> {
        self.store
            .make_disk_with(&self.stored.sha256, |disk| disk_image::make_declared_raw(self.path(), disk))
    }

    /// Opens an .ova that was refused because it has several disks.
    pub fn open_appliance(&self, is_checked: bool) -> Result<Appliance, Refusal> {
        disk_image::open_appliance(self.path(), &self.store.disk_path(&self.stored.sha256), is_checked)
    }

    /// Describes the VM of an .ova from which a disk was made.
    pub fn describe_appliance(&self) -> Result<Appliance, Refusal> {
        disk_image::describe_appliance(self.path(), &self.store.disk_path(&self.stored.sha256))
    }

    /// Stores the image.
    pub async fn store(self) -> Result<StoredImage, Error> {
        let path = self.temporary.0.clone();
        blocking(&path, move || {
            let Self { store, file, temporary, stored } = self;
            // Publishing renames the file, so the removal by `temporary` finds nothing.
            store.publish(file, &temporary.0, &stored.sha256)?;
            Ok(stored)
        })
        .await
    }
}

fn broken() -> io::Error {
    io::ErrorKind::BrokenPipe.into()
}

/// A temporary file, removed when this is dropped, or soon after.
struct TempFile(PathBuf);

impl Drop for TempFile {
    fn drop(&mut self) {
        let path = std::mem::take(&mut self.0);
        let remove = move || drop(std::fs::remove_file(path));
        match tokio::runtime::Handle::try_current() {
            // The file is removed on a thread of its own: the disk may hang.
            Ok(runtime) => drop(runtime.spawn_blocking(remove)),
            Err(_) => remove(),
        }
    }
}
