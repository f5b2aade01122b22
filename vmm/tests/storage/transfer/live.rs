//! Transfers while a thread writes to the disks, as a guest would.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};

use super::super::host::Mounted;
use super::*;

/// Overwrites, fills holes, preallocates and discards, with and without alignment.
fn change(disk: &File, step: u64) {
    let random = step.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 20;
    let (at, len) = (random % 16_384 * 512, (1 + random / 16_384 % 40) * 512);
    match step % 16 {
        0 | 1 => punch(disk, at, 4 * len),
        2 => fallocate(disk, FallocateFlags::FALLOC_FL_KEEP_SIZE, at as i64, len as i64).expect("allocated"),
        3 => disk.write_all_at(&vec![0; len as usize], at).expect("written"),
        4 => disk.write_all_at(&vec![step as u8; 8 * len as usize], at).expect("written"),
        _ => write(disk, at, len, step),
    }
}

async fn migrate_while_writing(from: &Host, to: &Host) {
    let volume = OpenOptions::new().write(true).open(from.storage.volume_path(VOLUME)).expect("volume");
    let disks = [open_root(from), volume];
    write(&disks[0], MIB, 4 * MIB, 0);
    let (is_paused, steps) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let guest = std::thread::spawn({
        let (is_paused, steps) = (Arc::clone(&is_paused), Arc::clone(&steps));
        move || {
            while !is_paused.load(Ordering::Relaxed) {
                let step = steps.fetch_add(1, Ordering::Relaxed);
                change(&disks[(step % 3 % 2) as usize], step);
            }
        }
    });
    let more_writes = async || {
        let wanted = steps.load(Ordering::Relaxed) + 100;
        while steps.load(Ordering::Relaxed) < wanted && !guest.is_finished() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    // The first connection breaks, so the second one resumes with a running guest.
    let cut = async { open(from, to, true, Fault::Cut(2 * MIB)).await.0?.round().await };
    assert!(cut.await.is_err_and(|error| error.is_interruption()));
    let (sender, receiving) = open(from, to, true, Fault::None).await;
    let mut sender = sender.expect("opened");
    for _ in 0..3 {
        sender.round().await.expect("round");
        more_writes().await;
    }
    is_paused.store(true, Ordering::Relaxed);
    guest.join().expect("the guest has written");
    sender.finish().await.expect("finished");
    receiving.await.expect("joined").expect("received");
    assert_same(from, to);
}

#[tokio::test]
async fn every_write_and_discard_of_a_running_guest_arrives() {
    for file_system in FILE_SYSTEMS {
        let Some(disk) = Mounted::new("every_write_and_discard_of_a_running_guest_arrives", file_system)
        else {
            continue;
        };
        let (from, to) = hosts(&disk.root(), &disk.root());
        migrate_while_writing(&from, &to).await;
    }
}

#[tokio::test]
async fn writes_to_compressed_extents_arrive() {
    use nix::mount::{MsFlags, mount};
    let Some(disk) = Mounted::new("writes_to_compressed_extents_arrive", FileSystem::Btrfs) else { return };
    let (none, options) = (None::<&str>, Some("compress-force=zstd:1"));
    mount(none, disk.disk.mount_point(), none, MsFlags::MS_REMOUNT, options).expect("compression");
    let (from, to) = hosts(&disk.root(), &disk.root());
    let (root, mut sender) = (open_root(&from), open(&from, &to, true, Fault::None).await.0.expect("opened"));
    // The new end of a compressed extent can be stored directly after it, and both then look like the old extent.
    for at in (1..=8).map(|number| number * MIB) {
        root.write_all_at(&[5; 128 << 10], at).expect("written");
        sender.round().await.expect("round");
        root.write_all_at(&[6; 124 << 10], at + 4 * KIB).expect("written");
        sender.round().await.expect("round");
    }
    sender.finish().await.expect("finished");
    assert_same(&from, &to);
}

#[tokio::test]
async fn last_round_sends_only_the_changes() {
    for (file_system, block_bytes) in FILE_SYSTEMS.into_iter().zip([64 * KIB, 4 * KIB, 4 * KIB]) {
        let Some(disk) = Mounted::new("last_round_sends_only_the_changes", file_system) else { continue };
        let (from, to) = hosts(&disk.root(), &disk.root());
        let root = open_root(&from);
        write(&root, 8 * MIB, 8 * MIB, 0);
        // A file system may write back all of a large cached page, so the writes must find small ones.
        root.sync_all().expect("synced");
        posix_fadvise(&root, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED).expect("dropped");
        std::fs::write(vm_file(&from, "console.log"), "booted\n").expect("log");
        let mut sender = open(&from, &to, true, Fault::None).await.0.expect("opened");
        assert_eq!(sender.estimate_pause(), Duration::MAX);
        assert_eq!(sender.round().await.expect("round").sent_bytes, FILLED_BYTES + 8 * MIB + 7);
        let idle = sender.round().await.expect("round");
        assert_eq!(idle.sent_bytes, 0, "{file_system:?}");
        assert!(sender.estimate_pause() <= idle.elapsed);

        write(&root, 9 * MIB, 4 * KIB, 1);
        punch(&root, 12 * MIB, 4 * MIB);
        from.storage.ensure_volume(VOLUME, 2).expect("grown");
        std::fs::rename(vm_file(&from, "console.log"), vm_file(&from, "console.log.1")).expect("rotated");
        std::fs::write(vm_file(&from, "console.log"), "end\n").expect("log");
        assert_eq!(
            sender.finish().await.expect("finished").sent_bytes,
            block_bytes + 7 + 4,
            "{file_system:?}"
        );
        assert_same(&from, &to);
        assert!(allocated_bytes(&to.storage.root_path(VM)) < 5 * MIB, "{file_system:?}");
    }
}
