//! Every format, plain and packed, gives the disk that `qemu-img` reads in it; damage is refused.

mod boot;
mod ovf;
mod vma;
mod vma_writer;

use std::fs::File;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use holm_testing::{is_full_run, skips_without};
use holm_vmm::disk_image::{Format, Packing, Refusal, guest_os, make};
use sha2::{Digest, Sha256};

const MIB: u64 = 1 << 20;

fn run(dir: &Path, command: &str) {
    let output = Command::new("sh").args(["-euc", command]).current_dir(dir).output().expect("sh");
    assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
}

/// A disk with data at its start, across clusters, alone in a page and at its end, and holes between.
fn disk(path: &Path) {
    let file = File::create(path).expect("disk");
    let size = 14 * MIB + 512 * 3;
    file.set_len(size).expect("sized");
    let mut seed = 1u64;
    let mut noise = |len: usize| {
        let byte = || {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 56) as u8
        };
        std::iter::repeat_with(byte).take(len).collect::<Vec<u8>>()
    };
    file.write_all_at(&noise(300_000), 0).expect("written");
    file.write_all_at(&vec![b'a'; 1 << 20], 5 * MIB + 4096).expect("written");
    file.write_all_at(&noise(10), 9 * MIB + 5000).expect("written");
    file.write_all_at(&noise(700), size - 700).expect("written");
    file.write_all_at(&[0x55, 0xaa], 510).expect("written");
}

fn sha256(path: &Path) -> String {
    let bytes = std::fs::read(path).expect("read");
    format!("{} {}", hex::encode(Sha256::digest(&bytes)), bytes.len())
}

#[test]
fn each_format_gives_the_disk_that_qemu_img_reads() {
    if skips_without("each format gives the disk that qemu-img reads", &["qemu-img"]) {
        return;
    }
    let dir = tempfile::tempdir().expect("temporary directory");
    disk(&dir.path().join("disk"));
    for (n, (format, of_qemu, options)) in [
        (Format::Qcow2, "qcow2", ""),
        (Format::Qcow2, "qcow2", "-c"),
        (Format::Qcow2, "qcow2", "-c -o compression_type=zstd"),
        (Format::Qcow2, "qcow2", "-c -o cluster_size=2M"),
        (Format::Qcow2, "qcow2", "-o cluster_size=512"),
        (Format::Qcow2, "qcow2", "-o extended_l2=on,cluster_size=128k"),
        (Format::Qcow2, "qcow2", "-o compat=0.10"),
        (Format::Qcow2, "qcow2", "-o preallocation=metadata"),
        (Format::Vmdk, "vmdk", ""),
        (Format::Vmdk, "vmdk", "-o subformat=streamOptimized"),
        (Format::Vdi, "vdi", ""),
        (Format::Vdi, "vdi", "-o static=on"),
        (Format::Vhd, "vpc", ""),
        (Format::Vhd, "vpc", "-o subformat=fixed"),
        (Format::Vhd, "vpc", "-o subformat=fixed,force_size=on"),
        (Format::Vhdx, "vhdx", ""),
        (Format::Vhdx, "vhdx", "-o subformat=fixed"),
    ]
    .into_iter()
    .enumerate()
    {
        let (image, expected, made) = (format!("image-{n}"), format!("expected-{n}"), format!("made-{n}"));
        run(
            dir.path(),
            &format!(
                "qemu-img convert -f raw -O {of_qemu} {options} disk {image}
                 qemu-img convert -f {of_qemu} -O raw {image} {expected}"
            ),
        );
        let target = dir.path().join(&made);
        let found =
            make(&dir.path().join(&image), &target).unwrap_or_else(|e| panic!("{of_qemu} {options}: {e}"));
        assert_eq!((found.disk.format, found.converted), (format, true), "{of_qemu} {options}");
        assert_eq!(sha256(&target), sha256(&dir.path().join(expected)), "{of_qemu} {options}");
        assert_eq!(found.disk.doubt, None);
        let taken = std::fs::metadata(&target).expect("metadata").blocks() * 512;
        assert!(taken < 3 * MIB, "{of_qemu} {options} takes {taken} bytes");
        assert_eq!(found.disk.size_bytes, std::fs::metadata(&target).expect("metadata").len());
    }
    let left = std::fs::read_dir(dir.path()).expect("list").flatten();
    let left: Vec<PathBuf> =
        left.map(|entry| entry.path()).filter(|path| path.extension().is_some()).collect();
    assert_eq!(left, Vec::<PathBuf>::new(), "files that were needed meanwhile");
}

#[test]
fn each_packing_gives_the_disk_inside() {
    let programs = ["qemu-img", "gzip", "xz", "zstd", "bzip2", "zip", "tar"];
    if skips_without("each packing gives the disk inside", &programs) {
        return;
    }
    let dir = tempfile::tempdir().expect("temporary directory");
    disk(&dir.path().join("disk"));
    run(
        dir.path(),
        "qemu-img convert -O qcow2 disk disk.qcow2
         qemu-img convert -O vmdk -o subformat=streamOptimized disk disk.vmdk
         echo '<Envelope/>' > disk.ovf
         qemu-img convert -f vmdk -O raw disk.vmdk from-vmdk",
    );
    let (raw, from_vmdk) = (sha256(&dir.path().join("disk")), sha256(&dir.path().join("from-vmdk")));
    use Packing::*;
    for (n, (command, format, packed)) in [
        ("gzip -c disk", Format::Raw, vec![Gzip]),
        ("xz -0 -c disk", Format::Raw, vec![Xz]),
        ("xz -0 -T2 --block-size=4MiB -c disk", Format::Raw, vec![Xz]),
        ("zstd -q -c disk", Format::Raw, vec![Zstd]),
        ("zstd -q --long=31 -c disk", Format::Raw, vec![Zstd]),
        ("bzip2 -c disk", Format::Raw, vec![Bzip2]),
        ("zip -q - disk", Format::Raw, vec![Zip]),
        ("tar -c disk", Format::Raw, vec![Tar]),
        ("tar -cS disk", Format::Raw, vec![Tar]),
        ("tar -cSz --format=gnu disk", Format::Raw, vec![Gzip, Tar]),
        ("gzip -c disk.qcow2", Format::Qcow2, vec![Gzip]),
        ("xz -0 -c disk.qcow2", Format::Qcow2, vec![Xz]),
        ("zstd -q -c disk.qcow2", Format::Qcow2, vec![Zstd]),
        ("bzip2 -c disk.qcow2", Format::Qcow2, vec![Bzip2]),
        ("zip -q - disk.qcow2", Format::Qcow2, vec![Zip]),
        ("tar -c disk.ovf disk.vmdk", Format::Vmdk, vec![Ova]),
        ("tar -cz disk.ovf disk.vmdk", Format::Vmdk, vec![Gzip, Ova]),
    ]
    .into_iter()
    .enumerate()
    {
        let (image, target) = (dir.path().join(format!("image-{n}")), dir.path().join(format!("made-{n}")));
        run(dir.path(), &format!("{command} > image-{n}"));
        let found = make(&image, &target).unwrap_or_else(|e| panic!("{command}: {e}"));
        assert_eq!((found.disk.format, found.disk.packed), (format, packed), "{command}");
        assert_eq!(&sha256(&target), if format == Format::Vmdk { &from_vmdk } else { &raw }, "{command}");
        let taken = std::fs::metadata(&target).expect("metadata").blocks() * 512;
        assert!(taken < 3 * MIB, "{command} takes {taken} bytes");
    }
}

#[test]
fn a_plain_raw_file_is_itself_the_disk() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let (image, target) = (dir.path().join("disk"), dir.path().join("made"));
    disk(&image);
    let found = make(&image, &target).expect("a disk");
    assert_eq!((found.converted, found.disk.format, found.disk.digest), (false, Format::Raw, None));
    assert!(!target.exists());
    std::fs::write(&image, b"some bytes").expect("written");
    let odd = make(&image, &target).expect_err("no disk").to_string();
    assert!(odd.contains("its size of 10 bytes is not a multiple of 512"), "{odd}");
    let declared =
        |image| holm_vmm::disk_image::make_declared_raw(image, &target).map(|made| made.disk.size_bytes);
    assert_eq!(declared(&image).expect("plain data"), 10);
    std::fs::write(&image, [&[0; 510][..], &[0x55, 0xaa, 0]].concat()).expect("written");
    assert!(declared(&image).is_err(), "a disk with a boot sector was truncated");
    std::fs::write(&image, [7; 512]).expect("written");
    let doubt = make(&image, &target).expect("a disk").disk.doubt.expect("a doubt");
    assert!(doubt.contains("neither a partition table nor a file system"), "{doubt}");
}

/// The message of the refusal; asserts that no file is left.
fn refusal(dir: &Path, image: &str) -> String {
    let target = dir.join("made");
    let before = std::fs::read_dir(dir).expect("list").count();
    let refused = make(&dir.join(image), &target);
    assert_eq!(std::fs::read_dir(dir).expect("list").count(), before, "{image} left something");
    refused
        .map(|made| panic!("{image} is taken as {made:?}"))
        .unwrap_or_else(|refusal: Refusal| refusal.to_string())
}

#[test]
fn disks_that_need_other_files_or_a_key_are_refused_by_their_name() {
    if skips_without("disks that need other files are refused", &["qemu-img", "tar", "zip"]) {
        return;
    }
    let dir = tempfile::tempdir().expect("temporary directory");
    for (image, command, says) in [
        ("backed", "qemu-img create -q -f qcow2 -b base -F qcow2 backed", "needs the backing file \"base\""),
        // This sets the header's encryption method. To create a key, qemu-img times a hash, which fails on a fast CPU.
        ("luks", r"cp base luks; printf '\2' | dd of=luks bs=1 seek=35 conv=notrunc", "is encrypted (LUKS)"),
        (
            "outside",
            "qemu-img create -q -f qcow2 -o data_file=data,data_file_raw=on outside 1M",
            "in another file",
        ),
        ("flat", "qemu-img create -q -f vmdk -o subformat=monolithicFlat flat 1M", "a vmdk descriptor"),
        (
            "snapshot",
            "qemu-img create -q -f vmdk base-vmdk 1M; qemu-img create -q -f vmdk -b base-vmdk -F vmdk snapshot",
            "is a snapshot",
        ),
        ("two", "cp base a; cp base b; tar -cf two a b", "tar archive contains 2 files (a, b)"),
        ("none", "echo x > readme; tar -cf none readme", "contains no disk"),
        (
            "zips",
            "zip -q zips.zip a b readme; mv zips.zip zips",
            "zip archive contains 3 files (a, b, readme)",
        ),
        ("locked", "zip -q -P secret - base > locked", "zip archive has a password. Unpack it"),
        ("bzip2", "zip -q -Z bzip2 - base > bzip2", "other than Deflate. Unpack it"),
        ("often", "gzip -c base | gzip | gzip > often", "has 3 nested layers"),
        ("page", "echo '<html>404</html>' | gzip > page", "a web page (HTML)"),
        (
            "huge",
            "qemu-img create -q -f qcow2 -o cluster_size=2M huge 100T",
            "at most 70368744177664 are allowed",
        ),
        ("empty", "gzip -c /dev/null > empty", "the file is empty"),
    ] {
        run(dir.path(), &format!("[ -e base ] || qemu-img create -q -f qcow2 base 1M\n{command}"));
        let message = refusal(dir.path(), image);
        assert!(message.contains(says), "{message:?} should say {says:?}");
    }
}

#[test]
fn files_that_are_cut_short_are_refused_and_damage_never_hangs_or_panics() {
    if skips_without(
        "files that are cut short are refused",
        &["qemu-img", "gzip", "xz", "zstd", "bzip2", "zip"],
    ) {
        return;
    }
    let dir = tempfile::tempdir().expect("temporary directory");
    disk(&dir.path().join("disk"));
    for (n, command) in [
        "qemu-img convert -O qcow2 disk",
        "qemu-img convert -c -O qcow2 disk",
        "qemu-img convert -O vmdk disk",
        "qemu-img convert -O vmdk -o subformat=streamOptimized disk",
        "qemu-img convert -O vdi disk",
        "qemu-img convert -O vpc disk",
        "qemu-img convert -O vhdx disk",
        "gzip < disk >",
        "xz -0 < disk >",
        "zstd -q < disk >",
        "bzip2 < disk >",
        "zip -q - disk >",
    ]
    .into_iter()
    .enumerate()
    {
        run(dir.path(), &format!("{command} image-{n}"));
        let whole = dir.path().join(format!("image-{n}"));
        let target = dir.path().join("made");
        make(&whole, &target).expect("a whole image");
        let (whole, expected) = (std::fs::read(whole).expect("read"), sha256(&target));
        std::fs::remove_file(&target).expect("removed");
        for part in [10, 90] {
            std::fs::write(dir.path().join("cut"), &whole[..whole.len() * part / 100]).expect("written");
            // The missing bytes may be the rest of a block beyond the disk's end.
            if make(&dir.path().join("cut"), &target).is_ok() {
                assert_eq!(sha256(&target), expected, "{command}, {part} %");
                std::fs::remove_file(&target).expect("removed");
                continue;
            }
            let message = refusal(dir.path(), "cut");
            let named = ["truncated", "damaged", "is encrypted"].iter().any(|word| message.contains(word));
            assert!(named, "{command}, {part} %: {message}");
        }
        // One byte of the tables is damaged at a time: any outcome is right, as long as there is one.
        for at in (0..whole.len().min(4096)).step_by(if is_full_run() { 101 } else { 404 }) {
            let mut damaged = whole.clone();
            damaged[at] ^= 0xff;
            std::fs::write(dir.path().join("damaged"), &damaged).expect("written");
            let _ = make(&dir.path().join("damaged"), &target);
        }
        let _ = std::fs::remove_file(&target);
    }
}

#[test]
fn the_login_of_a_disk_is_read_from_its_file_system() {
    if skips_without("the login of a disk is read from its file system", &["mkfs.ext4"]) {
        return;
    }
    let dir = tempfile::tempdir().expect("temporary directory");
    run(
        dir.path(),
        "mkdir -p root/etc/cloud/cloud.cfg.d root/usr/lib
         printf 'NAME=x\\nID=\"debian\"\\n' > root/usr/lib/os-release
         ln -s ../usr/lib/os-release root/etc/os-release
         printf 'system_info:\\n  default_user: {name: cloud}\\n' > root/etc/cloud/cloud.cfg
         printf 'system_info:\\n  default_user:\\n    name: operator\\n' > root/etc/cloud/cloud.cfg.d/01_site.cfg
         mkfs.ext4 -q -d root files 16M",
    );
    // The file system lies at 2 MiB, behind a smaller partition.
    let files = std::fs::read(dir.path().join("files")).expect("read");
    let mut disk = [vec![0; 2 << 20], files].concat();
    disk[510..512].copy_from_slice(&[0x55, 0xaa]);
    let mut mbr = disk.clone();
    for (n, (first, sectors)) in [(2048u32, 2048u32), (4096, 32768)].into_iter().enumerate() {
        let entry = &mut mbr[446 + n * 16..][..16];
        entry[4] = 0x83;
        entry[8..12].copy_from_slice(&first.to_le_bytes());
        entry[12..16].copy_from_slice(&sectors.to_le_bytes());
    }
    std::fs::write(dir.path().join("mbr"), mbr).expect("written");
    disk[512..520].copy_from_slice(b"EFI PART");
    disk[512 + 72] = 2;
    disk[512 + 80] = 128;
    disk[512 + 84] = 128;
    for (n, (first, last)) in [(2048u64, 4095u64), (4096, 36863)].into_iter().enumerate() {
        let entry = &mut disk[1024 + n * 128..][..128];
        entry[0] = 1;
        entry[32..40].copy_from_slice(&first.to_le_bytes());
        entry[40..48].copy_from_slice(&last.to_le_bytes());
    }
    std::fs::write(dir.path().join("gpt"), disk).expect("written");
    for disk in ["gpt", "mbr", "files"] {
        let found = guest_os(&dir.path().join(disk), &["some.img"]);
        let (distribution, user) = (found.distribution.as_deref(), found.admin_user.as_deref());
        assert_eq!((distribution, user), (Some("debian"), Some("operator")), "{disk}");
        let made = make(&dir.path().join(disk), &dir.path().join("made")).expect("a disk");
        assert_eq!(made.disk.doubt, None, "{disk}");
    }
}
