//! An import finds out how a disk or an ISO boots.

use std::fs;
use std::path::Path;

use holm_testing::skips_without;
use holm_vmm::boot_helper::Grub;
use holm_vmm::disk_image::{Disk, Iso, Refusal, is_initramfs, make_checked};

use super::run;

fn inspect(dir: &Path, name: &str) -> Result<Disk, Refusal> {
    make_checked(&dir.join(name), &dir.join("made"), Some(name)).map(|made| made.disk)
}

/// A disk with an MBR and one partition.
fn partitioned(kind: u8, content: &[u8]) -> Vec<u8> {
    let mut bytes = vec![0; 1 << 20];
    bytes[450] = kind;
    bytes[454..462].copy_from_slice(&[2048, content.len() as u32 / 512].map(u32::to_le_bytes).concat());
    bytes[510..512].copy_from_slice(&[0x55, 0xaa]);
    [&bytes, content].concat()
}

fn fat_with(directory: &str, file: &str) -> Vec<u8> {
    let mut disk = std::io::Cursor::new(vec![0; 2 << 20]);
    fatfs::format_volume(&mut disk, fatfs::FormatVolumeOptions::new()).unwrap();
    let files = fatfs::FileSystem::new(&mut disk, fatfs::FsOptions::new()).unwrap();
    files.root_dir().create_dir("EFI").unwrap().create_dir(directory).unwrap().create_file(file).unwrap();
    drop(files);
    disk.into_inner()
}

#[test]
fn disks_get_the_boot_helper_or_a_warning_according_to_their_loader() {
    if skips_without("loaders", &["mke2fs"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let ext4_with = |file: &str, text: &str| {
        let fill = format!("rm -rf root; mkdir -p root/grub2 root/boot/grub; echo {text} >root/{file}");
        run(dir.path(), &format!("{fill}; mke2fs -qF -t ext4 -d root ext4 4M"));
        fs::read(dir.path().join("ext4")).unwrap()
    };
    let ntfs = [b"\xebR\x90NTFS    ".as_slice(), &[0; 501]].concat();
    for (kind, content, needs_helper, warning) in [
        (0xef, fat_with("BOOT", "bootx64.efi"), false, None),
        (0xef, fat_with("debian", "grubx64.efi"), true, None),
        (0x83, ext4_with("boot/grub/grub.cfg", "menuentry"), true, None),
        (0x83, ext4_with("grub2/grub.cfg", "blscfg"), true, Some("GRUB_ENABLE_BLSCFG=false")),
        (0x83, ext4_with("data", "text"), false, Some("no GRUB 2")),
        (0x07, ntfs, false, Some("mbr2gpt")),
    ] {
        fs::write(dir.path().join("disk"), partitioned(kind, &content)).unwrap();
        let disk = inspect(dir.path(), "disk").unwrap();
        assert_eq!(
            (disk.needs_boot_helper, disk.boot_obstacles.len()),
            (needs_helper, warning.iter().len()),
            "{disk:?}"
        );
        assert!(warning.is_none_or(|text| disk.boot_obstacles[0].contains(text)), "{disk:?}");
    }
}

#[test]
fn btrfs_with_a_default_subvolume_gets_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    for (features, warnings) in [(0x41, 0), (0x43, 1)] {
        let mut btrfs = vec![0; 1 << 17];
        btrfs[0x10040..0x10048].copy_from_slice(b"_BHRfS_M");
        btrfs[0x100bc] = features;
        let mut disk = partitioned(0x83, &btrfs);
        disk[400..404].copy_from_slice(b"GRUB");
        fs::write(dir.path().join("disk"), disk).unwrap();
        assert_eq!(inspect(dir.path(), "disk").unwrap().boot_obstacles.len(), warnings);
    }
}

/// GRUB's rescue CD has such a partition.
#[test]
fn hybrid_iso_whose_partition_begins_at_the_second_sector_is_whole() {
    if skips_without("hybrid ISOs", &["xorriso"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        "mkdir root; head -c 8192 /dev/zero >root/bios.img
         xorriso -as mkisofs --protective-msdos-label -o a.iso -b bios.img -no-emul-boot root",
    );
    assert_eq!(inspect(dir.path(), "a.iso").unwrap().boot_obstacles, [""; 0]);
}

#[test]
fn initramfs_is_recognised_in_each_compression_and_refused_if_truncated() {
    if skips_without("initramfs", &["bsdtar", "gzip", "xz", "zstd", "bzip2"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        "seq 100001 >init; bsdtar --format newc -cf plain init; gzip -k plain; xz -k plain; zstd -q plain; bzip2 -k plain
         { cat plain.gz; head -c 3 /dev/zero; } >padded; cat plain.gz plain.xz >mixed; cat plain plain.zst >microcode
         gzip -k init; for name in plain plain.gz microcode; do head -c -9000 $name >short-$name; done",
    );
    let is = |name: &str, is_checked| {
        is_initramfs(&dir.path().join(name), is_checked).map_err(|it| it.to_string())
    };
    for name in ["plain", "plain.gz", "plain.xz", "plain.zst", "plain.bz2", "padded", "mixed", "microcode"] {
        assert_eq!(is(name, true), Ok(true), "{name}");
    }
    assert_eq!(is("init.gz", true), Ok(false));
    for name in ["short-plain", "short-plain.gz", "short-microcode"] {
        assert!(is(name, true).expect_err(name).contains("truncated"));
        assert_eq!(is(name, false), Ok(true));
    }
}

#[test]
fn boot_helper_is_a_disk_with_the_default_loader() {
    let Ok(grub) = Grub::find() else {
        assert!(skips_without("the boot helper", &["grub-mkimage", "/usr/lib/grub/x86_64-efi/kernel.img"]));
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    for (has_cd_drives, has_iso) in [(false, false), (true, false), (true, true)] {
        grub.write_disk(&dir.path().join("boot.img"), has_cd_drives, has_iso).unwrap();
        let disk = std::io::Cursor::new(fs::read(dir.path().join("boot.img")).unwrap());
        let files = fatfs::FileSystem::new(disk, fatfs::FsOptions::new()).unwrap();
        let mut program = Vec::new();
        std::io::copy(&mut files.root_dir().open_file("EFI/BOOT/BOOTX64.EFI").unwrap(), &mut program)
            .unwrap();
        assert!(
            program.starts_with(b"MZ") && String::from_utf8_lossy(&program).contains("Holm's boot helper")
        );
        assert_eq!(String::from_utf8_lossy(&program).contains("CD.\"\nexit\n"), has_iso);
        assert_eq!(String::from_utf8_lossy(&program).contains("Starting the CD"), has_cd_drives);
    }
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
}

#[test]
fn iso_is_recognised_and_damage_is_refused_with_the_cause() {
    if skips_without("ISOs", &["xorriso"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        "mkdir root; head -c 8192 /dev/zero | tee root/efi.img >root/bios.img
         xorriso -as mkisofs -o uefi.iso -b bios.img -no-emul-boot -eltorito-alt-boot -e efi.img -no-emul-boot root
         xorriso -as mkisofs -o bios.iso -b bios.img -no-emul-boot root
         xorriso -as mkisofs -o data.iso root",
    );
    for (name, kind) in [("uefi.iso", Iso::Uefi), ("bios.iso", Iso::Other), ("data.iso", Iso::Other)] {
        let disk = inspect(dir.path(), name).unwrap();
        assert_eq!((disk.iso, disk.doubt.is_some()), (Some(kind), kind == Iso::Other), "{name}");
    }
    let whole = fs::read(dir.path().join("uefi.iso")).unwrap();
    let block_at = |at: usize| 2048 * u32::from_le_bytes(whole[at..at + 4].try_into().unwrap()) as usize;
    let (root, catalogue) = (block_at(16 * 2048 + 158), block_at(17 * 2048 + 71));
    let flipped = |at: usize| [&whole[..at], &[!whole[at]], &whole[at + 1..]].concat();
    let refusal = |bytes: &[u8]| {
        fs::write(dir.path().join("bad.iso"), bytes).unwrap();
        inspect(dir.path(), "bad.iso").err().map(|refusal| refusal.to_string())
    };
    for (bytes, cause) in [
        (whole[..whole.len() / 4096 * 2048].to_vec(), "the ISO is truncated"),
        (whole[..17 * 2048].to_vec(), "the ISO is truncated"),
        (flipped(16 * 2048 + 81), "contradicts itself"),
        (flipped(17 * 2048 + 2), "a volume descriptor is invalid"),
        (flipped(root + 2), "root directory is invalid"),
        (flipped(catalogue + 9), "boot catalogue has a wrong checksum"),
    ] {
        let refusal = refusal(&bytes).expect(cause);
        assert!(refusal.contains(cause), "{cause}: {refusal}");
    }
    // No byte that the parser reads can make it panic.
    let read = [16 * 2048..16 * 2048 + 170, 17 * 2048..17 * 2048 + 80, catalogue..catalogue + 128];
    assert!(read.into_iter().flatten().filter_map(|at| refusal(&flipped(at))).count() > 40);
}
