//! First starts whose VMM is forked while the root disk is still being written.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

use holm_model::ClusterId;
use holm_model::vm::StopMode;
use holm_testing::Wait;
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{Boot, DiskFormat, Error, InstanceState, NewRootDisk, StartSpec};
use holm_vmm::test_guest::Variant;
use nix::sys::stat::Mode;

use crate::rig::{Rig, script, until_made};

const IMAGE_BYTES: usize = 4 << 20;
const LARGE_IMAGE_BYTES: usize = 129 << 20;

async fn prepare(rig: &Rig, image: &Path) -> StartSpec {
    let kernel = Some(rig.image(Variant::Banner));
    let boot = Boot::Disk { source: image.to_owned(), format: DiskFormat::Raw, kernel };
    let spec = StartSpec { disk_gib: 1, boot: boot.clone(), ..rig.spec(Variant::Banner) };
    let cluster = ClusterId(uuid::Uuid::from_u128(5));
    rig.driver.prepare_disk(NewRootDisk { vm: spec.vm, epoch: spec.epoch, cluster, boot, disk_gib: 1 }).await;
    spec
}

async fn boots_with_whole_disk(rig: &Rig, spec: &StartSpec) {
    rig.driver.start(spec.clone()).await.expect("started");
    let mut data = vec![0; IMAGE_BYTES];
    fs::File::open(rig.vm_dir(spec.vm).join("root.img")).unwrap().read_exact_at(&mut data, 0).unwrap();
    assert!(data == vec![7; IMAGE_BYTES]);
    rig.until_printed(spec.vm, "Holm test guest").await;
}

async fn stop(rig: &Rig, spec: &StartSpec) {
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(spec.vm);
}

#[tokio::test]
async fn early_shim_runs_the_guest_unless_it_is_of_an_earlier_release() {
    for (check, bytes, is_gated) in
        [("", IMAGE_BYTES, true), ("", LARGE_IMAGE_BYTES, true), ("[ $# = 4 ] || exit 1", IMAGE_BYTES, false)]
    {
        let rig = Rig::real_with("early shim", |dir, settings| {
            let text = format!("#!/bin/sh\n{check}\nexec {} \"$@\"\n", settings.shim.exe.display());
            settings.shim.exe = script(dir, "shim", &text);
        });
        let Some(rig) = rig.await else { return };
        let image = rig.path().join("raw");
        fs::write(&image, vec![7; bytes]).unwrap();
        let spec = prepare(&rig, &image).await;
        boots_with_whole_disk(&rig, &spec).await;
        let arguments = fs::read_to_string(format!("/proc/{}/cmdline", rig.processes(spec.vm).0)).unwrap();
        assert_eq!(arguments.contains("--gated"), is_gated);
        stop(&rig, &spec).await;
    }
}

#[tokio::test]
async fn start_that_is_dropped_before_its_disk_exists_begins_no_run() {
    let Some(rig) = Rig::real("dropped head start").await else { return };
    // The copy blocks until this pipe has a writer.
    let image = rig.path().join("raw");
    nix::unistd::mkfifo(&image, Mode::S_IRWXU).unwrap();
    let spec = prepare(&rig, &image).await;
    let log = rig.vm_dir(spec.vm).join("vmm.log");
    let ended = tokio::select! {
        started = rig.driver.start(spec.clone()) => Some(started),
        () = until_made(&log) => None,
    };
    let _writer = fs::File::options().read(true).write(true).open(&image).unwrap();
    assert!(ended.is_none(), "{ended:?}");
    assert_eq!(rig.instance(spec.vm).await.state, InstanceState::Prepared);
    let mut wait = Wait::up_to(holm_testing::PATIENCE);
    while rig.driver.may_have_vmm(spec.vm) || rig.run_dir(spec.vm).exists() {
        assert!(wait.pause_async().await, "the shim has not cleaned up");
    }

    fs::remove_file(&image).unwrap();
    fs::write(&image, vec![7; IMAGE_BYTES]).unwrap();
    // A power cut can leave this file empty.
    fs::write(rig.vm_dir(spec.vm).join("spec.json"), "").unwrap();
    boots_with_whole_disk(&rig, &spec).await;
    stop(&rig, &spec).await;
}

#[tokio::test]
async fn failed_copy_is_reported_and_begins_no_run() {
    let Some(rig) = Rig::real("failed head start").await else { return };
    let image = rig.path().join("raw");
    fs::File::create(&image).unwrap().set_len(2 << 30).unwrap();
    let spec = prepare(&rig, &image).await;
    let error = rig.driver.start(spec.clone()).await.unwrap_err();
    assert!(matches!(&error, Error::BuildFailed(why) if why.contains("Use a larger flavor")), "{error}");
    assert_eq!(rig.instance(spec.vm).await.state, InstanceState::Prepared);
    assert!(!rig.driver.may_have_vmm(spec.vm));
}

#[tokio::test]
async fn shim_without_a_start_ends() {
    let rig = Rig::real_with("unused head start", |dir, settings| {
        let text =
            format!("#!/bin/sh\n{} \"$@\"\ntouch {}/ended\n", settings.shim.exe.display(), dir.display());
        settings.shim.exe = script(dir, "shim", &text);
    });
    let Some(rig) = rig.await else { return };
    let image = rig.path().join("raw");
    fs::write(&image, vec![7; IMAGE_BYTES]).unwrap();
    let spec = prepare(&rig, &image).await;
    until_made(&rig.path().join("ended")).await;
    boots_with_whole_disk(&rig, &spec).await;
    stop(&rig, &spec).await;
}

#[tokio::test]
async fn vm_can_be_observed_and_released_while_its_copy_hangs() {
    let Some(rig) = Rig::real("slow head start").await else { return };
    let image = rig.path().join("raw");
    nix::unistd::mkfifo(&image, Mode::S_IRWXU).unwrap();
    let spec = prepare(&rig, &image).await;
    let vmm_ends = async {
        until_made(&rig.vm_dir(spec.vm).join("vmm.log")).await;
        let mut wait = Wait::up_to(Duration::from_secs(20));
        while rig.driver.may_have_vmm(spec.vm) && wait.pause_async().await {}
        !rig.driver.may_have_vmm(spec.vm)
    };
    let has_ended = tokio::select! {
        _ = rig.driver.start(spec.clone()) => false,
        has_ended = vmm_ends => has_ended,
    };
    let released = rig.driver.release(spec.vm, spec.epoch).await;
    drop(fs::File::options().read(true).write(true).open(&image).unwrap());
    assert!(has_ended);
    released.expect("released");
    assert_eq!(rig.instance(spec.vm).await.state, InstanceState::Prepared);
    assert!(matches!(rig.driver.start(spec).await, Err(Error::Refused(_))));
}

#[tokio::test]
async fn vm_that_comes_to_need_a_lease_does_not_run_without_one() {
    let Some(rig) = Rig::real("bound head start").await else { return };
    let image = rig.path().join("raw");
    fs::write(&image, vec![7; IMAGE_BYTES]).unwrap();
    let spec = prepare(&rig, &image).await;
    rig.driver.bind(spec.vm, spec.epoch, true).await.expect("bound");
    let error = rig.driver.start(spec.clone()).await.unwrap_err();
    assert!(error.to_string().contains("needs a lease"), "{error}");
    assert!(!rig.vm_dir(spec.vm).join("shim.json").exists());
}
