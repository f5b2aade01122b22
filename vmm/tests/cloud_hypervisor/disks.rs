//! Root disks that the real Cloud Hypervisor accepts, under its own sandbox.

use std::os::unix::fs::MetadataExt;

use holm_model::vm::StopMode;
use holm_testing::skip;
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{
    Boot, DiskFormat, Error, ExitCause, InstanceState, NewRootDisk, Seed, SharedVolume, StartSpec,
};
use holm_vmm::test_guest::Variant;
use tokio::io::AsyncWriteExt;

use crate::rig::{Rig, random_vm, read_until, until_made};

async fn boots(rig: &Rig, spec: &StartSpec) {
    rig.driver.start(spec.clone()).await.expect("started");
    rig.until_printed(spec.vm, "Holm test guest").await;
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(spec.vm);
}

/// A qcow2 disk of 1 GiB with nothing in it: header, reference counts, first-level table.
fn empty_qcow2() -> Vec<u8> {
    const CLUSTER: usize = 1 << 16;
    let mut image = vec![0; 4 * CLUSTER];
    let mut put = |at: usize, bytes: &[u8]| image[at..at + bytes.len()].copy_from_slice(bytes);
    put(0, b"QFI\xfb");
    put(4, &3u32.to_be_bytes());
    put(20, &16u32.to_be_bytes());
    put(24, &(1u64 << 30).to_be_bytes());
    put(36, &2u32.to_be_bytes()); // first-level entries
    put(40, &(3 * CLUSTER as u64).to_be_bytes());
    put(48, &(CLUSTER as u64).to_be_bytes()); // reference count table
    put(56, &1u32.to_be_bytes());
    put(96, &4u32.to_be_bytes()); // 16 bits a count
    put(100, &104u32.to_be_bytes()); // header length
    put(CLUSTER, &(2 * CLUSTER as u64).to_be_bytes());
    for cluster in 0..4 {
        put(2 * CLUSTER + 2 * cluster, &1u16.to_be_bytes());
    }
    image
}

#[tokio::test]
async fn a_kernel_with_a_disk_gets_a_blank_one_that_stays_through_its_epoch() {
    let Some(rig) = Rig::real("blank disk").await else { return };
    let mut spec = rig.spec(Variant::Banner);
    spec.disk_gib = 1;
    boots(&rig, &spec).await;
    let disk = rig.vm_dir(spec.vm).join("root.img");
    let meta = std::fs::metadata(&disk).expect("disk");
    assert_eq!(meta.len(), 1 << 30);
    assert!(meta.blocks() * 512 < 1 << 20, "it is sparse, not {} blocks", meta.blocks());
    let written = b"the guest wrote ".repeat(256);
    std::fs::write(&disk, &written).expect("written");

    spec.run = 2;
    boots(&rig, &spec).await;
    let (file, mut kept) = (std::fs::File::open(&disk).expect("disk"), vec![0; written.len()]);
    std::os::unix::fs::FileExt::read_exact_at(&file, &mut kept, 0).expect("read");
    assert_eq!(kept, written);
    assert_eq!(file.metadata().expect("disk").len(), 1 << 30, "the start has grown the shortened file");

    rig.driver.release(spec.vm, spec.epoch).await.expect("released");
    rig.driver.delete_disks(spec.vm, crate::any_disposal()).await.expect("deleted");
    assert!(!disk.exists());
    assert!(rig.instance(spec.vm).await.released, "the mark stays");
}

#[tokio::test]
async fn prepared_disk_is_used_by_the_start_and_never_replaces_another_epoch() {
    let Some(rig) = Rig::real("prepared disk").await else { return };
    let spec = StartSpec { disk_gib: 1, ..rig.spec(Variant::Banner) };
    let cluster = holm_model::ClusterId(uuid::Uuid::from_u128(5));
    let disk = NewRootDisk { vm: spec.vm, epoch: spec.epoch, cluster, boot: spec.boot.clone(), disk_gib: 1 };
    rig.driver.prepare_disk(disk.clone()).await;
    until_made(&rig.vm_dir(spec.vm).join("root.img")).await;
    let root = std::fs::File::open(rig.vm_dir(spec.vm).join("root.img")).expect("prepared");
    boots(&rig, &spec).await;
    rig.driver.prepare_disk(NewRootDisk { epoch: holm_model::Epoch(holm_model::Revision(3)), ..disk }).await;
    assert_eq!(root.metadata().expect("disk").nlink(), 1);
    assert_eq!(rig.instance(spec.vm).await.epoch, spec.epoch);
}

#[tokio::test]
async fn disk_images_are_copied_grown_and_typed() {
    let Some(rig) = Rig::real("disk images").await else { return };
    let raw = rig.path().join("raw");
    std::fs::write(&raw, vec![7; 1 << 20]).expect("image");
    let qcow2 = rig.path().join("qcow2");
    std::fs::write(&qcow2, empty_qcow2()).expect("image");
    let kernel = rig.image(Variant::Banner);
    for (source, format) in [(raw, DiskFormat::Raw), (qcow2, DiskFormat::Qcow2)] {
        let before = std::fs::read(&source).expect("image");
        let boot = Boot::Disk { source: source.clone(), format, kernel: Some(kernel.clone()) };
        let spec = StartSpec { vm: random_vm(), disk_gib: 10, boot, ..rig.spec(Variant::Banner) };
        boots(&rig, &spec).await;
        assert_eq!(std::fs::read(&source).expect("image"), before, "the image is only read");
    }
}

#[tokio::test]
async fn a_disk_image_without_a_kernel_boots_through_the_firmware() {
    let with_firmware = |root: &std::path::Path, settings: &mut holm_vmm::cloud_hypervisor::Settings| {
        // To Cloud Hypervisor, firmware is one more program with a PVH entry.
        let path = root.join("firmware");
        std::fs::write(&path, holm_vmm::test_guest::elf(Variant::Banner)).expect("firmware");
        settings.firmware = Some(path);
    };
    let Some(rig) = Rig::real_with("firmware", with_firmware).await else { return };
    let source = rig.path().join("raw");
    std::fs::write(&source, vec![7; 1 << 20]).expect("image");
    let boot = Boot::Disk { source, format: DiskFormat::Raw, kernel: None };
    boots(&rig, &StartSpec { boot, ..rig.spec(Variant::Banner) }).await;
}

#[tokio::test]
async fn cloud_init_gets_a_new_seed_disk_at_each_start_and_no_other_file_holds_user_data() {
    let Some(rig) = Rig::real("seed disk").await else { return };
    let source = rig.path().join("raw");
    std::fs::write(&source, vec![7; 1 << 20]).expect("image");
    let boot = Boot::Disk { source, format: DiskFormat::Raw, kernel: Some(rig.image(Variant::Banner)) };
    let mut spec = StartSpec { boot, ..rig.spec(Variant::Banner) };
    for (run, user_data) in [(1, "#!/bin/sh\n# first secret"), (2, "#!/bin/sh\n# second secret")] {
        spec.run = run;
        spec.seed = Some(Seed { user_data: Some(user_data.to_owned()), ..Seed::default() });
        boots(&rig, &spec).await;
        let holds = |path: &std::path::Path| {
            let bytes = std::fs::read(path).expect("file");
            bytes.windows(user_data.len()).any(|part| part == user_data.as_bytes())
        };
        let files = std::fs::read_dir(rig.vm_dir(spec.vm)).expect("list").map(|e| e.expect("entry").path());
        let with_secret: Vec<_> = files.filter(|path| holds(path)).collect();
        assert_eq!(with_secret, [rig.vm_dir(spec.vm).join("seed.img")]);
    }
}

#[tokio::test]
async fn a_disk_image_needs_a_kernel_or_firmware_and_must_be_what_it_is_said_to_be() {
    let without = |root: &std::path::Path, settings: &mut holm_vmm::cloud_hypervisor::Settings| {
        settings.firmware = Some(root.join("CLOUDHV.fd"));
    };
    let Some(rig) = Rig::real_with("no firmware", without).await else { return };
    let source = rig.path().join("disk");
    std::fs::write(&source, vec![7; 1 << 20]).expect("image");
    let boot = Boot::Disk { source: source.clone(), format: DiskFormat::Raw, kernel: None };
    let refused = rig.driver.start(StartSpec { boot, ..rig.spec(Variant::Banner) }).await;
    assert!(
        matches!(&refused, Err(Error::BuildFailed(why)) if why.contains("CLOUDHV.fd is missing")),
        "{refused:?}"
    );

    let kernel = Some(rig.image(Variant::Banner));
    let boot = Boot::Disk { source: source.clone(), format: DiskFormat::Qcow2, kernel: kernel.clone() };
    let refused = rig.driver.start(StartSpec { boot, ..rig.spec(Variant::Banner) }).await;
    assert!(matches!(&refused, Err(Error::BuildFailed(why)) if why.contains("not a qcow2")), "{refused:?}");

    std::fs::File::options().write(true).open(&source).expect("open").set_len(2 << 30).expect("grown");
    let boot = Boot::Disk { source, format: DiskFormat::Raw, kernel };
    let refused = rig.driver.start(StartSpec { boot, disk_gib: 1, ..rig.spec(Variant::Banner) }).await;
    assert!(matches!(&refused, Err(Error::BuildFailed(why)) if why.contains("larger flavor")), "{refused:?}");
}

#[tokio::test]
async fn a_full_disk_loses_neither_the_guest_nor_how_it_ended() {
    let Some(mut rig) = Rig::real("full disk").await else { return };
    if let Err(e) = rig.shrink_vm_dir("size=1m") {
        skip("full disk", format!("cannot mount a small tmpfs: {e}"));
        return;
    }
    let spec = rig.spec(Variant::Echo);
    rig.driver.start(spec.clone()).await.expect("started");
    let mut console = rig.driver.console(spec.vm).await.expect("console");
    let mut filler = std::fs::File::create(rig.path().join("vms/filler")).expect("filler");
    while std::io::Write::write_all(&mut filler, &[0; 4096]).is_ok() {}

    console.write_all(b"still here").await.expect("typed");
    read_until(&mut console, "still here").await;
    console.write_all(b"q").await.expect("typed");
    let state = rig.until(spec.vm, |state| matches!(state, InstanceState::Ended(_))).await;
    assert_eq!(state, InstanceState::Ended(ExitCause::GuestOff));
    rig.assert_no_leak(spec.vm);

    let full = rig.driver.start(StartSpec { vm: random_vm(), ..rig.spec(Variant::Banner) }).await;
    assert!(full.is_err(), "{full:?}");
}

#[tokio::test]
async fn shared_volumes_are_opened_and_a_refusal_names_the_volume() {
    let Some(rig) = Rig::real("shared volumes").await else { return };
    let volume = |name: &str, read_only, reserved| SharedVolume {
        id: holm_model::VolumeId(random_vm().0),
        name: name.to_owned(),
        path: rig.path().join(name),
        read_only,
        reserved,
    };
    for name in ["data", "tools"] {
        let file = std::fs::File::create(rig.path().join(name)).expect("file");
        file.set_len(1 << 20).expect("size");
    }
    let with = |volumes| StartSpec { vm: random_vm(), volumes, ..rig.spec(Variant::Banner) };
    let (data, tools) = (volume("data", false, false), volume("tools", true, false));
    boots(&rig, &with(vec![data, tools])).await;
    let file = with(vec![volume("data", false, true)]);
    let words = "is a file, but `lock: persistent-reservation` needs a whole SCSI disk";
    let error = rig.driver.start(file.clone()).await.expect_err("refused");
    assert!(matches!(&error, Error::BuildFailed(reason) if reason.contains(words)), "{error}");
    assert!(!rig.run_dir(file.vm).exists(), "no run was begun");

    let late = with(vec![volume("late", false, false)]);
    let error = rig.driver.start(late.clone()).await.expect_err("not there yet");
    let is_named =
        |reason: &str| reason.contains("volume `late`: ") && reason.contains("does not exist on this node");
    assert!(matches!(&error, Error::NotYet(reason) if is_named(reason)), "{error}");
    assert!(!rig.run_dir(late.vm).exists(), "no run was begun");
    std::fs::write(rig.path().join("late"), vec![0; 1 << 20]).expect("connected");
    boots(&rig, &late).await;
}
