//! Backups from Proxmox give their disks and their VM, or are refused with the cause.

use std::fs::{self, File};
use std::path::Path;

use holm_testing::skips_without;
use holm_vmm::disk_image::{Appliance, Refusal, make, make_checked, open_vm_archive};

use super::vma_writer::{HEADER_BYTES, archive, seal};
use super::{disk, run, sha256};

const CONFIG: &str = "#a note: with a colon
boot: order=ide2;virtio1;net0
cores: 2
sockets: 2
efidisk0: local:vm-100-disk-2,size=1M
hostpci0: 0000:01:00
ide2: local:iso/debian.iso,media=cdrom
memory: 3072
name: till
net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1
net1: e1000=BC:24:11:00:00:02,bridge=$(reboot),tag=20
ostype: win11
scsi0: local:vm-100-disk-0,size=1M
scsi1: local:vm-100-disk-3,backup=0,size=1M
virtio1: local:vm-100-disk-1,size=14M

[before-update]
memory: 512
";

/// Opens a file as an import does.
fn open(dir: &Path, name: &str) -> Result<Appliance, Refusal> {
    let (source, target) = (dir.join(name), dir.join(format!("{name}.unpacked")));
    let _ = fs::remove_file(&target);
    let made = make_checked(&source, &target, Some(name))?;
    assert!(made.is_vm_archive, "{name}");
    open_vm_archive(if made.converted { &target } else { &source })
}

fn small_archive() -> Vec<u8> {
    let mut data = vec![0; 70 << 16];
    [0, 5000, 65 << 16].into_iter().for_each(|at| data[at] = 1);
    archive(CONFIG, &[("drive-virtio1", &data), ("drive-scsi0", &[2; 512])])
}

#[test]
fn archive_gives_its_disks_and_its_vm_with_each_compression() {
    if skips_without("vzdump archives", &["qemu-img", "gzip", "zstd", "lzop"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    disk(&path("system"));
    fs::write(path("data"), [2; 8192]).unwrap();
    let system = fs::read(path("system")).unwrap();
    let disks = [("drive-efidisk0", &[3; 512][..]), ("drive-scsi0", &[2; 8192]), ("drive-virtio1", &system)];
    fs::write(path("a.vma"), archive(CONFIG, &disks)).unwrap();
    run(dir.path(), "gzip -k a.vma; zstd -q a.vma; lzop a.vma; lzop --crc32 -9 -o b.vma.lzo a.vma");
    for name in ["a.vma", "a.vma.gz", "a.vma.zst", "a.vma.lzo", "b.vma.lzo"] {
        let vm = open(dir.path(), name).unwrap_or_else(|error| panic!("{name}: {error}"));
        let machine = &vm.machine;
        assert_eq!(
            (machine.name.as_deref(), machine.vcpus, machine.memory_mib, machine.is_windows),
            (Some("till"), Some(4), Some(3072), true)
        );
        let interfaces: Vec<_> = machine
            .interfaces
            .iter()
            .flatten()
            .map(|it| format!("{} {}", it.network, it.mac.unwrap()))
            .collect();
        assert_eq!(interfaces, ["vmbr0 bc:24:11:00:00:01", "net1-vlan20 bc:24:11:00:00:02"]);
        let warnings = machine.warnings();
        assert!(warnings[0].ends_with("separately: scsi1"), "{warnings:?}");
        assert!(
            warnings[1].ends_with(": efidisk0, hostpci0, ide2 (CD drive with local:iso/debian.iso)"),
            "{warnings:?}"
        );
        assert_eq!(vm.disks.len(), 2);
        for (disk, expected) in vm.disks.iter().zip(["system", "data"]) {
            disk.copy_to(&mut File::create(path("disk.qcow2")).unwrap()).unwrap();
            run(
                dir.path(),
                &format!(
                    "rm -f made; qemu-img check -q disk.qcow2; qemu-img compare -q -F raw disk.qcow2 {expected}"
                ),
            );
            make(&path("disk.qcow2"), &path("made")).unwrap();
            assert_eq!(sha256(&path("made")), sha256(&path(expected)), "{name}");
        }
    }
    for name in ["a.vma.gz", "a.vma.zst", "a.vma.lzo"] {
        let mut bytes = fs::read(path(name)).unwrap();
        fs::write(path("short"), &bytes[..bytes.len() - 1]).unwrap();
        assert!(open(dir.path(), "short").is_err(), "{name}");
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(path("changed"), bytes).unwrap();
        assert!(open(dir.path(), "changed").is_err(), "{name}");
    }
}

#[test]
fn every_key_of_the_configuration_is_kept_or_named() {
    let config = "arch: aarch64\ncipassword: $5$secret\nfuture7: 1\nipconfig0: ip=192.0.2.5/24,gw=192.0.2.1\nipconfig1: ip=dhcp
memory: lots\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0,link_down=1\nnet1: virtio=BC:24:11:00:00:02,bridge=vmbr1,rate=5
scsi0: local:disk,ro=1,size=1M\nsmbios1: uuid=6e51303b\nsshkeys: ssh-rsa%20secret\nstartup: order=2,up=30\ntpmstate0: local:tpm\n";
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("a.vma"), archive(config, &[("drive-scsi0", &[1; 512])])).unwrap();
    let machine = open(dir.path(), "a.vma").unwrap().machine;
    assert_eq!((machine.architecture.as_deref(), machine.start_order), (Some("aarch64"), Some(2)));
    assert_eq!(machine.interfaces.iter().flatten().map(|it| &it.network).collect::<Vec<_>>(), ["vmbr1"]);
    let warnings = machine.warnings();
    assert_eq!(
        warnings
            .iter()
            .map(|it| it.split_once(": ").map_or(it.as_str(), |(_, names)| names))
            .collect::<Vec<_>>(),
        [
            "the VM has the architecture aarch64, and Holm does not emulate processors",
            "tpmstate0",
            "ipconfig0 (ip=192.0.2.5/24,gw=192.0.2.1)",
            "net0 (link_down) on vmbr0 with the MAC address bc:24:11:00:00:01",
            "uuid of smbios1",
            "cipassword, ipconfig1, sshkeys",
            "future7, memory, rate of net1, ro of scsi0, up of startup",
        ]
    );
}

#[test]
fn truncated_or_damaged_archive_is_refused_with_the_cause() {
    let (dir, whole) = (tempfile::tempdir().unwrap(), small_archive());
    let second =
        HEADER_BYTES + 4 + whole[HEADER_BYTES + 4..].windows(4).position(|it| it == b"VMAE").unwrap();
    let flipped = |at: usize| [&whole[..at], &[!whole[at]], &whole[at + 1..]].concat();
    for (bytes, cause) in [
        (whole[..9000].to_vec(), "truncated"),
        (whole[..HEADER_BYTES].to_vec(), "truncated"),
        (whole[..second].to_vec(), "a part of its disk virtio1 is missing"),
        (whole[..second + 100].to_vec(), "truncated"),
        (whole[..whole.len() - 1].to_vec(), "truncated"),
        (flipped(12400), "its header has a wrong checksum"),
        (flipped(second + 50), "has a wrong checksum"),
        ([&whole[..], &whole[second..]].concat(), "repeats a part of a disk"),
    ] {
        fs::write(dir.path().join("a.vma"), bytes).unwrap();
        let refusal = open(dir.path(), "a.vma").err().expect(cause).to_string();
        assert!(refusal.contains(cause), "{cause}: {refusal}");
    }
}

/// The checksums are repaired after each change, so that the parser behind them gets the damage. `HOLM_FUZZ_ROUNDS` makes it longer.
#[test]
fn mutated_archives_never_panic_and_accepted_ones_can_be_read() {
    let (dir, whole) = (tempfile::tempdir().unwrap(), small_archive());
    let rounds = std::env::var("HOLM_FUZZ_ROUNDS").map_or(2000, |text| text.parse().unwrap());
    let mut seed = 50_u64;
    let mut below = |limit: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) as usize % limit
    };
    let extents: Vec<usize> = (0..whole.len()).filter(|at| whole[*at..].starts_with(b"VMAE")).collect();
    let mut fields = vec![4..8, 48..60, 2044..2052, 3068..3076, 4128..4200, 12288..12288 + CONFIG.len() + 60];
    fields.extend(extents.iter().flat_map(|at| [at + 4..at + 8, at + 40..at + 512]));
    let (file, mut accepted) = (dir.path().join("a.vma"), 0);
    for _ in 0..rounds {
        let mut bytes = whole.clone();
        for _ in 0..=below(3) {
            let field = &fields[below(fields.len())];
            bytes[field.start + below(field.len())] = [0, 1, 255, below(256) as u8][below(4)];
        }
        seal(&mut bytes[..HEADER_BYTES], 32);
        extents.iter().for_each(|at| seal(&mut bytes[*at..at + 512], 24));
        fs::write(&file, bytes).unwrap();
        if let Ok(vm) = open_vm_archive(&file) {
            accepted += 1;
            vm.disks.iter().for_each(|disk| disk.copy_to(&mut std::io::sink()).unwrap());
        }
    }
    assert!((rounds / 20..rounds * 19 / 20).contains(&accepted), "{accepted} of {rounds} were accepted");
}

#[test]
fn identity_is_decoded_unless_a_shell_would_run_it() {
    let uuid = "6E51303B-7A0C-4F5E-9D2A-0B1C2D3E4F50";
    let config = format!("scsi0: local:disk\nsmbios1: uuid={uuid},serial=QSAxLGI=,sku=J2lkJw==,base64=1\n");
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("a.vma"), archive(&config, &[("drive-scsi0", &[1; 512])])).unwrap();
    let machine = open(dir.path(), "a.vma").unwrap().machine;
    assert_eq!(machine.identity.to_string(), format!("uuid={}, serial=A 1,b", uuid.to_lowercase()));
    assert!(machine.warnings().concat().contains("sku of smbios1"));
}
