//! A new import is the whole disk or a refusal. The files are made by the programs that users make them with.

use std::process::Command;

use holm_testing::skips_without;
use holm_vmm::disk_image::{PreparedDisk, Volume, make, make_checked, open_appliance};
use tempfile::TempDir;

/// `disk` has a GPT with an EFI system partition, and more ranges of data than one GNU tar header can list.
const DISK: &str = "truncate -s 12M disk
    printf 'label: gpt\\n,2M,U\\n,,L\\n' | sfdisk -q disk
    for at in $(seq 20 5 170); do head -c 5000 /dev/urandom | dd of=disk bs=64k seek=$at conv=notrunc status=none; done";

struct Folder(TempDir);

impl Folder {
    /// A folder with `disk`, or none if a program is missing.
    fn new(test: &str, programs: &[&str]) -> Option<Self> {
        if skips_without(test, programs) || skips_without(test, &["sfdisk"]) {
            return None;
        }
        let folder = Self(tempfile::tempdir().unwrap());
        folder.run(DISK);
        Some(folder)
    }

    fn run(&self, command: &str) {
        let output = Command::new("sh").args(["-euc", command]).current_dir(&self.0).output().unwrap();
        assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    }

    fn import(&self, file: &str) -> Result<PreparedDisk, String> {
        let path = |name| self.0.path().join(name);
        make_checked(&path(file), &path("made"), Some(file)).map_err(|refusal| refusal.to_string())
    }

    fn assert_refused(&self, file: &str, cause: &str) {
        let refusal = self.import(file).expect_err(file);
        assert!(refusal.contains(cause), "{file}: {refusal:?} should contain {cause:?}");
    }

    fn assert_opens_when_stored(&self, file: &str) {
        make(&self.0.path().join(file), &self.0.path().join("made")).expect(file);
    }
}

#[test]
fn sparse_tar_of_every_format_gives_the_disk() {
    let Some(folder) = Folder::new("sparse tar archives", &["tar", "bsdtar"]) else { return };
    // Without the backup GPT, `tail` ends with a hole.
    folder.run("cp --sparse=always disk tail; truncate -s 13M tail");
    for archiver in [
        "tar -S --format=gnu",
        "tar -S --format=oldgnu",
        "tar -S --format=pax --sparse-version=0.0",
        "tar -S --format=pax --sparse-version=0.1",
        "tar -S --format=pax --sparse-version=1.0",
        "bsdtar",
    ] {
        for (options, disk) in [("-cf", "disk"), ("-czf", "tail")] {
            folder.run(&format!("{archiver} {options} packed {disk}; [ $(stat -c %s packed) -lt 1000000 ]"));
            folder.import("packed").expect(archiver);
            folder.run(&format!("cmp made {disk}"));
        }
        folder.run(&format!("{archiver} -cf packed disk; truncate -s 102400 packed"));
        folder.assert_refused("packed", "truncated");
    }
}

#[test]
fn ova_is_verified_against_its_manifest() {
    let Some(folder) = Folder::new("ova manifests", &["qemu-img", "tar"]) else { return };
    folder.run(
        "qemu-img convert -O vmdk -o subformat=streamOptimized disk a.vmdk
         echo '<Envelope><Disk ovf:fileRef=\"file1\"/></Envelope>' > a.ovf",
    );
    for manifest in [
        "sha1sum --tag a.ovf a.vmdk",
        "sha256sum --tag a.ovf a.vmdk | sed 's/ (/(/; s/) =/)=/; s/$/\\r/'",
        "sha512sum --tag a.ovf a.vmdk | sed 's/= .*/\\U&/'",
        "sha256sum -b ./a.ovf ./a.vmdk",
    ] {
        for order in ["a.ovf a.mf a.vmdk", "./a.ovf ./a.vmdk ./a.mf"] {
            folder.run(&format!(
                "{manifest} > a.mf; tar -cf good.ova {order}
                 mkdir -p bad; cp a.* bad; sed -i 's/adapterType/adapterTypo/' bad/a.vmdk; tar -C bad -cf bad.ova {order}"
            ));
            assert_eq!(folder.import("good.ova").expect(manifest).unverified, None);
            folder.assert_refused("bad.ova", "\"a.vmdk\" does not match the ova archive's manifest");
        }
    }
    folder.assert_opens_when_stored("bad.ova");
    for (change, cause) in [
        ("touch b.vmdk; sha1sum --tag a.ovf a.vmdk b.vmdk > a.mf", "lists \"b.vmdk\", which is missing"),
        ("sha1sum --tag a.ovf a.vmdk > a.mf; echo >> a.ovf", "\"a.ovf\" does not match"),
        ("md5sum --tag a.vmdk > a.mf", "line 1 of the ova archive's manifest"),
    ] {
        folder.run(&format!("{change}; tar -cf bad.ova a.ovf a.mf a.vmdk"));
        folder.assert_refused("bad.ova", cause);
    }
    folder.run(
        "sha1sum --tag a.ovf > a.mf; tar -cf unlisted.ova a.ovf a.mf a.vmdk
         sha256sum --tag disk > a.mf; tar -S --format=pax -cf sparse.ova a.ovf a.mf disk
         sed -i 's/<Disk[^>]*>/&&/' a.ovf; tar -cf two.ova a.ovf a.vmdk",
    );
    assert!(folder.import("unlisted.ova").unwrap().unverified.unwrap().contains("does not list it"));
    assert_eq!(folder.import("sparse.ova").unwrap().unverified, None);
    folder.assert_refused("two.ova", "has 2 disks");
    let opened = open_appliance(&folder.0.path().join("two.ova"), &folder.0.path().join("made"), true);
    assert!(opened.err().unwrap().to_string().contains("but does not contain it"));
}

#[test]
fn piece_of_a_disk_is_refused_with_advice_to_join() {
    let Some(folder) = Folder::new("pieces of disks", &["qemu-img", "tar", "zip", "mkfs.ext4"]) else {
        return;
    };
    folder.run(
        "qemu-img create -q -f vmdk -o subformat=twoGbMaxExtentSparse s.vmdk 3G
         qemu-img create -q -f vmdk -o subformat=twoGbMaxExtentFlat f.vmdk 3G
         cp s-s001.vmdk renamed.vmdk; tar -cf extents.tar s.vmdk s-s001.vmdk; zip -q extents.zip s.vmdk s-s00?.vmdk
         split -b 4M disk disk.img.; cp disk.img.aa first; cp disk.img.ac last; qemu-img convert -O qcow2 first first.qcow2
         truncate -s 8M mbr; echo ,,L | sfdisk -q mbr; truncate -s 4M mbr
         mkfs.ext4 -q files 8M; truncate -s 4M files
         echo '<Envelope><File ovf:chunkSize=\"4194304\"/></Envelope>' > a.ovf; split -d -a 9 -b 4M disk a.img.
         tar -cf chunks.ova a.ovf a.img.*; tar -cf chunk.ova a.ovf a.img.000000001
         zip -q -0 -s 5m split.zip disk; cp split.z01 zip-first; cp split.zip zip-last
         tar -cM -L 5000 -f gnu1 -f gnu2 -f gnu3 disk; tar --format=pax -cM -L 5000 -f pax1 -f pax2 -f pax3 disk",
    );
    for (files, cause) in [
        ("s-s001.vmdk s-s002.vmdk renamed.vmdk", "is one of several files. Put all files"),
        ("f-f001.vmdk f-f002.vmdk s.vmdk f.vmdk", "on the small .vmdk that lists them"),
        ("extents.tar extents.zip chunks.ova chunk.ova", "a disk that consists of several files"),
        ("disk.img.aa disk.img.ab disk.img.ac a.img.000000001", "Join all pieces in order"),
        ("first first.qcow2 mbr", "its partition table needs"),
        ("files", "it has 4194304 bytes, and its file system needs 8388608"),
        ("last", "the last piece of a larger disk"),
        ("zip-first split.z02 zip-last", "zip -s 0"),
        ("gnu1 gnu2 gnu3 pax1 pax2 pax3", "tar -xM"),
    ] {
        files.split(' ').for_each(|file| folder.assert_refused(file, cause));
    }
    for file in ["s-s001.vmdk", "first", "files", "gnu1"] {
        folder.assert_opens_when_stored(file);
    }
}

#[test]
fn disk_that_the_firmware_cannot_boot_is_accepted_with_the_reason() {
    let Some(folder) = Folder::new("disks that cannot boot", &["qemu-img", "fdisk", "mkfs.ext4"]) else {
        return;
    };
    folder.run(
        "truncate -s 12M gpt mbr mbr-efi large large-mbr
         printf 'label: gpt\\n,,L\\n' | sfdisk -q gpt; echo ,,L | sfdisk -q mbr; echo ,,U | sfdisk -q mbr-efi
         printf 'g\\nn\\n\\n\\n\\nt\\n1\\nw\\n' | fdisk -b 4096 large; qemu-img convert -O qcow2 large large.qcow2
         printf 'n\\np\\n1\\n256\\n\\nt\\nef\\nw\\n' | fdisk -b 4096 large-mbr; mkfs.ext4 -qF -E offset=1048576 large-mbr 4M
         mkfs.ext4 -q files 8M; cp disk whole-f001.vmdk; head -c -16896 disk > no-backup
         qemu-img convert -O vhdx disk large.vhdx",
    );
    // qemu-img cannot write another logical sector size, which is the fourth item of its metadata.
    folder.run("printf '\\000\\020' | dd of=large.vhdx bs=1 seek=$((0x310020)) conv=notrunc status=none");
    for (files, reason) in [
        ("disk mbr-efi whole-f001.vmdk no-backup", None),
        ("gpt mbr", Some("the image has no EFI system partition")),
        ("large large.qcow2 large-mbr large.vhdx", Some("4096-byte sectors")),
        ("files", Some("Create its VMs with --kernel")),
    ] {
        for file in files.split(' ') {
            let found = folder.import(file).expect(file).disk.boot_obstacles;
            assert_eq!(found.len(), reason.iter().len(), "{file}: {found:?}");
            assert!(
                found.iter().zip(reason).all(|(found, reason)| found.contains(reason)),
                "{file}: {found:?}"
            );
        }
    }
}

#[test]
fn ova_with_several_disks_lists_them_in_the_order_of_its_description() {
    let Some(folder) = Folder::new("ova with several disks", &["qemu-img", "tar"]) else { return };
    let description = r#"<Envelope><References><File ovf:href="z%20z.vmdk" ovf:id="f1"/><File ovf:id="f2" ovf:href="a.vmdk"/>
        </References><Disk ovf:diskId="1" ovf:fileRef="f1"/><Disk ovf:diskId="2" ovf:fileRef="f2"/><Disk ovf:diskId="3" ovf:capacity="1"/>
        <VirtualSystem><Item><rasd:ResourceType>3</rasd:ResourceType><rasd:VirtualQuantity>2</rasd:VirtualQuantity></Item>
        <Item><rasd:AllocationUnits>byte * 2^30</rasd:AllocationUnits><rasd:ResourceType>4</rasd:ResourceType>
        <rasd:VirtualQuantity>3</rasd:VirtualQuantity></Item></VirtualSystem></Envelope>"#;
    std::fs::write(folder.0.path().join("a.ovf"), description).unwrap();
    folder.run(
        "qemu-img convert -O vmdk -o subformat=streamOptimized disk a.vmdk; cp a.vmdk 'z z.vmdk'
         sha256sum --tag a.ovf *.vmdk > a.mf; tar -cf two.ova a.ovf a.mf *.vmdk; gzip -k two.ova
         sed -i 's/adapterType/adapterTypo/' a.vmdk; tar -cf bad.ova a.ovf a.mf *.vmdk
         sed -i 's/<VirtualSystem>/&<VirtualSystem>/' a.ovf; tar -cf systems.ova a.ovf *.vmdk",
    );
    let open = |file| open_appliance(&folder.0.path().join(file), &folder.0.path().join("made"), true);
    for file in ["two.ova", "two.ova.gz"] {
        folder.assert_refused(file, "has 2 disks");
        let appliance = open(file).expect(file);
        let names: Vec<_> = appliance.disks.iter().map(|disk| disk.file_name()).collect();
        assert_eq!(
            (names, appliance.machine.vcpus, appliance.machine.memory_mib),
            (vec!["z z.vmdk", "a.vmdk"], Some(2), Some(3072))
        );
        assert_eq!(appliance.volumes, [Volume::Image(1), Volume::Empty { size_gib: 1 }]);
    }
    for (file, cause) in [("bad.ova", "\"a.vmdk\" does not match"), ("systems.ova", "describes 2 VMs")] {
        let refusal = open(file).err().expect(file).to_string();
        assert!(refusal.contains(cause), "{refusal}");
    }
}
