//! Finds out which boot loader a partitioned disk has, and so whether it needs the boot helper.

use std::io::{self, Read, Seek, SeekFrom, Write};

use ext4_view::Ext4;

use super::guest_os::{Volume, read};
use super::part::{Part, Reader};
use super::partition::Table;
use super::{Refusal, file_system};

const GRUB_CONFIGURATIONS: [&str; 4] =
    ["/grub2/grub.cfg", "/boot/grub2/grub.cfg", "/grub/grub.cfg", "/boot/grub/grub.cfg"];
/// The directories of a damaged file system can form a loop.
const FAT_READS_MAX: u32 = 100_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loader {
    /// The firmware finds `EFI/BOOT/BOOTX64.EFI`, or the EFI system partition cannot be read.
    Removable,
    /// The EFI system partition relies on a boot entry of the firmware.
    Registered,
    BiosGrub(Entries),
    BiosWindows,
    Unknown,
}

/// Where GRUB has its menu entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Entries {
    InConfiguration,
    /// In `loader/entries`, which only the GRUB of Fedora and RHEL reads.
    InFiles,
    /// The configuration is on XFS, which Holm cannot read and which RHEL uses.
    MaybeInFiles,
    /// The configuration is on btrfs, and its paths may be relative to the default subvolume. Only SUSE's GRUB reads those.
    MaybeInSubvolume,
}

pub(super) fn find(disk: &Part, table: &Table) -> Result<Loader, Refusal> {
    let part_of = |start: u64, end: u64| disk.part(start, end.saturating_sub(start));
    let mut efi =
        table.partitions.iter().filter(|it| it.is_efi).map(|it| part_of(it.start, it.end)).peekable();
    if efi.peek().is_some() {
        return Ok(if efi.all(|part| lacks_default_loader(&part)) {
            Loader::Registered
        } else {
            Loader::Removable
        });
    }
    let parts: Vec<Part> = table.partitions.iter().map(|it| part_of(it.start, it.end)).collect();
    let has = |at: u64, magic: &[u8]| {
        parts.iter().any(|part| part.up_to(at, magic.len()).is_ok_and(|it| it == magic))
    };
    let configuration = parts.iter().find_map(|part| {
        let files = Ext4::load(Box::new(Volume(part.clone()))).ok()?;
        GRUB_CONFIGURATIONS.iter().find_map(|path| read(&files, path))
    });
    let has_grub_code = disk.up_to(0, 440)?.windows(4).any(|text| text == b"GRUB");
    let has_subvolume = parts.iter().any(|part| file_system::has_default_subvolume(part).is_ok_and(|it| it));
    Ok(match configuration {
        Some(text) if text.lines().any(|line| line.trim() == "blscfg") => Loader::BiosGrub(Entries::InFiles),
        Some(_) => Loader::BiosGrub(Entries::InConfiguration),
        None if has_grub_code && has_subvolume => Loader::BiosGrub(Entries::MaybeInSubvolume),
        None if has_grub_code && has(0, b"XFSB") => Loader::BiosGrub(Entries::MaybeInFiles),
        None if has_grub_code => Loader::BiosGrub(Entries::InConfiguration),
        None if has(3, b"NTFS    ") => Loader::BiosWindows,
        None => Loader::Unknown,
    })
}

fn lacks_default_loader(partition: &Part) -> bool {
    // `fatfs` can panic on a damaged file system.
    std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| is_loader_absent(partition))).unwrap_or(false)
}

fn is_loader_absent(partition: &Part) -> bool {
    let file = ReadOnly { reader: partition.reader(), reads_left: FAT_READS_MAX };
    let Ok(files) = fatfs::FileSystem::new(file, fatfs::FsOptions::new()) else { return false };
    let opened = files.root_dir().open_file("EFI/BOOT/BOOTX64.EFI").map(drop);
    opened.is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

/// `fatfs` needs a file that implements `Write`, even if it only reads.
struct ReadOnly {
    reader: Reader,
    reads_left: u32,
}

impl Read for ReadOnly {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.reads_left = self.reads_left.checked_sub(1).ok_or(io::ErrorKind::InvalidData)?;
        self.reader.read(bytes)
    }
}

impl Seek for ReadOnly {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.reader.seek(to)
    }
}

impl Write for ReadOnly {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
