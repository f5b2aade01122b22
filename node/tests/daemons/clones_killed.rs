//! The daemon is killed before each durable step of a clone and of a rebuild.

use holm_testing::Sweep;
use hyper::Method;
use serde_json::{Value, json};

use crate::clones::{create_web, files, read, until_only, write};
use crate::daemon::Daemon;
use crate::killed_at_steps::{self, FEWEST, finish};
use crate::snapshots::used_gib;

fn is_idle(vm: &Value) -> bool {
    vm["status"] == "ACTIVE" && vm["operation"].is_null() && vm["task_state"].is_null()
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn vm_is_cloned_by_a_daemon_that_is_killed_at_any_step() {
    let mut daemon = Daemon::first().await;
    create_web(&daemon).await;
    daemon.count_steps().await;
    let before = (files(&daemon), used_gib(&daemon).await);
    let attempt = async |step: u32| {
        daemon.kill_before_step(step);
        let clone = async |daemon: &Daemon| {
            let vm = daemon.try_get("/v1/vms/web2").await?.json;
            if vm["code"] == "not_found" {
                killed_at_steps::write(daemon, Method::POST, "/v1/vms/web/clone", json!({"name": "web2"}))
                    .await?;
            }
            Some(is_idle(&vm))
        };
        let was_killed = finish(&mut daemon, clone).await;
        for vm in ["web", "web2"] {
            assert_eq!(read(&daemon, vm).await, ["old", "old"], "step {step}: {vm}");
        }
        daemon.delete("/v1/vms/web2").await.expect(202);
        let is_deleted = async |daemon: &Daemon| {
            daemon.delete("/v1/volumes/web2-data?delete_data=true").await.status.is_success().then_some(())
        };
        daemon.until("the volume can be deleted", is_deleted).await;
        until_only(&daemon, &before).await;
        was_killed
    };
    Sweep::of_at_least(FEWEST).run(attempt).await;
    let operations = daemon.get("/v1/operations?state=failed").await.expect(200).json;
    assert_eq!(operations["items"], json!([]));
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn vm_is_rebuilt_by_a_daemon_that_is_killed_at_any_step() {
    let mut daemon = Daemon::first().await;
    create_web(&daemon).await;
    daemon.count_steps().await;
    let before = (files(&daemon), used_gib(&daemon).await);
    let attempt = async |step: u32| {
        write(&daemon, "web", "old").await;
        let run = daemon.until_status("web", "ACTIVE").await["run"].clone();
        daemon.kill_before_step(step);
        let rebuild = async |daemon: &Daemon| {
            let vm = daemon.try_get("/v1/vms/web").await?.json;
            if is_idle(&vm) && vm["run"] == run {
                killed_at_steps::write(daemon, Method::POST, "/v1/vms/web/rebuild", json!({})).await?;
            }
            Some(is_idle(&vm) && vm["run"] != run)
        };
        let was_killed = finish(&mut daemon, rebuild).await;
        assert_eq!(read(&daemon, "web").await, ["deb", "old"], "step {step}");
        assert_eq!((files(&daemon), used_gib(&daemon).await), before, "step {step}");
        was_killed
    };
    Sweep::of_at_least(FEWEST).run(attempt).await;
}
