//! Snapshots, restores and volumes without faults.

use std::os::unix::fs::{FileExt, MetadataExt};
use std::sync::Arc;

use holm_harness::disk::FileSystem;
use holm_model::vm::StopMode;
use holm_model::{Epoch, Revision};
use holm_testing::{skip, skips_without};
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{DiskFormat, StartSpec};
use holm_vmm::storage::{Captured, Error, Placement, Progress, Target};

use super::host::{Host, Mounted, PLACED, ROOT, SNAPSHOT, VM, VOLUME};

fn host() -> (tempfile::TempDir, Host) {
    let dir = tempfile::tempdir().expect("directory");
    let host = Host::with_vm(dir.path(), 1);
    (dir, host)
}

#[tokio::test]
async fn snapshot_of_a_running_vm_restores_on_every_file_system() {
    for (file_system, can_reflink) in
        [(FileSystem::Ext4, false), (FileSystem::Xfs, true), (FileSystem::Btrfs, true)]
    {
        let Some(mounted) = Mounted::new("snapshot of a running VM", file_system) else { continue };
        let host = Host::with_vm(&mounted.root(), 1);
        let cost = host.storage.cost(VM, &[ROOT, VOLUME]).expect("cost");
        assert_eq!((cost.data_bytes >> 20, cost.can_reflink), (1, can_reflink), "{file_system:?}");
        host.driver.start(crate::spec(1)).await.expect("started");
        host.snapshot().await.expect("snapshot");
        host.fill(2);
        assert!(matches!(host.restore(PLACED, 1), Err(Error::Running)));
        assert_eq!(host.content(VM, ROOT), Some((2, 1)));
        host.driver.stop(VM, StopMode::Force).await.expect("stopped");
        host.restore(PLACED, 1).expect("restored");
        assert_eq!([host.content(VM, ROOT), host.content(VM, VOLUME)], [Some((1, 1)); 2]);
        host.fill(3);
        host.snapshot().await.expect("the first snapshot stays");
        assert_eq!(host.snapshot_content(), Some(vec![(1, 1); 2]), "{file_system:?}");
    }
}

#[tokio::test]
async fn fragmented_disk_is_cloned_in_ranges_or_else_at_once() {
    let Some(mounted) = Mounted::new("snapshot of a fragmented disk", FileSystem::Xfs) else { return };
    let host = Host::with_vm(&mounted.root(), 1);
    host.driver.start(crate::spec(1)).await.expect("started");
    let disk = std::fs::File::options().write(true).open(host.storage.root_path(VM)).expect("disk");
    let places = || (0..6_000).map(|block| (1 << 20) + block * 8192);
    let capture = async |limit| {
        let progress = Arc::new(Progress::default());
        let captured =
            host.storage.capture(&host.driver, VM, PLACED.epoch, &[ROOT], limit, progress.clone()).await;
        (captured.expect("captured").disks.remove(0).file.expect("file"), progress.bytes().0 > 0)
    };
    assert!(!capture(std::time::Duration::from_secs(600)).await.1, "few extents need no ranges");
    for (byte, limit_s) in [(5, 600), (6, 0)] {
        places().for_each(|at| disk.write_all_at(&[byte; 4096], at).expect("written"));
        let (copy, used_ranges) = capture(std::time::Duration::from_secs(limit_s)).await;
        assert!(used_ranges);
        for at in places() {
            let mut read = [9; 2];
            copy.read_exact_at(&mut read, at + 4095).expect("read");
            assert_eq!(read, [byte, 0]);
        }
    }
}

#[tokio::test]
async fn snapshot_copies_a_disk_that_cannot_be_reflinked() {
    let Some(mounted) = Mounted::new("snapshot without a reflink", FileSystem::Btrfs) else { return };
    let host = Host::with_vm(&mounted.root(), 1);
    // btrfs shares no blocks between a file with checksums and one without. Only an empty file can lose them.
    let root = host.storage.root_path(VM);
    std::fs::remove_file(&root).expect("removed");
    std::fs::File::create(&root).expect("created");
    if skips_without("snapshot without a reflink", &["chattr"]) {
        return;
    }
    if !std::process::Command::new("chattr")
        .arg("+C")
        .arg(&root)
        .status()
        .is_ok_and(|status| status.success())
    {
        skip("snapshot without a reflink", "chattr +C does not work");
        return;
    }
    host.storage.grow_root(VM, 1).expect("grown");
    host.fill(2);
    host.snapshot().await.expect("snapshot");
    assert_eq!(host.snapshot_content(), Some(vec![(2, 1); 2]));
}

#[tokio::test]
async fn vm_is_deleted_without_a_free_byte() {
    for file_system in [FileSystem::Ext4, FileSystem::Xfs] {
        let Some(mounted) = Mounted::new("deletion without a free byte", file_system) else { continue };
        let host = Host::with_vm(&mounted.root(), 1);
        mounted.disk.fill().expect("filled");
        host.driver.release(VM, PLACED.epoch).await.expect("released");
        host.driver.delete_disks(VM, crate::any_disposal()).await.expect("deleted");
        host.driver.forget(VM, crate::any_disposal()).await.expect("forgotten");
        assert_eq!(host.storage.vms().expect("list"), [], "{file_system:?}");
    }
}

#[tokio::test]
async fn snapshots_are_read_only_and_end_with_the_disks_of_their_epoch() {
    for is_deleted in [true, false] {
        let (dir, host) = host();
        host.snapshot().await.expect("snapshot");
        assert_eq!(host.storage.snapshots(VM).expect("list"), [SNAPSHOT]);
        let snapshots = dir.path().join(VM.to_string()).join("snapshots");
        let file = snapshots.join(SNAPSHOT.to_string()).join(format!("{VOLUME}.img"));
        assert_eq!(
            [snapshots, file].map(|path| path.metadata().expect("exists").mode() & 0o777),
            [0o700, 0o400]
        );
        let late = host.capture().await.expect("captured");
        if is_deleted {
            host.driver.release(VM, PLACED.epoch).await.expect("released");
            host.driver.delete_disks(VM, crate::any_disposal()).await.expect("deleted");
        } else {
            let start = || host.driver.start(StartSpec { epoch: Epoch(Revision(8)), ..crate::spec(1) });
            assert!(start().await.is_err(), "a new epoch does not remove the disks of another");
            assert_eq!(host.content(VM, ROOT), Some((1, 1)));
            host.driver.release(VM, PLACED.epoch).await.expect("released");
            host.driver.forget(VM, crate::any_disposal()).await.expect("forgotten");
            start().await.expect("started");
        }
        let kept = host.storage.keep_snapshot(PLACED, SNAPSHOT, late, &Progress::default());
        assert!(matches!(kept, Err(Error::Moved)), "{kept:?}");
        assert_eq!((host.disk_files(), host.storage.volumes().expect("list")), (1, vec![VOLUME]));
    }
}

#[tokio::test]
async fn commit_is_refused_for_an_epoch_that_has_ended() {
    let (_dir, host) = host();
    host.snapshot().await.expect("snapshot");
    host.fill(2);
    assert!(matches!(host.restore(Placement { epoch: Epoch(Revision(6)), ..PLACED }, 1), Err(Error::Moved)));
    host.driver.release(VM, PLACED.epoch).await.expect("released");
    assert!(matches!(host.restore(PLACED, 1), Err(Error::Moved)));
    assert_eq!(host.content(VM, ROOT), Some((2, 1)));
    assert!(host.restore(Placement { epoch: Epoch(Revision(8)), ..PLACED }, 1).is_err());
    assert_eq!((host.content(VM, ROOT), host.snapshot_content()), (Some((2, 1)), Some(vec![(1, 1); 2])));
}

#[tokio::test]
async fn start_completes_a_decided_replacement() {
    let (dir, host) = host();
    let journal = dir.path().join(VM.to_string()).join("committed");
    std::fs::create_dir(&journal).expect("journal");
    std::fs::File::create(journal.join(format!("{VOLUME}.img")))
        .and_then(|file| file.set_len(2 << 30))
        .expect("disk");
    host.driver.start(crate::spec(1)).await.expect("started");
    assert_eq!((host.content(VM, VOLUME), journal.exists()), (Some((0, 2)), false));
}

#[tokio::test]
async fn restore_never_removes_a_root_disk() {
    let dir = tempfile::tempdir().expect("directory");
    let host = Host::open(dir.path());
    host.snapshot().await.expect("snapshot");
    host.driver.start(crate::spec(1)).await.expect("started");
    host.driver.stop(VM, StopMode::Force).await.expect("stopped");
    let host = Host::with_vm(dir.path(), 1);
    // The caller must give the image in place of a root disk that the snapshot lacks.
    assert!(matches!(host.restore(PLACED, 2), Err(Error::MissingDisk(ROOT))));
    assert_eq!([host.content(VM, ROOT), host.content(VM, VOLUME)], [Some((1, 1)); 2]);
}

#[tokio::test]
async fn copy_of_a_stopped_vm_is_refused_if_it_changes_is_cancelled_or_does_not_fit() {
    let Some(mounted) = Mounted::new("refused copies", FileSystem::Ext4) else { return };
    let host = Host::with_vm(&mounted.root(), 1);
    let keep =
        |captured, progress: &Progress| host.storage.keep_snapshot(PLACED, SNAPSHOT, captured, progress);
    let captured = host.capture().await.expect("captured");
    host.storage.grow_root(VM, 2).expect("grown");
    assert!(matches!(keep(captured, &Progress::default()), Err(Error::Changed)));

    let cancelled = Arc::new(Progress::default());
    drop(cancelled.cancel_on_drop());
    assert!(matches!(keep(host.capture().await.expect("captured"), &cancelled), Err(Error::Cancelled)));

    let root = std::fs::OpenOptions::new().write(true).open(host.storage.root_path(VM)).expect("disk");
    nix::fcntl::fallocate(&root, nix::fcntl::FallocateFlags::empty(), 1 << 30, 180 << 20).expect("allocated");
    assert!(matches!(host.snapshot().await, Err(Error::NoSpace(_))));
    host.driver.start(crate::spec(1)).await.expect("started");
    assert!(matches!(host.snapshot().await, Err(Error::NoSpace(_))));
    assert_eq!(host.disk_files(), 2);
}

#[tokio::test]
async fn disks_never_shrink_and_volumes_are_deleted_on_request() {
    let (_dir, host) = host();
    for size_gib in [3, 2] {
        host.storage.ensure_volume(VOLUME, size_gib).expect("volume");
        host.storage.grow_root(VM, size_gib).expect("root disk");
    }
    assert_eq!([host.content(VM, ROOT), host.content(VM, VOLUME)], [Some((1, 3)); 2]);
    host.snapshot().await.expect("snapshot");
    assert!(matches!(host.restore(PLACED, 2), Err(Error::TooSmall { size_gib: 2, .. })));
    for _ in 0..2 {
        host.storage.delete_volume(VOLUME, &crate::any_disposal()).expect("deleted");
        assert_eq!(host.storage.volumes().expect("list"), []);
    }
}

#[tokio::test]
async fn qcow2_root_disk_is_restored_unchanged_and_does_not_grow() {
    let (dir, host) = host();
    let image = dir.path().join("image");
    let file = std::fs::File::create(&image).expect("image");
    file.set_len(3 << 16).expect("length");
    for (at, field) in
        [(0, u32::from_be_bytes(*b"QFI\xfb")), (4, 3), (20, 16), (28, 1 << 30), (36, 2), (44, 1 << 16)]
    {
        file.write_all_at(&field.to_be_bytes(), at).expect("header");
    }
    let source = Captured::of_image(ROOT, &image, DiskFormat::Qcow2).expect("image");
    let target = Target { disk: ROOT, from: ROOT, size_gib: 1 };
    let staged = host.storage.stage(VM, &source, &[target], &Progress::default()).expect("staged");
    host.storage.commit(PLACED, staged, &crate::any_disposal()).expect("committed");
    host.snapshot().await.expect("snapshot");
    host.restore(PLACED, 1).expect("restored");
    host.storage.grow_root(VM, 1).expect("it has this size");
    assert!(matches!(host.storage.grow_root(VM, 2), Err(Error::Qcow2)));
    assert!(
        std::fs::read(host.storage.root_path(VM)).expect("disk") == std::fs::read(&image).expect("image")
    );
}
