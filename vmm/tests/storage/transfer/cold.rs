//! Transfers of a stopped VM.

use holm_model::SnapshotId;
use holm_vmm::Hypervisor;
use holm_vmm::storage::Progress;
use uuid::Uuid;

use super::super::host::{Mounted, SNAPSHOT};
use super::*;

#[tokio::test]
async fn all_files_arrive_with_their_holes_and_modes() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    from.snapshot().await.expect("snapshot");
    from.fill(2);
    from.storage.record_detachment(VM, Revision(5)).expect("recorded");
    std::fs::create_dir(vm_file(&from, "rescue")).expect("directory");
    let modes = [
        ("seed.img", 0o600),
        ("kernel", 0o444),
        ("console.log", 0o644),
        ("console.log.1", 0o644),
        ("rescue/root.img", 0o600),
        ("rescue/kernel", 0o444),
        ("rescue/image.json", 0o600),
    ];
    for (name, _) in modes {
        std::fs::write(vm_file(&from, name), name).expect("written");
    }

    transfer(&from, &to, Fault::None).await.expect("transferred");
    assert_eq!(contents(&to).len(), 12);
    assert_same(&from, &to);
    let snapshot = format!("snapshots/{SNAPSHOT}/{VOLUME}.img");
    for (name, mode) in
        modes.into_iter().chain([("root.img", 0o600), ("snapshots", 0o700), (&*snapshot, 0o400)])
    {
        assert_eq!(vm_file(&to, name).metadata().expect("metadata").mode() & 0o777, mode, "{name}");
    }
    assert!(allocated_bytes(&to.storage.root_path(VM)) < MIB);
    for host in [&from, &to] {
        assert_eq!(host.storage.transferred_volumes(VM).expect("list"), [VOLUME]);
    }
    assert_eq!(start_refusal(&to).await, None);
    assert_eq!(to.content(VM, super::super::host::ROOT), Some((2, 1)), "the start keeps the disk");
}

#[tokio::test]
async fn vm_that_never_started_arrives_without_disks() {
    let dir = memory_dir();
    let [from, to] = ["source", "destination"].map(|name| Host::open(&dir.path().join(name)));
    assert_eq!(transfer(&from, &to, Fault::None).await.expect("transferred"), 0);
    assert!(contents(&to).is_empty());
    assert_eq!(start_refusal(&to).await, None);
}

#[tokio::test]
async fn pending_replacement_of_disks_is_completed_first() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    std::fs::create_dir(vm_file(&from, "committed")).expect("journal");
    std::fs::write(vm_file(&from, "committed/root.img"), "restored").expect("written");
    transfer(&from, &to, Fault::None).await.expect("transferred");
    assert_eq!(std::fs::read(to.storage.root_path(VM)).expect("disk"), b"restored");
}

#[tokio::test]
async fn snapshots_share_their_data_on_a_destination_with_reflinks() {
    let name = "snapshots_share_their_data_on_a_destination_with_reflinks";
    let Some(destination) = Mounted::new(name, FileSystem::Xfs) else { return };
    for file_system in FILE_SYSTEMS {
        let Some(source) = Mounted::new(name, file_system) else { continue };
        let (from, to) = hosts(&source.root(), &destination.root().join(format!("{file_system:?}")));
        let root = open_root(&from);
        write(&root, 8 * MIB, 8 * MIB, 0);
        for number in 1..=3 {
            let captured = from.capture().await.expect("captured");
            let id = SnapshotId(Uuid::from_u128(100 + u128::from(number)));
            from.storage.keep_snapshot(PLACED, id, captured, &Progress::default()).expect("snapshot");
            write(&root, (8 + number) * MIB, 64 * KIB, number);
            punch(&root, (12 + number) * MIB, 64 * KIB);
        }
        let free_bytes = || holm_vmm::host::disk_space(&to.root).expect("space").free_bytes;
        let before = free_bytes();
        let sent_bytes = transfer(&from, &to, Fault::None).await.expect("transferred");
        assert_same(&from, &to);
        assert!(sent_bytes < FILLED_BYTES + 9 * MIB, "{file_system:?}: {sent_bytes}");
        assert!(before.saturating_sub(free_bytes()) < 18 * MIB, "{file_system:?}: four copies take 36 MiB");
    }
}

#[tokio::test]
async fn complete_disks_are_confirmed_only_for_an_unchanged_source() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    assert_eq!(transfer(&from, &to, Fault::None).await.expect("transferred"), FILLED_BYTES);
    let complete = contents(&to);
    let (sender, receiving) = open(&from, &Host::open(&to.root), false, Fault::None).await;
    assert!(sender.expect("opened").is_complete());
    receiving.await.expect("joined").expect("complete");

    let outdated =
        "the VM may have written to its disks since their copy was completed. Start the migration again";
    let running = open(&from, &to, true, Fault::None).await.0.err().expect("refused");
    assert_eq!(running.to_string(), outdated);
    from.fill(2);
    // The clock of the file system may not have advanced yet.
    open_root(&from).set_modified(std::time::UNIX_EPOCH).expect("time");
    let changed = transfer(&from, &to, Fault::None).await.expect_err("refused");
    assert_eq!((changed.to_string().as_str(), changed.is_interruption()), (outdated, false));
    assert_eq!(contents(&to), complete);
}

#[tokio::test]
async fn stopped_vm_that_writes_during_the_transfer_does_not_complete() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    let mut sender = open(&from, &to, false, Fault::None).await.0.expect("opened");
    sender.round().await.expect("round");
    from.storage.grow_root(VM, 2).expect("grown");
    assert!(matches!(sender.finish().await, Err(Error::Changed)));
    assert!(start_refusal(&to).await.is_some());
}

#[tokio::test]
async fn volume_file_of_the_destination_is_never_replaced() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    to.storage.ensure_volume(VOLUME, 2).expect("volume");
    let error = transfer(&from, &to, Fault::None).await.expect_err("refused");
    assert!(error.to_string().starts_with("the destination already has a file for volume"), "{error}");
    assert!(!error.is_interruption());
    assert_eq!(to.content(VM, VOLUME), Some((0, 2)));
    assert_eq!(to.storage.transferred_volumes(VM).expect("list"), [], "the clean-up must not delete it");
}

#[tokio::test]
async fn vm_returns_only_after_its_old_volume_is_cleaned_up() {
    let dir = memory_dir();
    let (first, second) = hosts(dir.path(), dir.path());
    transfer(&first, &second, Fault::None).await.expect("transferred");
    second.fill(3);
    let back = async || {
        let (near, far) = link(Fault::None);
        let receiving = receive(&first, Placement { epoch: Epoch(Revision(20)), ..PLACED }, far);
        let departure =
            Departure { placement: RESERVED, volumes: vec![VOLUME], is_running: false, is_replicated: false };
        let sent = async {
            Sender::open(&second.storage, departure, near, Default::default()).await?.finish().await
        };
        (sent.await, receiving.await.expect("joined"))
    };
    let (sent, received) = back().await;
    assert!(sent.is_err_and(|error| error.is_interruption()));
    assert!(matches!(received, Err(Error::NotCleanedUp(VOLUME))), "{received:?}");

    first.driver.release(VM, PLACED.epoch).await.expect("released");
    first.storage.delete_volume(VOLUME, &crate::any_disposal()).expect("deleted");
    first.driver.forget(VM, crate::any_disposal()).await.expect("forgotten");
    back().await.0.expect("returned");
    assert_same(&second, &first);
}

#[tokio::test]
async fn released_or_replaced_epoch_receives_no_disks() {
    for released in [RESERVED.epoch, Epoch(Revision(13))] {
        let dir = memory_dir();
        let (from, to) = hosts(dir.path(), dir.path());
        to.driver.release(VM, released).await.expect("released");
        assert!(!transfer(&from, &to, Fault::None).await.expect_err("refused").is_interruption());
        assert!(contents(&to).is_empty());
    }
}
