//! Finds the reasons why the UEFI firmware may not boot a disk. They are warnings, because a VM with `--kernel` does not
//! use the firmware.

use super::iso::Iso;
use super::loader::{self, Entries, Loader};
use super::part::Part;
use super::partition::Table;
use super::{Refusal, file_system};

const LARGE_SECTORS: &str = "the image was made for 4096-byte sectors, but VMs use 512-byte sectors and will not find its \
     partitions. Use an image for 512-byte sectors";
const NO_EFI: &str = "the image has no EFI system partition and no GRUB 2, and VMs have no BIOS. Install GRUB in the guest \
     before you export it, or create the VM with --kernel";
const BIOS_WINDOWS: &str = "the image has NTFS but no EFI system partition, and VMs have no BIOS. If it is the system disk of \
     Windows, convert it with `mbr2gpt` before you export it";
const ENTRIES_IN_FILES: &str = "its GRUB reads the menu from /boot/loader/entries, which the boot helper cannot do. In the guest, \
     set GRUB_ENABLE_BLSCFG=false in /etc/default/grub and run `grub2-mkconfig -o /boot/grub2/grub.cfg`. Then export it again";
const MAYBE_ENTRIES_IN_FILES: &str = "it may be RHEL 8 or later, or a related system, whose menu entries the boot helper cannot \
     read. Such a guest needs GRUB_ENABLE_BLSCFG=false in /etc/default/grub and `grub2-mkconfig -o /boot/grub2/grub.cfg` before \
     you export it";
const MAYBE_IN_SUBVOLUME: &str = "its btrfs has a default subvolume, as SUSE's snapshots do, and the boot helper cannot find \
     GRUB's files there. Give the guest an EFI system partition or a separate /boot before you export it, or create the VM with \
     --kernel and --initramfs";
const ISO_WITHOUT_UEFI: &str = "the image is a CD or DVD that cannot boot with UEFI, and VMs have no BIOS";
pub(super) const NO_CONTENT: &str =
    "the image has neither a partition table nor a file system, so VMs might not boot from it";
const ONLY_FILE_SYSTEM: &str =
    "the image is a file system without an EFI system partition. Create its VMs with --kernel";

/// Why the disk may not be a system disk at all, if there is a reason.
pub(super) fn doubt(disk: &Part, iso: Option<Iso>) -> Result<Option<&'static str>, Refusal> {
    let has = |at: u64, magic: &[u8]| Ok::<_, Refusal>(disk.up_to(at, magic.len())? == magic);
    if let Some(iso) = iso {
        return Ok((iso == Iso::Other).then_some(ISO_WITHOUT_UEFI));
    }
    let partitioned = has(510, &[0x55, 0xaa])? || has(512, b"EFI PART")? || has(4096, b"EFI PART")?;
    Ok((!partitioned && file_system::find(disk)?.is_none()).then_some(NO_CONTENT))
}

/// Whether the disk needs the boot helper, and why it may not boot even then. `has_large_sectors` is set if the disk's format
/// records 4096-byte sectors.
pub(super) fn assess(
    disk: &Part,
    iso: Option<Iso>,
    has_large_sectors: bool,
) -> Result<(bool, Vec<&'static str>), Refusal> {
    let table = Table::read(disk)?;
    let has_large_sectors =
        has_large_sectors || table.as_ref().is_some_and(|table| table.sector_bytes == 4096);
    let (needs_helper, obstacle) = match table {
        _ if iso.is_some() => (false, None),
        Some(table) => match loader::find(disk, &table)? {
            Loader::Removable => (false, None),
            Loader::Registered | Loader::BiosGrub(Entries::InConfiguration) => (true, None),
            Loader::BiosGrub(Entries::InFiles) => (true, Some(ENTRIES_IN_FILES)),
            Loader::BiosGrub(Entries::MaybeInFiles) => (true, Some(MAYBE_ENTRIES_IN_FILES)),
            Loader::BiosGrub(Entries::MaybeInSubvolume) => (true, Some(MAYBE_IN_SUBVOLUME)),
            Loader::BiosWindows => (false, Some(BIOS_WINDOWS)),
            Loader::Unknown => (false, Some(NO_EFI)),
        },
        None if doubt(disk, iso)?.is_some() => (false, None),
        None if file_system::find(disk)?.is_some() => (false, Some(ONLY_FILE_SYSTEM)),
        None => (false, Some(NO_EFI)),
    };
    Ok((needs_helper, has_large_sectors.then_some(LARGE_SECTORS).into_iter().chain(obstacle).collect()))
}
