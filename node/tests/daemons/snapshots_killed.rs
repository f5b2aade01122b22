//! The daemon is killed before each durable step of a snapshot, its restore and its deletion.

use std::path::Path;

use holm_testing::Sweep;
use hyper::Method;
use serde_json::json;

use crate::daemon::Daemon;
use crate::killed_at_steps::{finish, write};
use crate::snapshots::{SNAPSHOTS, Web, assert_succeeded, perform, summary, used_gib};

async fn listed(daemon: &Daemon) -> Option<Vec<String>> {
    summary(&daemon.try_get(SNAPSHOTS).await?.json)
}

/// The paths of all files and directories below `dir`.
fn files(dir: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten().filter(|it| it.file_name() != "trash")
    {
        found.push(entry.path().display().to_string());
        found.extend(files(&entry.path()));
    }
    found.sort();
    found
}

#[tokio::test]
async fn snapshot_is_taken_and_deleted_by_a_daemon_that_is_killed_at_any_step() {
    let mut daemon = Daemon::first().await;
    let mut web = Web::create(&daemon).await;
    web.add_volume(&daemon, "data").await;
    daemon.count_removals();
    daemon.count_steps().await;
    let before = used_gib(&daemon).await;
    let attempt = async |step: u32| {
        daemon.kill_before_step(step);
        let take = async |daemon: &Daemon| {
            let listed = listed(daemon).await?;
            if listed.is_empty() {
                write(daemon, Method::POST, SNAPSHOTS, json!({"name": "a"})).await?;
            }
            Some(listed == ["a ready"])
        };
        let mut was_killed = finish(&mut daemon, take).await;
        let stored = files(&web.dir.join("snapshots"));
        let disks: Vec<_> = stored
            .iter()
            .filter_map(|path| std::fs::File::open(path).ok())
            .filter(|file| file.metadata().is_ok_and(|meta| meta.is_file()))
            .collect();
        assert_eq!((web.stored_snapshots(), disks.len()), (1, web.disks.len()), "step {step}: {stored:?}");
        for disk in disks {
            let mut text = [0; 3];
            std::os::unix::fs::FileExt::read_exact_at(&disk, &mut text, 0).expect("the snapshot has data");
            assert_eq!(&text, b"old", "step {step}");
        }

        daemon.kill_before_step(step);
        let delete = async |daemon: &Daemon| {
            let listed = listed(daemon).await?;
            if listed == ["a ready"] {
                write(daemon, Method::DELETE, &format!("{SNAPSHOTS}/a"), json!(null)).await?;
            }
            Some(listed.is_empty())
        };
        was_killed |= finish(&mut daemon, delete).await;
        assert_eq!((web.stored_snapshots(), &used_gib(&daemon).await), (0, &before), "step {step}");
        was_killed
    };
    Sweep::of_at_least(5).run(attempt).await;
}

#[tokio::test]
async fn snapshot_is_restored_by_a_daemon_that_is_killed_at_any_step() {
    let mut daemon = Daemon::first().await;
    let mut web = Web::create(&daemon).await;
    web.add_volume(&daemon, "data").await;
    assert_succeeded(&perform(&daemon, SNAPSHOTS, json!({"name": "a"})).await);
    // The first restore of a simulated VM creates its lock file.
    assert_succeeded(&perform(&daemon, &format!("{SNAPSHOTS}/a/restore"), json!({})).await);
    daemon.until_status("web", "ACTIVE").await;
    daemon.count_steps().await;
    let vms = daemon.data_dir().join("vms");
    let before = (files(&vms), used_gib(&daemon).await);
    let attempt = async |step: u32| {
        web.write("new");
        let run = daemon.until_status("web", "ACTIVE").await["run"].clone();
        daemon.kill_before_step(step);
        let restore = async |daemon: &Daemon| {
            let vm = daemon.try_get("/v1/vms/web").await?.json;
            let is_idle = vm["status"] == "ACTIVE" && vm["operation"].is_null() && vm["task_state"].is_null();
            if is_idle && vm["run"] == run {
                assert!(web.read().iter().all(|text| text == "new"), "step {step}");
                write(daemon, Method::POST, &format!("{SNAPSHOTS}/a/restore"), json!({})).await?;
            }
            Some(is_idle && vm["run"] != run)
        };
        let was_killed = finish(&mut daemon, restore).await;
        assert!(web.read().iter().all(|text| text == "old"), "step {step}: {:?}", web.read());
        assert_eq!((files(&vms), used_gib(&daemon).await), before, "step {step}");
        was_killed
    };
    Sweep::of_at_least(5).run(attempt).await;
}
