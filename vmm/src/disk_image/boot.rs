//! Finds the reasons why the UEFI firmware may not boot a disk. They are warnings, because a VM with `--kernel` does not
//! use the firmware.

use super::part::Part;
use super::partition::Table;
use super::{Refusal, file_system, is_zero};

const LARGE_SECTORS: &str = "the image was made for 4096-byte sectors, but VMs use 512-byte sectors and will not find its \
     partitions. Use an image for 512-byte sectors";
const NO_EFI: &str = "the image has no EFI system partition, and VMs boot with UEFI, not with a BIOS. Use a UEFI image, or \
     create the VM with --kernel";
pub(super) const NO_CONTENT: &str =
    "the image has neither a partition table nor a file system, so VMs might not boot from it";
const ONLY_FILE_SYSTEM: &str =
    "the image is a file system without an EFI system partition. Create its VMs with --kernel";

/// Why the disk may not be a system disk at all, if there is a reason.
pub(super) fn doubt(disk: &Part) -> Result<Option<&'static str>, Refusal> {
    let has = |at: u64, magic: &[u8]| Ok::<_, Refusal>(disk.up_to(at, magic.len())? == magic);
    if has(0x8001, b"CD001")? {
        let head = disk.up_to(0, 512)?;
        return Ok(Some(match is_zero(&head) {
            true => "the image is a CD or DVD without a boot sector for disks, so VMs might not boot from it",
            false => {
                "the image is an installer or live medium (ISO). VMs boot from it, but do not install the \
                 system automatically"
            }
        }));
    }
    let partitioned = has(510, &[0x55, 0xaa])? || has(512, b"EFI PART")? || has(4096, b"EFI PART")?;
    Ok((!partitioned && file_system::find(disk)?.is_none()).then_some(NO_CONTENT))
}

/// Why the firmware cannot boot the disk. `has_large_sectors` is set if the disk's format records 4096-byte sectors.
pub(super) fn obstacles(disk: &Part, has_large_sectors: bool) -> Result<Vec<&'static str>, Refusal> {
    let table = Table::read(disk)?;
    let has_large_sectors =
        has_large_sectors || table.as_ref().is_some_and(|table| table.sector_bytes == 4096);
    let no_efi = match table {
        Some(table) => table.partitions.iter().all(|partition| !partition.is_efi).then_some(NO_EFI),
        None if doubt(disk)?.is_some() => None,
        None if file_system::find(disk)?.is_some() => Some(ONLY_FILE_SYSTEM),
        None => Some(NO_EFI),
    };
    Ok(has_large_sectors.then_some(LARGE_SECTORS).into_iter().chain(no_efi).collect())
}
