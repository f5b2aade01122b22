//! Broken links, damaged data, power cuts and a full destination.

use super::super::host::{Mounted, SNAPSHOT};
use super::*;

const INCOMPLETE: &str = "the VM's disks have not been copied to this node completely";

async fn assert_does_not_start(to: &Host) {
    let refusal = start_refusal(to).await.expect("refused");
    assert!(refusal.contains(INCOMPLETE), "{refusal}");
}

/// Offsets in the handshake, in headers and in data.
fn offsets(end: u64) -> impl Iterator<Item = u64> {
    let all = (0..1200).step_by(97).chain((1200..end).step_by(end as usize / 12));
    all.step_by(if holm_testing::is_full_run() { 1 } else { 3 })
}

#[tokio::test]
async fn transfer_resumes_after_a_cut_at_any_offset() {
    for file_system in FILE_SYSTEMS {
        let Some(disk) = Mounted::new("transfer_resumes_after_a_cut_at_any_offset", file_system) else {
            continue;
        };
        let from = Host::with_vm(&disk.root().join("source"), 1);
        from.snapshot().await.expect("snapshot");
        write(&open_root(&from), 100 * KIB, 300 * KIB, 0);
        let whole = Host::open(&disk.root().join("whole"));
        let total_bytes = transfer(&from, &whole, Fault::None).await.expect("transferred");
        for offset in offsets(total_bytes) {
            let to = Host::open(&disk.root().join(offset.to_string()));
            let error = transfer(&from, &to, Fault::Cut(offset)).await.expect_err("cut");
            assert!(error.is_interruption(), "{file_system:?} at {offset}: {error}");
            if vm_file(&to, "epoch.json").exists() {
                assert_does_not_start(&to).await;
            }
            let (from, to) = (Host::open(&from.root), Host::open(&to.root));
            let sent_bytes = transfer(&from, &to, Fault::None).await.expect("resumed");
            assert_same(&from, &to);
            // Only the message that was cut is sent twice, and pieces that it shares with others.
            assert!(
                offset + sent_bytes <= total_bytes + 400 * KIB,
                "{file_system:?} at {offset}: {sent_bytes}"
            );
        }
    }
}

#[tokio::test]
async fn damaged_bit_is_noticed_at_any_offset() {
    let dir = memory_dir();
    let from = Host::with_vm(&dir.path().join("source"), 1);
    for offset in (12..60).step_by(3).chain(offsets(FILLED_BYTES).skip(1)) {
        let to = Host::open(&dir.path().join(offset.to_string()));
        let (sender, receiving) = open(&from, &to, false, Fault::FlipBit(offset)).await;
        let sent = async { sender?.finish().await }.await;
        assert!(sent.is_err_and(|error| error.is_interruption()), "at {offset}");
        let received = receiving.await.expect("joined");
        assert!(matches!(received, Err(Error::Damaged)), "at {offset}: {received:?}");
        transfer(&from, &to, Fault::None).await.expect("resumed");
        assert_same(&from, &to);
    }
}

#[tokio::test]
async fn resumed_transfer_repairs_and_removes_outdated_files() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    from.snapshot().await.expect("snapshot");
    let (sender, receiving) = open(&from, &to, false, Fault::None).await;
    sender.expect("opened").round().await.expect("round");
    receiving.await.expect("joined").expect_err("the sender was dropped");
    write(&open_root(&to), 4 * KIB, 1, 0);
    write(&open_root(&to), 50 * MIB, 4 * KIB, 0);
    from.storage.delete_snapshot(VM, SNAPSHOT, &crate::any_disposal()).expect("deleted");
    assert_eq!(transfer(&from, &to, Fault::None).await.expect("resumed"), 64 * KIB);
    assert_same(&from, &to);
}

#[tokio::test]
async fn power_cut_loses_only_data_that_was_not_confirmed() {
    for file_system in [FileSystem::Ext4, FileSystem::Xfs] {
        let Some(mut disk) = Mounted::new("power_cut_loses_only_data_that_was_not_confirmed", file_system)
        else {
            continue;
        };
        let dir = memory_dir();
        let (from, to) = hosts(dir.path(), &disk.root());
        File::open(disk.disk.mount_point()).and_then(|root| Ok(nix::unistd::syncfs(root)?)).expect("synced");
        let mut power_cut = |keeps_names: bool| {
            if keeps_names { disk.disk.cut_after_journal() } else { disk.disk.cut() }.expect("cut");
            disk.disk.unmount().and_then(|()| disk.disk.mount()).expect("mounted again");
        };
        transfer(&from, &to, Fault::Cut(700 * KIB)).await.expect_err("cut");
        power_cut(true);
        assert_does_not_start(&to).await;

        let (sender, receiving) = open(&from, &to, false, Fault::None).await;
        sender.expect("opened").round().await.expect("round");
        receiving.await.expect("joined").expect_err("the sender was dropped");
        power_cut(false);
        assert_does_not_start(&to).await;

        write(&open_root(&from), 50 * MIB, 8 * KIB, 0);
        assert_eq!(transfer(&from, &to, Fault::None).await.expect("resumed"), 8 * KIB, "{file_system:?}");
        power_cut(false);
        assert_same(&from, &to);
        assert_eq!(start_refusal(&to).await, None);
    }
}

#[tokio::test]
async fn full_destination_refuses_with_its_reason() {
    for file_system in FILE_SYSTEMS {
        let Some(disk) = Mounted::new("full_destination_refuses_with_its_reason", file_system) else {
            continue;
        };
        let dir = memory_dir();
        let (from, to) = hosts(dir.path(), &disk.root());
        let filling = File::create(disk.root().join("filling")).expect("file");
        let leave_above_floor = |bytes: u64| {
            let space = holm_vmm::host::disk_space(&to.root).expect("space");
            let len = space.free_bytes - space.total_bytes / 10 - bytes;
            fallocate(&filling, FallocateFlags::empty(), 0, len as i64).expect("filled");
            filling.sync_all().expect("synced");
        };
        let assert_full = |error: Error| {
            assert!(error.to_string().starts_with("no space left: "), "{file_system:?}: {error}");
            assert!(!error.is_interruption());
        };
        leave_above_floor(12 * MIB);
        let root = open_root(&from);
        write(&root, 8 * MIB, 24 * MIB, 0);
        assert_full(open(&from, &to, true, Fault::None).await.0.err().expect("refused early"));
        assert!(!vm_file(&to, "epoch.json").exists());

        punch(&root, 8 * MIB, 24 * MIB);
        let mut sender = open(&from, &to, true, Fault::None).await.0.expect("opened");
        sender.round().await.expect("round");
        write(&root, 8 * MIB, 24 * MIB, 0);
        assert_full(sender.finish().await.expect_err(&format!("{file_system:?} is full")));
        assert!(holm_vmm::disk_floor::has_space(&to.root), "{file_system:?}");
        assert_does_not_start(&to).await;
    }
}

#[tokio::test]
async fn newer_connection_supersedes_one_that_hangs() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    let (sender, hanging) = open(&from, &to, false, Fault::Hang(300 * KIB)).await;
    let mut sender = sender.expect("opened");
    let sending = tokio::spawn(async move { sender.finish().await });
    transfer(&from, &to, Fault::None).await.expect("transferred");
    assert!(matches!(hanging.await, Ok(Err(Error::Superseded))));
    assert!(sending.await.expect("joined").is_err_and(|error| error.is_interruption()));
    assert_same(&from, &to);
}

#[tokio::test]
async fn dropped_round_closes_the_link() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    let (sender, receiving) = open(&from, &to, true, Fault::None).await;
    let mut sender = sender.expect("opened");
    assert!(futures::FutureExt::now_or_never(sender.round()).is_none());
    assert!(receiving.await.expect("joined").is_err_and(|error| error.is_interruption()));
    assert!(matches!(sender.finish().await, Err(Error::Closed)));
}

#[tokio::test]
#[ignore = "slow: waits 30 s for the deadline"]
async fn idle_link_stays_open_and_silent_link_ends() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    let mut idle = open(&from, &to, true, Fault::None).await.0.expect("opened");
    let (_near, far) = link(Fault::None);
    let silent = receive(&Host::open(&dir.path().join("other")), RESERVED, far);
    assert!(matches!(silent.await, Ok(Err(Error::Silent(_)))));
    idle.finish().await.expect("keep-alives have kept the link open");
}
