//! Root disks: a sparse copy of an image, grown to the size the flavor gives, or a blank one. A disk
//! appears under its name only when it is whole and on disk, and is never replaced.
//!
//! A start that is given up leaves its copy running. Each copy has a file of its own, and goes on only while
//! that file is there: the next copy, a new epoch and a removal of the VM delete it.

mod direct_copy;

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::disk_floor::{self, Shortage};
use crate::disk_image::next_data;
use crate::disposal::remove_scratch;
use crate::durable;
use crate::hypervisor::DiskFormat;

/// Bytes that are copied between two checks of the free space.
const STEP_BYTES: u64 = 64 << 20;

/// Why the root disk was not made.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The flavor's disk is smaller than the image.
    #[error(
        "the image contains a disk of {image_bytes} bytes, but the flavor provides only {disk_gib} GiB. \
         Use a larger flavor"
    )]
    TooSmall { image_bytes: u64, disk_gib: u64 },
    /// The image's first-level table has no room for a disk of this size.
    #[error(
        "this qcow2 image cannot grow to {disk_gib} GiB, because its table is limited to {limit_bytes} \
         bytes. Convert the image to raw"
    )]
    TableFull { disk_gib: u64, limit_bytes: u64 },
    /// The image was imported as qcow2 and is something else.
    #[error("the image is not a qcow2 file")]
    NotQcow2,
    /// The file system has too little free space.
    #[error(transparent)]
    NoSpace(#[from] Shortage),
    /// The VM was removed or started anew while its disk was being made.
    #[error("another start of the VM is creating its root disk, or the VM was deleted")]
    Superseded,
    /// A file operation failed.
    #[error("cannot create the root disk")]
    Io(#[from] io::Error),
}

/// Makes a sparse blank raw disk at `target`.
pub fn blank(target: &Path, disk_gib: u64) -> Result<(), Error> {
    build(target, |file| Ok(file.set_len(disk_gib << 30)?))
}

/// Copies the image at `source` to `target` and grows it to `disk_gib`; 0 keeps the image's size.
pub fn from_image(source: &Path, format: DiskFormat, target: &Path, disk_gib: u64) -> Result<(), Error> {
    build(target, |file| {
        copy_sparse(&File::open(source)?, file, target)?;
        grow(file, format, disk_gib)
    })
}

/// Grows an unfinished copy to `disk_gib`. With 0, it keeps its size.
pub(crate) fn grow(file: &mut File, format: DiskFormat, disk_gib: u64) -> Result<(), Error> {
    match format {
        DiskFormat::Raw => grow_raw(file, disk_gib),
        DiskFormat::Qcow2 => grow_qcow2(file, disk_gib),
    }
}

/// The size of the disk in a qcow2 file.
pub(crate) fn qcow2_bytes(file: &File) -> io::Result<u64> {
    let mut size = [0; 8];
    file.read_exact_at(&mut size, 24)?;
    Ok(u64::from_be_bytes(size))
}

/// Removes the files of unfinished copies of `target`, which also ends copies that still run.
pub fn remove_unfinished(target: &Path) -> io::Result<()> {
    let Some(prefix) = unfinished(target) else { return Ok(()) };
    for entry in std::fs::read_dir(parent(target))? {
        let entry = entry?;
        if entry.file_name().to_str().is_some_and(|name| name.starts_with(&prefix)) {
            remove_scratch(&entry.path())?;
        }
    }
    Ok(())
}

/// A name that no other unfinished copy of `target` has.
fn unfinished_name(target: &Path) -> PathBuf {
    static COPIES: AtomicU64 = AtomicU64::new(0);
    let copy = COPIES.fetch_add(1, Ordering::Relaxed);
    target.with_extension(format!("tmp-{}-{copy}", std::process::id()))
}

/// Prefix of the names of unfinished copies of `target`.
fn unfinished(target: &Path) -> Option<String> {
    Some(format!("{}.tmp", target.file_stem()?.to_str()?))
}

fn build(target: &Path, fill: impl FnOnce(&mut File) -> Result<(), Error>) -> Result<(), Error> {
    disk_floor::admit(parent(target), 0)?;
    remove_unfinished(target)?;
    let temporary = unfinished_name(target);
    let outcome = (|| {
        let mut file =
            OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(&temporary)?;
        fill(&mut file)?;
        file.sync_all()?;
        // A link never replaces a disk that another copy made meanwhile: a guest may have written to it.
        match std::fs::hard_link(&temporary, target) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Err(Error::Superseded),
            Err(e) if e.kind() != io::ErrorKind::AlreadyExists => return Err(e.into()),
            Ok(()) | Err(_) => {}
        }
        durable::sync_parent(target)?;
        Ok(())
    })();
    let _ = remove_scratch(&temporary);
    outcome.map_err(|error| match error {
        Error::Io(e) if matches!(e.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) => {
            Error::NoSpace(Shortage::found(parent(target)))
        }
        other => other,
    })
}

fn parent(target: &Path) -> &Path {
    target.parent().unwrap_or(target)
}

/// Shares the blocks where the file system can, else copies what is not a hole, as far as there is room in
/// the directory of `path`.
fn copy_sparse(source: &File, target: &mut File, path: &Path) -> Result<(), Error> {
    // SAFETY: both descriptors are open; the call changes `target` as a whole or not at all.
    if unsafe { libc::ioctl(target.as_raw_fd(), libc::FICLONE, source.as_raw_fd()) } == 0 {
        return Ok(());
    }
    let meta = source.metadata()?;
    // `blocks` counts 512 bytes each, whatever the file system's block size is.
    disk_floor::admit(parent(path), meta.blocks() * 512)?;
    let len = meta.len();
    target.set_len(len)?;
    let mut reader = source;
    let mut at = 0;
    while let Some((start, data_end)) = next_data(source, at, len)? {
        let end = data_end.min(start + STEP_BYTES);
        disk_floor::admit(parent(path), end - start)?;
        if target.metadata()?.nlink() == 0 {
            return Err(Error::Superseded);
        }
        let rest = start + direct_copy::copy(source, target, start..end);
        reader.seek(SeekFrom::Start(rest))?;
        target.seek(SeekFrom::Start(rest))?;
        io::copy(&mut reader.take(end - rest), target)?;
        at = end;
    }
    Ok(())
}

fn grow_raw(file: &File, disk_gib: u64) -> Result<(), Error> {
    let image_bytes = file.metadata()?.len();
    let bytes = disk_gib << 30;
    match disk_gib {
        0 => Ok(()),
        _ if bytes < image_bytes => Err(Error::TooSmall { image_bytes, disk_gib }),
        _ => Ok(file.set_len(bytes)?),
    }
}

/// Raises the virtual size in the header. One entry of the first-level table covers 512 MiB with the usual
/// clusters, and the table has at least a cluster, so there is room for 4 TiB.
fn grow_qcow2(file: &mut File, disk_gib: u64) -> Result<(), Error> {
    let mut header = [0; 80];
    file.read_exact_at(&mut header, 0).map_err(|_| Error::NotQcow2)?;
    let be32 = |at: usize| {
        u64::from(u32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]))
    };
    let be64 = |at: usize| be32(at) << 32 | be32(at + 4);
    let cluster_bits = be32(20);
    if &header[..4] != b"QFI\xfb" || !(9..=21).contains(&cluster_bits) {
        return Err(Error::NotQcow2);
    }
    let (image_bytes, l1_entries, l1_at) = (be64(24), be32(36), be64(40));
    let bytes = disk_gib << 30;
    if disk_gib == 0 || bytes == image_bytes {
        return Ok(());
    }
    if bytes < image_bytes {
        return Err(Error::TooSmall { image_bytes, disk_gib });
    }
    let cluster = 1u64 << cluster_bits;
    // Bit 4 of the incompatible features: entries of the second level are twice as long.
    let extended = be32(4) >= 3 && be64(72) & (1 << 4) != 0;
    let entry_covers = cluster * (cluster / if extended { 16 } else { 8 });
    let needed = bytes.div_ceil(entry_covers);
    let room = (l1_entries * 8).next_multiple_of(cluster) / 8;
    if needed > room {
        return Err(Error::TableFull { disk_gib, limit_bytes: room * entry_covers });
    }
    if needed > l1_entries {
        let zeros = vec![0; ((needed - l1_entries) * 8) as usize];
        file.write_all_at(&zeros, l1_at + l1_entries * 8)?;
        file.write_all_at(&(needed as u32).to_be_bytes(), 36)?;
    }
    file.write_all_at(&bytes.to_be_bytes(), 24)?;
    Ok(file.flush()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_keeps_holes_and_content_and_is_grown() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let source = dir.path().join("image");
        let file = File::create(&source).expect("image");
        file.set_len(64 << 20).expect("sparse");
        file.write_all_at(b"start", 0).expect("start");
        file.write_all_at(b"middle", 40 << 20).expect("middle");
        let target = dir.path().join("root.img");
        from_image(&source, DiskFormat::Raw, &target, 1).expect("copied");
        let copy = File::open(&target).expect("copy");
        let mut middle = [0; 6];
        copy.read_exact_at(&mut middle, 40 << 20).expect("read");
        assert_eq!(&middle, b"middle");
        let meta = copy.metadata().expect("metadata");
        assert_eq!(meta.len(), 1 << 30);
        assert!(meta.blocks() * 512 < 1 << 20, "{} blocks", meta.blocks());
    }

    #[test]
    fn large_range_with_an_unaligned_end_is_copied_completely() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let (source, target) = (dir.path().join("image"), dir.path().join("root.img"));
        let data: Vec<u8> = (0..(2 << 20) + 777).map(|at: u32| (at % 251) as u8).collect();
        File::create(&source).expect("image").write_all_at(&data, 1 << 20).expect("written");
        from_image(&source, DiskFormat::Raw, &target, 0).expect("copied");
        assert!(std::fs::read(&target).expect("copy") == std::fs::read(&source).expect("image"));
    }

    #[test]
    fn an_image_larger_than_the_flavor_is_refused_and_leaves_nothing() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let source = dir.path().join("image");
        File::create(&source).expect("image").set_len(2 << 30).expect("sparse");
        let target = dir.path().join("root.img");
        let error = from_image(&source, DiskFormat::Raw, &target, 1).expect_err("too small");
        assert!(matches!(error, Error::TooSmall { image_bytes: 2147483648, disk_gib: 1 }), "{error}");
        assert_eq!(std::fs::read_dir(dir.path()).expect("list").count(), 1);
    }

    #[test]
    fn the_disk_copy_of_an_abandoned_start_neither_damages_nor_replaces_the_next_copy() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let target = dir.path().join("root.img");
        let content = |content: &'static [u8]| move |file: &mut File| Ok(file.write_all(content)?);
        let given_up = build(&target, |file| {
            file.write_all(b"half of the fi")?;
            build(&target, content(b"second"))?;
            Ok(file.write_all(b"rst")?)
        });
        assert!(matches!(given_up, Err(Error::Superseded)), "{given_up:?}");
        assert_eq!(std::fs::read(&target).expect("disk"), b"second");
        assert_eq!(std::fs::read_dir(dir.path()).expect("list").count(), 1);
    }

    #[test]
    fn next_copy_removes_a_copy_that_a_crash_cut_short() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let target = dir.path().join("root.img");
        std::fs::write(dir.path().join("root.tmp-1-0"), b"half").expect("left over");
        std::fs::write(dir.path().join("root.tmp"), b"half").expect("left over by an older version");
        blank(&target, 1).expect("made");
        let names: Vec<_> = std::fs::read_dir(dir.path()).expect("list").flatten().collect();
        assert_eq!(names.iter().map(|entry| entry.file_name()).collect::<Vec<_>>(), ["root.img"]);
    }

    #[test]
    fn a_copy_leaves_the_space_that_is_kept_for_the_log() {
        use nix::mount::{MntFlags, MsFlags, mount, umount2};
        struct Unmount<'a>(&'a Path);
        impl Drop for Unmount<'_> {
            fn drop(&mut self) {
                let _ = umount2(self.0, MntFlags::MNT_DETACH);
            }
        }
        let dir = tempfile::tempdir().expect("temporary directory");
        let (source, small) = (dir.path().join("image"), dir.path().join("small"));
        std::fs::write(&source, vec![7; 950 << 10]).expect("image");
        std::fs::create_dir(&small).expect("directory");
        if let Err(e) = mount(Some("none"), &small, Some("tmpfs"), MsFlags::empty(), Some("size=1m")) {
            holm_testing::skip("a copy leaves the log its room", format!("cannot mount a small tmpfs: {e}"));
            return;
        }
        let _unmount = Unmount(&small);
        let error = from_image(&source, DiskFormat::Raw, &small.join("root.img"), 1).expect_err("refused");
        assert!(matches!(&error, Error::NoSpace(short) if short.floor_bytes == 104_857), "{error}");
        assert_eq!(std::fs::read_dir(&small).expect("list").count(), 0);
    }

    fn qcow2(size: u64, l1_entries: u32) -> Vec<u8> {
        let mut image = vec![0; 3 << 16];
        image[..4].copy_from_slice(b"QFI\xfb");
        image[4..8].copy_from_slice(&3u32.to_be_bytes());
        image[20..24].copy_from_slice(&16u32.to_be_bytes());
        image[24..32].copy_from_slice(&size.to_be_bytes());
        image[36..40].copy_from_slice(&l1_entries.to_be_bytes());
        image[40..48].copy_from_slice(&(1u64 << 16).to_be_bytes());
        image
    }

    #[test]
    fn a_qcow2_grows_within_its_table_and_not_beyond() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let source = dir.path().join("image");
        std::fs::write(&source, qcow2(1 << 30, 2)).expect("image");
        let target = dir.path().join("root.img");
        from_image(&source, DiskFormat::Qcow2, &target, 10).expect("grown");
        let grown = std::fs::read(&target).expect("read");
        assert_eq!(&grown[24..32], (10u64 << 30).to_be_bytes());
        assert_eq!(&grown[36..40], 20u32.to_be_bytes());
        let error = from_image(&source, DiskFormat::Qcow2, &target, 5000).expect_err("beyond");
        assert!(matches!(error, Error::TableFull { .. }), "{error}");
    }
}
