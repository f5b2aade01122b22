//! The files of a replicated VM, which belong to no epoch. DRBD is not involved.

use holm_model::{Epoch, Revision, VolumeId};
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{self, DiskFormat, LocalVolume, StartSpec, WantedHardware};
use holm_vmm::storage::Error;

use super::host::{Host, PLACED, ROOT, SNAPSHOT, VM, VOLUME, content};

fn host(byte: u8) -> (tempfile::TempDir, Host) {
    let dir = tempfile::tempdir().expect("directory");
    let host = Host::with_copy(dir.path(), byte);
    (dir, host)
}

fn replicated(epoch: u64) -> StartSpec {
    StartSpec { is_replicated: true, epoch: Epoch(Revision(epoch)), disk_gib: 1, ..crate::spec(1) }
}

fn disks(host: &Host) -> [Option<(u8, u64)>; 2] {
    [ROOT, VOLUME].map(|disk| host.content(VM, disk))
}

async fn end_epoch(host: &Host, epoch: Epoch) {
    host.driver.release(VM, epoch).await.expect("released");
    host.driver.delete_disks(VM, crate::any_disposal()).await.expect("deleted");
    host.driver.forget(VM, crate::any_disposal()).await.expect("forgotten");
}

#[tokio::test]
async fn copy_is_captured_without_a_directory_of_the_vm() {
    let (_dir, host) = host(1);
    assert!(host.driver.vms().await.expect("list").is_empty());
    assert_eq!(host.storage.root_path(VM), host.copy_dir().join("root.img"));
    let captured = host.capture().await.expect("captured");
    assert_eq!(captured.disks[0].file.as_ref().map(content), Some((1, 1)));
}

#[tokio::test]
async fn copy_is_raw_whatever_its_guest_writes() {
    let (_dir, host) = host(1);
    std::fs::write(host.storage.root_path(VM), b"QFI\xfb").expect("header");
    assert_eq!(host.capture().await.expect("captured").disks[0].format, DiskFormat::Raw);
}

#[tokio::test]
async fn copy_outlives_every_epoch() {
    let (_dir, host) = host(1);
    host.snapshot().await.expect("snapshot");
    host.driver.start(replicated(8)).await.expect("a new epoch replaces that of the snapshot");
    host.driver.kill(VM).await.expect("killed");
    end_epoch(&host, Epoch(Revision(8))).await;
    assert!(!host.root.join(VM.to_string()).exists());
    assert_eq!(disks(&host), [Some((1, 1)); 2]);
    assert_eq!(host.snapshot_content(), Some(vec![(1, 1); 2]));
}

#[tokio::test]
async fn restore_replaces_the_files_of_the_copy() {
    let (_dir, host) = host(1);
    host.snapshot().await.expect("snapshot");
    host.fill(2);
    host.restore(PLACED, 2).expect("restored");
    end_epoch(&host, PLACED.epoch).await;
    assert_eq!(disks(&host), [Some((1, 2)); 2]);
}

#[tokio::test]
async fn interrupted_replacement_is_completed_after_its_epoch() {
    let ((_dir, host), (_new_dir, new)) = (host(1), host(2));
    host.storage.commit(PLACED, Default::default(), &crate::any_disposal()).expect("epoch");
    // The volume has been replaced, and the root disk is still in the journal.
    let journal = host.copy_dir().join("committed");
    std::fs::create_dir(&journal).expect("journal");
    std::fs::rename(new.storage.root_path(VM), journal.join("root.img")).expect("root disk");
    std::fs::rename(new.storage.volume_path(VOLUME), host.storage.volume_path(VOLUME)).expect("volume");
    end_epoch(&host, PLACED.epoch).await;
    assert_eq!(host.content(VM, ROOT), Some((1, 1)), "the end of the epoch changes nothing");
    host.storage.settle(VM).expect("settled");
    assert_eq!(disks(&host), [Some((2, 1)); 2]);
}

#[tokio::test]
async fn hardware_changes_leave_the_files_of_a_copy_alone() {
    let (_dir, host) = host(1);
    let volume = LocalVolume { id: VolumeId(VOLUME.0), name: "data".into(), size_gib: 2, kept_serial: None };
    let wanted =
        WantedHardware { disk_gib: 2, local_volumes: vec![volume.clone()], ..replicated(7).hardware() };
    host.driver.reconfigure(VM, wanted.clone()).await.expect("while it is off");
    host.driver.start(StartSpec { local_volumes: vec![volume], ..replicated(7) }).await.expect("started");
    host.driver.reconfigure(VM, wanted).await.expect("while it runs");
    assert_eq!(disks(&host), [Some((1, 1)); 2]);
}

#[tokio::test]
async fn plain_run_waits_until_the_copy_is_dissolved() {
    let (_dir, host) = host(1);
    let refused = host.driver.start(crate::spec(1)).await;
    assert!(matches!(refused, Err(hypervisor::Error::NotYet(_))), "{refused:?}");
}

#[tokio::test]
async fn snapshot_reaches_the_other_copy_completely_or_not_at_all() {
    let ((_from_dir, from), (_to_dir, to)) = (host(1), host(2));
    from.snapshot().await.expect("snapshot");
    let mut packed = Vec::new();
    from.storage.pack_snapshot(VM, SNAPSHOT, &mut packed).expect("packed");
    assert!(packed.len() < 1 << 20, "{} bytes for two sparse disks", packed.len());
    for length in [0, 10, packed.len() / 4, packed.len() - 4] {
        let stored = to.storage.store_snapshot(VM, SNAPSHOT, &mut &packed[..length]);
        assert!(matches!(stored, Err(Error::Io(_))), "{length}: {stored:?}");
        assert!(to.storage.snapshots(VM).expect("list").is_empty());
    }
    to.storage.store_snapshot(VM, SNAPSHOT, &mut &packed[..]).expect("stored");
    assert_eq!(to.snapshot_content(), Some(vec![(1, 1); 2]));
    to.storage.delete_snapshot(VM, SNAPSHOT, &crate::any_disposal()).expect("deleted");
    assert_eq!(to.snapshot_content(), None);

    std::fs::remove_dir_all(to.copy_dir()).expect("removed");
    assert!(matches!(to.storage.store_snapshot(VM, SNAPSHOT, &mut &packed[..]), Err(Error::Moved)));
}
