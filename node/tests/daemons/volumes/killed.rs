//! The daemon is killed before each durable step of a change. The change then completes, and no file or space is left over.

use holm_testing::Sweep;

use super::*;
use crate::killed_at_steps::{finish, write as send};

/// The status of the volume `data`, or `gone`.
async fn status(daemon: &Daemon) -> Option<String> {
    let answer = daemon.try_get(DATA).await?;
    let status =
        if answer.status == StatusCode::NOT_FOUND { "gone" } else { answer.json["status"].as_str()? };
    Some(status.to_owned())
}

fn files(daemon: &Daemon) -> usize {
    std::fs::read_dir(daemon.data_dir().join("vms/volumes")).unwrap().count()
}

#[tokio::test]
async fn attachment_and_deletion_survive_a_kill_at_any_step() {
    let mut daemon = with_vm(Daemon::first_with_steps().await).await;
    daemon.count_removals();
    let mut kills = [0, 0];
    let attempt = async |step: u32| {
        let file = create(&daemon, "data", 10).await;
        daemon.kill_before_step(step);
        let attach = async |daemon: &Daemon| {
            let status = status(daemon).await?;
            if status == "available" {
                send(daemon, Method::POST, "/v1/vms/web/attach", json!({"volume": "data"})).await?;
            }
            Some(status == "in-use")
        };
        let was_killed_attaching = finish(&mut daemon, attach).await;
        write(&file);
        assert_eq!((files(&daemon), allocated_gib(&daemon).await), (1, 10), "step {step}");
        daemon.until_status("web", "ACTIVE").await;
        change(&daemon, "web", "detach", "data").await.expect(202);
        until_data_is(&daemon, "available").await;
        assert_file(&file, 10);

        daemon.kill_before_step(step);
        let delete = async |daemon: &Daemon| {
            let status = status(daemon).await?;
            if status == "available" {
                send(daemon, Method::DELETE, DELETE_DATA, Value::Null).await?;
            }
            Some(status == "gone")
        };
        let was_killed_deleting = finish(&mut daemon, delete).await;
        assert_eq!((files(&daemon), allocated_gib(&daemon).await), (0, 0), "step {step}");
        kills = [kills[0] + u32::from(was_killed_attaching), kills[1] + u32::from(was_killed_deleting)];
        was_killed_attaching || was_killed_deleting
    };
    Sweep::of_at_least(3).every(1).run(attempt).await;
    assert!(kills.iter().all(|kills| *kills >= 3), "{kills:?}");
}
