//! Disks of running guests as of one moment: nobody leaves a guest paused.

use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use holm_model::DiskId;
use holm_testing::skip;
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{Error, InstanceState};
use holm_vmm::storage::{self, Progress};
use holm_vmm::test_guest::Variant;

use crate::rig::{PATIENCE, Rig, signal};

const LONG: Duration = Duration::from_secs(3600);

#[tokio::test]
async fn paused_guest_runs_on_when_its_client_is_gone_and_when_its_time_is_over() {
    let Some(rig) = Rig::real("pause").await else { return };
    let spec = rig.spec(Variant::Banner);
    assert!(matches!(rig.driver.pause(spec.vm, LONG).await, Err(Error::NotHere)));
    rig.driver.start(spec.clone()).await.expect("started");

    let pause = rig.driver.pause(spec.vm, LONG).await.expect("paused");
    assert_eq!(rig.instance(spec.vm).await.state, InstanceState::Paused);
    let second = rig.driver.pause(spec.vm, LONG).await;
    assert!(matches!(second, Err(Error::Refused(_))), "one at a time");
    // As when the daemon is killed: the kernel closes its connections.
    drop(pause);
    rig.until(spec.vm, |state| *state == InstanceState::Running).await;

    let mut limit = Duration::from_millis(50);
    let pause = loop {
        match rig.driver.pause(spec.vm, limit).await {
            Ok(pause) => break pause,
            // On a busy machine, the time may be over before the guest stands still.
            Err(error) => assert!(limit < PATIENCE, "{error}"),
        }
        rig.until(spec.vm, |state| *state == InstanceState::Running).await;
        limit *= 2;
    };
    rig.until(spec.vm, |state| *state == InstanceState::Running).await;
    assert!(!pause.end(), "it says that the guest ran on before");

    let pause = rig.driver.pause(spec.vm, LONG).await.expect("paused");
    assert!(pause.end());
    rig.until(spec.vm, |state| *state == InstanceState::Running).await;
    rig.driver.stop(spec.vm, holm_model::vm::StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(spec.vm);
}

#[tokio::test]
async fn snapshot_of_a_running_guests_disk_leaves_it_running_and_no_file() {
    let Some(rig) = Rig::real("snapshot").await else { return };
    let mut spec = rig.spec(Variant::Banner);
    spec.disk_gib = 1;
    rig.driver.start(spec.clone()).await.expect("started");
    let disk =
        std::fs::OpenOptions::new().write(true).open(rig.driver.storage().root_path(spec.vm)).expect("disk");
    disk.write_all_at(b"what the guest wrote", 700 << 20).expect("written");
    // The log of the console is made with the first output.
    rig.until_printed(spec.vm, "Holm test guest").await;
    let files = || std::fs::read_dir(rig.vm_dir(spec.vm)).expect("list").count();
    let before = files();
    let progress = Arc::new(Progress::default());
    let (storage, disks) = (rig.driver.storage(), [spec.vm.into()]);
    let taken = storage.capture(&rig.driver, spec.vm, spec.epoch, &disks, LONG, Arc::clone(&progress)).await;
    let snapshot = taken.expect("taken");
    disk.write_all_at(b"what comes later....", 700 << 20).expect("written");
    let mut read = [0; 20];
    snapshot.disks[0]
        .file
        .as_ref()
        .expect("there is a disk")
        .read_exact_at(&mut read, 700 << 20)
        .expect("read");
    assert_eq!(&read, b"what the guest wrote");
    snapshot.check().expect("a copy does not change");
    assert_eq!(files(), before);
    rig.until(spec.vm, |state| *state == InstanceState::Running).await;
    rig.driver.stop(spec.vm, holm_model::vm::StopMode::Force).await.expect("stopped");
}

#[tokio::test]
async fn snapshot_that_cannot_fit_its_limit_is_refused_before_the_pause() {
    let Some(rig) = Rig::real("pause estimate").await else { return };
    let mut spec = rig.spec(Variant::Banner);
    spec.disk_gib = 200;
    rig.driver.start(spec.clone()).await.expect("started");
    let disk =
        std::fs::OpenOptions::new().write(true).open(rig.driver.storage().root_path(spec.vm)).expect("disk");
    disk.write_all_at(&vec![7; 4 << 20], 100 << 30).expect("written");
    // A capture that got as far as its pause would fail with another error.
    let pause = rig.driver.pause(spec.vm, LONG).await.expect("paused");
    let (limit, progress) = (Duration::from_nanos(1), Arc::new(Progress::default()));
    let (storage, disks) = (rig.driver.storage(), [spec.vm.into()]);
    let taken = storage.capture(&rig.driver, spec.vm, spec.epoch, &disks, limit, Arc::clone(&progress)).await;
    match taken {
        Ok(_) => skip("pause estimate", "this file system clones files and needs no pause"),
        Err(storage::Error::WouldTakeTooLong { .. }) => {
            assert!(progress.done_bytes.load(Ordering::Relaxed) <= 1 << 20, "refused after the first piece");
        }
        Err(other) => panic!("{other}"),
    }
    drop(pause);
    rig.driver.stop(spec.vm, holm_model::vm::StopMode::Force).await.expect("stopped");
}

#[tokio::test]
async fn pause_is_refused_while_the_vmm_has_not_answered_an_earlier_one() {
    let Some(rig) = Rig::real("late pause").await else { return };
    let spec = rig.spec(Variant::Banner);
    rig.driver.start(spec.clone()).await.expect("started");
    let vmm = rig.processes(spec.vm).1;
    signal(vmm, libc::SIGSTOP);
    rig.until(spec.vm, |state| *state != InstanceState::Running).await;
    assert!(rig.driver.pause(spec.vm, Duration::from_millis(50)).await.is_err());

    let second = rig.driver.pause(spec.vm, LONG).await;
    signal(vmm, libc::SIGCONT);
    assert!(matches!(second, Err(Error::Refused(why)) if why.contains("an earlier pause")));

    rig.until(spec.vm, |state| *state == InstanceState::Running).await;
    rig.driver.stop(spec.vm, holm_model::vm::StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(spec.vm);
}

#[tokio::test]
async fn several_disks_are_captured_in_one_pause_and_a_paused_guest_stays_paused() {
    for (mkfs, can_reflink) in [("mkfs.ext4", false), ("mkfs.xfs", true)] {
        let Some(mut rig) = Rig::real("several disks").await else { return };
        if let Err(reason) = rig.put_vms_on(mkfs, 320 << 20) {
            return skip("several disks", reason);
        }
        let mut spec = rig.spec(Variant::Banner);
        spec.disk_gib = 1;
        rig.driver.start(spec.clone()).await.expect("started");
        let (storage, disks) = (rig.driver.storage(), [spec.vm.into(), DiskId(uuid::Uuid::from_u128(2))]);
        storage.ensure_volume(disks[1], 1).expect("volume");
        let capture = |count: usize| {
            storage.capture(&rig.driver, spec.vm, spec.epoch, &disks[..count], LONG, Arc::default())
        };

        assert_eq!(capture(2).await.expect("captured").disks.len(), 2);
        rig.until(spec.vm, |state| *state == InstanceState::Running).await;
        let pause = rig.driver.pause(spec.vm, LONG).await.expect("paused");
        assert_eq!(capture(2).await.expect("captured").paused, Duration::ZERO);
        assert!(pause.end(), "the capture has not ended the pause");
        rig.until(spec.vm, |state| *state == InstanceState::Running).await;

        // A VMM that cannot pause shows which captures need a pause.
        let vmm = rig.processes(spec.vm).1;
        signal(vmm, libc::SIGSTOP);
        let limit = Duration::from_secs(1);
        let both = storage.capture(&rig.driver, spec.vm, spec.epoch, &disks, limit, Arc::default()).await;
        let only_root = if can_reflink { capture(1).await.map(drop) } else { Ok(()) };
        signal(vmm, libc::SIGCONT);
        assert!(
            matches!(both, Err(storage::Error::Pause(_) | storage::Error::WouldTakeTooLong { .. })),
            "{both:?}"
        );
        only_root.expect("one reflink needs no pause");

        rig.driver.stop(spec.vm, holm_model::vm::StopMode::Force).await.expect("stopped");
        std::fs::remove_file(storage.root_path(spec.vm)).expect("lost");
        // Only the cluster state can tell a lost disk from one that was never created.
        let captured = capture(2).await.expect("captured");
        assert_eq!(captured.disks.iter().map(|disk| disk.file.is_some()).collect::<Vec<_>>(), [false, true]);
    }
}
