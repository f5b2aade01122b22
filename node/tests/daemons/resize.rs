//! Resizing with real daemons: live and pending changes, refusals, cells, and a daemon that is killed at each step.

use holm_testing::Sweep;
use hyper::Method;
use serde_json::{Value, json};

use crate::cells::{has_flavor, import_guest, top_with_cells, vm};
use crate::daemon::{Daemon, HttpResponse};
use crate::killed_at_steps::{finish, write};

const WEB: &str = "/v1/vms/web";

/// Gives the node 4 vCPUs, 4 GiB of memory and 100 GiB of disk, and starts the VM `web` with 1 vCPU, 256 MiB and 1 GiB.
async fn start_web(daemon: &Daemon) {
    let total = |total: u64| json!({"total": total, "reserved": 0, "allocation_ratio": 1, "max_unit": total});
    let inventory = json!({"inventory": {"VCPU": total(4), "MEMORY_MB": total(4096), "DISK_GB": total(100)}});
    daemon.patch("/v1/nodes/n1", inventory).await.expect(200);
    daemon.make_guest().await;
    daemon
        .post("/v1/vms", json!({"name": "web", "image": "guest", "memory_mib": 256, "disk_gib": 1}))
        .await
        .expect(202);
    let web = daemon.until_status("web", "ACTIVE").await;
    // A simulated guest writes no disk.
    std::fs::File::create(root_disk(daemon, &web))
        .and_then(|file| file.set_len(1 << 30))
        .expect("a sparse file");
}

async fn resize(daemon: &Daemon, vm: &str, body: Value) -> HttpResponse {
    daemon.post(&format!("/v1/vms/{vm}/resize"), body).await
}

async fn until_web(daemon: &Daemon, what: &str, is_met: fn(&Value) -> bool) -> Value {
    daemon.until(what, async |daemon| Some(daemon.get(WEB).await.json).filter(is_met)).await
}

async fn until_settled(daemon: &Daemon) -> Value {
    until_web(daemon, "the VM has settled", |vm| vm["pending"].is_null() && vm["task_state"].is_null()).await
}

fn root_disk(daemon: &Daemon, vm: &Value) -> std::path::PathBuf {
    daemon.data_dir().join("vms").join(vm["id"].as_str().expect("an id")).join("root.img")
}

fn root_gib(daemon: &Daemon, vm: &Value) -> u64 {
    std::fs::metadata(root_disk(daemon, vm)).expect("the VM has a disk").len() >> 30
}

#[tokio::test(flavor = "multi_thread")]
async fn running_vm_grows_without_a_restart() {
    let daemon = Daemon::first().await;
    start_web(&daemon).await;
    let accepted =
        resize(&daemon, "web", json!({"vcpus": 2, "memory_mib": 512, "disk_gib": 3})).await.expect(202).json;
    assert_eq!(accepted["flavor"]["memory_mib"], 512);
    let web = until_settled(&daemon).await;
    assert_eq!(web["allocations"], json!({"VCPU": 2, "MEMORY_MB": 528, "DISK_GB": 3}));
    assert_eq!((&web["run"], root_gib(&daemon, &web)), (&json!(1), 3));

    let repeated = resize(&daemon, "web", json!({"vcpus": 2})).await.expect(202).json;
    assert_eq!((&repeated["pending"], &repeated["revision"]), (&Value::Null, &web["revision"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_change_is_pending_until_it_is_withdrawn_or_the_vm_restarts() {
    let daemon = Daemon::first().await;
    start_web(&daemon).await;
    let shrink = async |mib: u64| {
        resize(&daemon, "web", json!({"memory_mib": mib})).await.expect(202);
        until_web(&daemon, "a restart is needed", |vm| vm["pending"]["needs_restart"] == true).await
    };
    let web = shrink(192).await;
    assert_eq!(web["pending"]["changes"], json!(["memory from 256 MiB to 192 MiB"]));
    assert_eq!(
        (&web["pending"]["obstacle"], &web["allocations"]["MEMORY_MB"]),
        (&json!("cannot_shrink"), &json!(272))
    );
    resize(&daemon, "web", json!({"memory_mib": 256})).await.expect(202);
    assert_eq!(until_settled(&daemon).await["run"], 1);

    for (mib, action) in [(192, "reboot"), (160, "stop")] {
        shrink(mib).await;
        daemon.post(&format!("{WEB}/{action}"), json!({})).await.expect(202);
        let web = until_web(&daemon, "the action has ended", |vm| vm["task_state"].is_null()).await;
        assert_eq!(
            (&web["pending"], &web["allocations"]["MEMORY_MB"]),
            (&Value::Null, &json!(mib + 16)),
            "{action}"
        );
    }
    resize(&daemon, "web", json!({"disk_gib": 2})).await.expect(202);
    assert_eq!(root_gib(&daemon, &until_settled(&daemon).await), 2, "the disk of a stopped VM grows");

    daemon.post(&format!("{WEB}/start"), json!({})).await.expect(202);
    let run = until_settled(&daemon).await["run"].as_u64().expect("a number");
    resize(&daemon, "web", json!({"memory_mib": 128, "restart": true})).await.expect(202);
    let web = until_settled(&daemon).await;
    assert_eq!((&web["status"], &web["run"]), (&json!("ACTIVE"), &json!(run + 1)));
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_resize_changes_nothing() {
    let daemon = Daemon::first().await;
    start_web(&daemon).await;
    daemon.put("/v1/quotas/default", json!({"limits": {"VCPU": 2}})).await.expect(200);
    let before = daemon.get(WEB).await.json;
    for (body, code, text) in [
        (json!({}), "missing_field", "does not give a size"),
        (json!({"memory": 512}), "unknown_field", "memory"),
        (json!({"memory_mib": 513}), "invalid_field", "memory_mib"),
        (json!({"vcpus": 0}), "invalid_field", "vcpus"),
        (json!({"flavor": "huge"}), "unknown_reference", "huge"),
        (json!({"memory_mib": 512, "disk_gib": 0}), "invalid_field", "cannot shrink a disk"),
        (json!({"memory_mib": 4096}), "limit_reached", "does not fit on its node `n1`"),
        (json!({"disk_gib": 101}), "limit_reached", "DISK_GB"),
        (json!({"vcpus": 3}), "quota_exceeded", "uses 1 of 2 VCPU"),
    ] {
        let refusal = resize(&daemon, "web", body).await.json;
        assert_eq!(refusal["code"], code, "{refusal}");
        assert!(refusal["detail"].as_str().is_some_and(|detail| detail.contains(text)), "{refusal}");
    }
    assert_eq!(daemon.get(WEB).await.json, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn growth_that_would_break_n_plus_one_is_refused() {
    let daemons = Daemon::three().await;
    let daemon = &daemons[0];
    for (node, vcpus) in [("n1", 2), ("n2", 1), ("n3", 1)] {
        let inventory =
            json!({"inventory": {"VCPU": {"total": vcpus, "allocation_ratio": 1, "max_unit": vcpus}}});
        daemon.patch(&format!("/v1/nodes/{node}"), inventory).await.expect(200);
    }
    daemon
        .post("/v1/vms", json!({"name": "web", "flavor": "tiny", "image": "guest", "node": "n1"}))
        .await
        .expect(202);
    daemon.until_status("web", "ACTIVE").await;
    daemon.patch(WEB, json!({"availability": "failover", "any_node": true})).await.expect(200);
    daemon.put("/v1/scheduler", json!({"n_plus_one": "refuse"})).await.expect(200);

    assert_eq!(resize(&daemons[1], "web", json!({"vcpus": 2})).await.expect(409).json["code"], "n_plus_one");
    let web = daemon.get(WEB).await.json;
    assert_eq!((&web["flavor"]["vcpus"], &web["pending"]), (&json!(1), &Value::Null));
    resize(&daemons[1], "web", json!({"memory_mib": 32})).await.expect(202);
    daemon.put("/v1/scheduler", json!({"n_plus_one": "warn"})).await.expect(200);
    let warned = resize(&daemons[2], "web", json!({"vcpus": 2})).await.expect(202).json;
    assert!(warned["warnings"][0].as_str().is_some_and(|warning| warning.starts_with("N+1")), "{warned}");
}

#[tokio::test(flavor = "multi_thread")]
async fn vm_of_a_cell_grows_within_the_quota_of_the_top() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    let berlin = &cells[0];
    import_guest(berlin).await;
    has_flavor(berlin).await;
    berlin.post("/v1/vms", vm("till")).await.expect(202);
    top.post("/v1/vms", vm("web")).await.expect(202);
    top.put("/v1/quotas/default", json!({"limits": {"MEMORY_MB": 100}})).await.expect(200);
    crate::cells::until_listed(
        &top,
        &[crate::cells::listed("till", "berlin", "ACTIVE"), crate::cells::listed("web", "berlin", "ACTIVE")],
    )
    .await;
    berlin
        .until("the cell has the quota", async |berlin| {
            (berlin.get("/v1/quotas/default").await.json["borrowed"]["MEMORY_MB"]["limit"] == 0).then_some(())
        })
        .await;
    let listed_mib =
        async || top.get("/v1/vms?name=web").await.json["items"][0]["flavor"]["memory_mib"].clone();

    assert_eq!(resize(&top, "web", json!({"memory_mib": 96})).await.json["code"], "quota_exceeded");
    let refusal = resize(&top, "web", json!({"memory_mib": 64, "disk_gib": 1})).await.expect(422).json;
    assert_eq!(
        (&refusal["field"], listed_mib().await),
        (&json!("disk_gib"), json!(16)),
        "the quota was returned"
    );
    for (daemon, vm, advice) in
        [(berlin, "web", "holm vm resize web"), (&top, "till", "holm quota lend berlin")]
    {
        let refusal = resize(daemon, vm, json!({"memory_mib": 32})).await.expect(409).json;
        assert!(refusal["detail"].as_str().is_some_and(|detail| detail.contains(advice)), "{refusal}");
    }

    let accepted = resize(&top, "web", json!({"memory_mib": 84})).await.expect(202).json;
    assert_eq!((&accepted["cell"], listed_mib().await), (&json!("berlin"), json!(84)));
    assert_eq!(top.post("/v1/vms", vm("late")).await.json["code"], "quota_exceeded");
    resize(berlin, "web", json!({"memory_mib": 16})).await.expect(202);
    top.until("the top has the smaller size", async |_| (listed_mib().await == 16).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resize_is_finished_by_a_daemon_that_is_killed_at_any_step() {
    let mut daemon = Daemon::first_with_steps().await;
    start_web(&daemon).await;
    let (mut gib, mut mib) = (1, 256);
    let attempt = async |step: u32| {
        (gib, mib) = (gib + 1, mib + 128);
        daemon.kill_before_step(step);
        let advance = async |daemon: &Daemon| {
            let web = Some(daemon.try_get(WEB).await?.json).filter(|web| web["name"] == "web")?;
            assert!([gib - 1, gib].contains(&root_gib(daemon, &web)));
            if web["flavor"]["disk_gib"] != gib {
                write(
                    daemon,
                    Method::POST,
                    &format!("{WEB}/resize"),
                    json!({"disk_gib": gib, "memory_mib": mib}),
                )
                .await;
                return None;
            }
            Some(web["pending"].is_null())
        };
        let was_killed = finish(&mut daemon, advance).await;
        let web = daemon.get(WEB).await.expect(200).json;
        assert_eq!(
            web["allocations"],
            json!({"VCPU": 1, "MEMORY_MB": mib + 16, "DISK_GB": gib}),
            "step {step}"
        );
        assert_eq!((&web["run"], root_gib(&daemon, &web)), (&json!(1), gib), "step {step}");
        was_killed
    };
    Sweep::of_at_least(2).run(attempt).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn guest_that_was_started_from_an_outdated_record_is_reconciled() {
    let mut daemon = Daemon::first().await;
    start_web(&daemon).await;
    resize(&daemon, "web", json!({"vcpus": 2})).await.expect(202);
    let run_file = root_disk(&daemon, &until_settled(&daemon).await).with_file_name("simulated.json");
    daemon.kill();
    let mut run: Value = serde_json::from_slice(&std::fs::read(&run_file).unwrap()).unwrap();
    run["hardware"][0]["vcpus"] = json!(1);
    run["hardware"][0]["memory_mib"] = json!(512);
    std::fs::write(&run_file, run.to_string()).unwrap();

    let daemon = daemon.again().await;
    let web = until_web(&daemon, "a restart is needed", |vm| vm["pending"]["needs_restart"] == true).await;
    assert_eq!(web["pending"]["changes"], json!(["memory from 512 MiB to 256 MiB"]));
    assert_eq!(web["allocations"]["MEMORY_MB"], 528);
}
