//! File systems that refuse writes after an error, although they still appear writable.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use holm_api::AlertState::{Firing, Resolved};
use holm_harness::disk::{Disk, FileSystem};
use holm_testing::{PATIENCE, skip, until};
use nix::mount::{MsFlags, mount};
use nix::sys::stat::{major, minor};
use serde_json::json;

use crate::daemon::Daemon;
use crate::disk;
use crate::webhook::Webhook;

/// A single node with a disk at `folder` in its data directory, or at that directory itself.
async fn node_on(file_system: FileSystem, folder: Option<&str>) -> Option<(Daemon, Disk)> {
    if let Some(why) = disk::missing().map(str::to_owned).or_else(|| file_system.missing()) {
        skip("a disk that refuses writes", why);
        return None;
    }
    disk::enter_namespace();
    let mut disk = None;
    let make = |dir: &Path| {
        let place = folder.map_or_else(|| dir.to_owned(), |folder| dir.join(folder));
        disk = Some(Disk::with(file_system, 400 << 20, dir.with_extension("img"), place).unwrap());
    };
    let daemon = Daemon::first_on(make).await;
    Some((daemon, disk.unwrap()))
}

/// ext4 finds an error under `errors=remount-ro`. XFS shuts down, and then refuses reads too.
fn damage(disk: &Disk, file_system: FileSystem) {
    if file_system == FileSystem::Xfs {
        return disk.cut_after_journal().unwrap();
    }
    mount(None::<&str>, disk.mount_point(), None::<&str>, MsFlags::MS_REMOUNT, Some("errors=remount-ro"))
        .unwrap();
    let number = disk.mount_point().metadata().unwrap().dev();
    let device = std::fs::read_link(format!("/sys/dev/block/{}:{}", major(number), minor(number))).unwrap();
    let controls = Path::new("/sys/fs/ext4").join(device.file_name().unwrap());
    std::fs::write(controls.join("trigger_fs_error"), "test").unwrap();
}

fn mount_again(disk: &mut Disk) {
    disk.unmount().and_then(|()| disk.mount()).unwrap();
}

#[tokio::test]
async fn failed_writes_are_a_condition_until_the_repair() {
    for file_system in [FileSystem::Ext4, FileSystem::Xfs] {
        let Some((daemon, mut disk)) = node_on(file_system, Some("vms")).await else { continue };
        damage(&disk, file_system);
        daemon.until_condition("DiskReadOnly", true).await;
        mount_again(&mut disk);
        daemon.until_condition("DiskReadOnly", false).await;
    }
}

async fn assert_alerts_once(file_system: FileSystem, is_running: bool) {
    let Some((mut daemon, mut disk)) = node_on(file_system, None).await else { return };
    daemon.make_guest().await;
    daemon.post("/v1/vms", json!({"name": "till", "flavor": "tiny", "image": "guest"})).await.expect(202);
    daemon.until_status("till", "ACTIVE").await;
    let hook = Webhook::start(None);
    daemon.patch("/v1/alert-policy", json!({"delay_s": 0})).await.expect(200);
    daemon.post("/v1/alert-targets", json!({"name": "ops", "url": hook.url})).await.expect(201);
    let states = || hook.received("daemon-failed").iter().map(|alert| alert.state).collect::<Vec<_>>();
    daemon.refusal_of(Path::new(env!("CARGO_BIN_EXE_holmd")));
    assert_eq!(states(), [], "a second daemon is not a failure");

    if is_running {
        damage(&disk, file_system);
    } else {
        daemon.kill();
        damage(&disk, file_system);
        daemon.begin();
    }
    daemon.until_ended().await;
    assert_eq!(states(), [Firing]);
    let message = &hook.received("daemon-failed")[0].message;
    assert!(message.contains("os error") && message.contains("This affects the VMs till."), "{message}");
    daemon.begin();
    daemon.until_ended().await;

    mount_again(&mut disk);
    daemon.restart().await;
    until("the alert is resolved", PATIENCE, || states().contains(&Resolved));
    assert_eq!(states(), [Firing, Resolved]);
    daemon.kill();
}

#[tokio::test]
async fn single_node_alerts_when_its_only_disk_fails() {
    assert_alerts_once(FileSystem::Ext4, true).await;
    assert_alerts_once(FileSystem::Xfs, true).await;
}

#[tokio::test]
async fn single_node_alerts_when_it_starts_on_a_read_only_disk() {
    assert_alerts_once(FileSystem::Ext4, false).await;
}

#[tokio::test]
async fn single_node_alerts_when_its_disk_is_full_without_a_reserve() {
    let Some((mut daemon, disk)) = node_on(FileSystem::Ext4, None).await else { return };
    let hook = Webhook::start(None);
    daemon.post("/v1/alert-targets", json!({"name": "ops", "url": hook.url})).await.expect(201);
    daemon.stop();
    std::fs::remove_file(daemon.data_dir().join("reserve")).unwrap();
    disk.fill().unwrap();
    daemon.begin();
    let mut wait = holm_testing::Wait::up_to(PATIENCE);
    while daemon.ended().is_none() {
        let flavor = json!({"name": format!("f{}", uuid::Uuid::new_v4()), "vcpus": 1, "memory_mib": 16});
        let headers = [("content-type", "application/json")];
        let _ =
            daemon.try_send(hyper::Method::POST, "/v1/flavors", &headers, flavor.to_string().into()).await;
        assert!(wait.pause_async().await, "the log still has space");
    }
    assert!(hook.received("daemon-failed")[0].message.contains("No space left"));
}

#[tokio::test]
async fn damaged_settings_alert_without_their_text() {
    let (mut daemon, hook) = (Daemon::first().await, Webhook::start(None));
    daemon.post("/v1/alert-targets", json!({"name": "ops", "url": hook.url})).await.expect(201);
    daemon.stop();
    std::fs::write(daemon.data_dir().join("holmd.toml"), "password = sesame").unwrap();
    daemon.begin();
    daemon.until_ended().await;
    let message = &hook.received("daemon-failed")[0].message;
    assert!(message.contains("holmd.toml") && !message.contains("sesame"), "{message}");
}
