//! The resource use of VMs and nodes, its history and its metrics.

use std::io::Write;

use holm_testing::skip;
use holm_vmm::test_guest;
use hyper::Method;
use nix::sched::{CloneFlags, CpuSet, sched_getcpu, sched_setaffinity, unshare};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::cells::{listed, top_with_cells, until_listed, vm};
use crate::conditions::{ip, missing};
use crate::daemon::Daemon;
use crate::{closed, disk};

/// Waits until the usage at `path` has `state`.
async fn until_state(daemon: &Daemon, path: &str, state: &str) -> Value {
    let reached =
        async |daemon: &Daemon| Some(daemon.get(path).await.json).filter(|usage| usage["state"] == state);
    daemon.until(&format!("{path} is {state}"), reached).await
}

/// Waits for the history of `subject`, which a busy node may not deliver in time.
async fn history(daemon: &Daemon, subject: &str, query: &str) -> Value {
    let path = format!("/v1/{subject}/usage/history?{query}");
    let read =
        async |daemon: &Daemon| Some(daemon.get(&path).await).filter(|response| response.status != 502);
    daemon.until("the history is read", read).await.expect(200).json
}

fn known(column: &Value) -> Vec<f64> {
    column.as_array().expect("a column").iter().filter_map(Value::as_f64).collect()
}

fn has_no_figures(usage: &Value) -> bool {
    usage.as_object().expect("a usage").values().all(|value| !value.is_number())
}

async fn metrics(daemon: &Daemon) -> String {
    String::from_utf8_lossy(&daemon.get("/metrics").await.expect(200).bytes).into_owned()
}

#[tokio::test]
async fn any_node_responds_and_a_silent_node_has_no_figures() {
    let mut nodes = Daemon::three().await;
    for node in ["n2", "n3"] {
        let vm = json!({"name": format!("on-{node}"), "flavor": "tiny", "image": "guest", "node": node});
        nodes[0].post("/v1/vms", vm).await.expect(202);
        nodes[0].until_status(&format!("on-{node}"), "ACTIVE").await;
    }
    let host = until_state(&nodes[0], "/v1/nodes/n3/usage", "measured").await;
    assert!(host["memory_bytes"].as_u64() > Some(0) && host["cpu_percent"].is_number(), "{host}");
    let month = history(&nodes[0], "nodes/n3", "last_s=2678400").await;
    assert_eq!(
        (&month["node"], &month["step_s"], known(&month["times_s"]).len()),
        (&json!("n3"), &json!(3600), 744)
    );
    assert!(!known(&month["memory_bytes"]).is_empty());

    assert!(has_no_figures(&until_state(&nodes[0], "/v1/vms/on-n3/usage", "simulated").await));
    let simulated = history(&nodes[0], "vms/on-n3", "").await;
    assert_eq!((&simulated["simulated"], known(&simulated["disk_used_bytes"])), (&json!(true), vec![]));
    let text = metrics(&nodes[2]).await;
    let of_vms: Vec<_> = text.lines().filter(|line| line.starts_with("holm_vm_")).collect();
    assert!(
        matches!(of_vms[..], [info] if info.ends_with(r#"node="n3",hypervisor="simulated"} 1"#)),
        "{text}"
    );
    assert!(
        text.contains(
            "# TYPE holm_node_cpu_seconds_total counter\nholm_node_cpu_seconds_total{node=\"n3\"} "
        )
    );

    nodes[2].signal(Signal::SIGSTOP);
    let silent = nodes[0].get("/v1/nodes/n3/usage?consistency=stale").await.expect(200).json;
    assert!(silent["state"] == "unreachable" && has_no_figures(&silent), "{silent}");
    nodes[2].kill();
    assert_eq!(
        until_state(&nodes[0], "/v1/vms/on-n3/usage", "unreachable").await["reason"],
        "node `n3` is down"
    );
    let refused = nodes[0].get("/v1/vms/on-n3/usage/history").await.expect(502).json;
    assert_eq!(refused["code"], "node_unreachable");
    for (path, expected) in [
        ("/v1/usage/vms", &["simulated", "unreachable"][..]),
        ("/v1/usage/nodes", &["measured", "measured", "unreachable"]),
    ] {
        let has_states = async |daemon: &Daemon| {
            let list = daemon.get(path).await.json;
            let states = list["items"].as_array()?.iter().filter_map(|item| item["usage"]["state"].as_str());
            states.eq(expected.iter().copied()).then_some(())
        };
        nodes[0].until(path, has_states).await;
    }
}

#[tokio::test]
async fn history_survives_a_restart_but_not_damage_or_a_reset() {
    let mut daemon = Daemon::first().await;
    let dir = daemon.data_dir().join("usage");
    if !holm_vmm::disk_floor::has_space(&daemon.data_dir()) {
        let name = "history_survives_a_restart_but_not_damage_or_a_reset";
        return skip(name, "the disk is nearly full");
    }
    until_state(&daemon, "/v1/nodes/n1/usage", "measured").await;
    let stopped_s = *known(&history(&daemon, "nodes/n1", "").await["times_s"]).last().expect("an interval");
    let is_kept = |history: &Value| {
        let earlier = known(&history["times_s"]).iter().filter(|time_s| **time_s <= stopped_s).count();
        history["cpu_cores"].as_array().expect("a column")[..earlier].iter().any(Value::is_number)
    };
    daemon.stop();
    // The next daemon records later minutes, so the earlier ones must come from the disk.
    daemon.set_wall_clock_ahead(std::time::Duration::from_secs(600));
    daemon.restart().await;
    let kept = history(&daemon, "nodes/n1", "").await;
    assert!(is_kept(&kept) && kept["warnings"] == json!([]), "{kept}");

    daemon.stop();
    std::fs::write(dir.join("db/db"), vec![0xa5; 100_000]).expect("the history was saved");
    daemon.restart().await;
    let replaced = history(&daemon, "nodes/n1", "").await;
    let warning = replaced["warnings"][0].as_str().unwrap_or_default();
    assert!(!is_kept(&replaced) && warning.contains("because its files were damaged"), "{replaced}");

    daemon.stop();
    let run_dir = daemon.run_dir().display().to_string();
    daemon.say(&["reset", "--run-dir", &run_dir, "--confirm", "n1"]).expect("the node can be reset");
    assert!(!dir.exists());
}

#[tokio::test]
async fn projects_and_periods_are_checked() {
    let mut nodes = [Daemon::first().await];
    nodes[0].make_guest().await;
    let web = json!({"name": "web", "flavor": "tiny", "image": "guest"});
    let id = nodes[0].post("/v1/vms", web).await.expect(202).json["id"].as_str().expect("an id").to_owned();
    for (query, field) in [
        ("last_s=59", "last_s"),
        ("last_s=2678401", "last_s"),
        ("step_s=0", "step_s"),
        ("step_s=90", "step_s"),
        ("step_s=7200", "step_s"),
        ("last_s=86401&step_s=60", "step_s"),
        ("days=1", "days"),
    ] {
        let refused = nodes[0].get(&format!("/v1/vms/web/usage/history?{query}")).await.expect(400).json;
        assert_eq!(
            (&refused["code"], &refused["field"]),
            (&json!("invalid_query"), &json!(field)),
            "{query}"
        );
    }

    nodes[0].post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    let fingerprint = closed::close(&mut nodes).await;
    let reader = json!({"name": "till", "role": "reader", "project": "shop"});
    let token = nodes[0].post("/v1/access-tokens", reader).await.expect(201).json["token"].clone();
    let ask = async |path: &str| closed::ask(&nodes[0], &fingerprint, path, token.as_str()).await;
    assert_eq!(ask("/v1/usage/vms").await.1["items"], json!([]));
    for (path, status) in [
        (&*format!("/v1/vms/{id}/usage"), 404),
        (&*format!("/v1/vms/{id}/usage/history"), 404),
        ("/v1/usage/vms?all_projects=true", 403),
        ("/v1/nodes/n1/usage", 403),
        ("/v1/from-nodes/1/usage", 403),
    ] {
        assert_eq!(ask(path).await.0, status, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn top_forwards_a_single_vm_and_names_the_cell_in_lists() {
    let (top, _cells) = top_with_cells(&["berlin"]).await;
    top.post("/v1/vms", vm("web")).await.expect(202);
    until_listed(&top, &[listed("web", "berlin", "ACTIVE")]).await;
    until_state(&top, "/v1/vms/web/usage", "simulated").await;
    assert_eq!(history(&top, "vms/web", "step_s=300").await["step_s"], 300);
    let usage = top.get("/v1/usage/vms").await.expect(200).json["items"][0]["usage"].take();
    assert_eq!(usage["state"], "in-cell");
    assert_eq!(usage["reason"], "run `holm vm top` in cell `berlin`, or `holm vm show NAME` here");
}

/// A node with the flavor `tiny` and the image `guest`.
async fn real_node() -> (tempfile::TempDir, Daemon) {
    disk::enter_namespace();
    unshare(CloneFlags::CLONE_NEWNET).expect("root may have a network of its own");
    ip("link set lo up");
    let scratch = tempfile::tempdir().expect("temporary directory");
    let daemon = Daemon::first_real(&scratch.path().join("holmd"), |_| {}).await;
    daemon
        .post("/v1/flavors", json!({"name": "tiny", "vcpus": 1, "memory_mib": 16, "disk_gib": 1}))
        .await
        .expect(201);
    // This guest keeps its CPU busy.
    let kernel = test_guest::elf(test_guest::Variant::Echo);
    daemon.send(Method::POST, "/v1/images?name=guest&kind=kernel", &[], kernel.into()).await.expect(201);
    (scratch, daemon)
}

#[tokio::test]
async fn guests_that_share_one_cpu_wait() {
    if let Some(why) = missing() {
        return skip("guests_that_share_one_cpu_wait", why);
    }
    if !std::path::Path::new("/proc/self/schedstat").exists() {
        return skip("guests_that_share_one_cpu_wait", "the kernel has no schedstat");
    }
    let (_scratch, daemon) = real_node().await;
    let mut cpu = CpuSet::new();
    cpu.set(sched_getcpu().unwrap()).unwrap();
    for name in ["web", "rival"] {
        daemon.post("/v1/vms", json!({"name": name, "flavor": "tiny", "image": "guest"})).await.expect(202);
        let vm = daemon.until_status(name, "ACTIVE").await;
        let record = daemon.data_dir().join("vms").join(vm["id"].as_str().unwrap()).join("shim.json");
        let record: Value = serde_json::from_slice(&std::fs::read(record).unwrap()).unwrap();
        for thread in std::fs::read_dir(format!("/proc/{}/task", record["vmm"]["pid"])).unwrap().flatten() {
            if std::fs::read(thread.path().join("comm")).is_ok_and(|name| name == b"vcpu0\n") {
                let id = thread.file_name().to_string_lossy().parse().unwrap();
                sched_setaffinity(Pid::from_raw(id), &cpu).unwrap();
            }
        }
    }
    // This guest never sleeps, so it waits whenever it does not run.
    let is_starved = async |daemon: &Daemon| {
        let usage = daemon.get("/v1/vms/web/usage").await.json;
        let (busy, waiting) = (usage["cpu_percent"].as_f64()?, usage["cpu_wait_percent"].as_f64()?);
        (waiting > 40.0 && (75.0..125.0).contains(&(busy + waiting))).then_some(())
    };
    daemon.until("the guest waits half of the time", is_starved).await;
    let is_in_history = async |daemon: &Daemon| {
        known(&history(daemon, "vms/web", "").await["cpu_wait_cores"])
            .iter()
            .any(|cores| *cores > 0.1)
            .then_some(())
    };
    daemon.until("the history shows the wait", is_in_history).await;
    let text = metrics(&daemon).await;
    let line = text.lines().find(|line| line.starts_with("holm_vm_cpu_wait_seconds_total{vm=\"web\""));
    assert!(line.and_then(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok()) > Some(0.3), "{text}");
}

#[tokio::test]
async fn real_guest_is_measured_by_a_later_daemon() {
    if let Some(why) = missing() {
        return skip("real_guest_is_measured_by_a_later_daemon", why);
    }
    let (_scratch, mut daemon) = real_node().await;
    daemon.post("/v1/vms", json!({"name": "web", "flavor": "tiny", "image": "guest"})).await.expect(202);
    let id = daemon.until_status("web", "ACTIVE").await["id"].as_str().expect("an id").to_owned();
    daemon.kill();
    let root = daemon.data_dir().join("vms").join(&id).join("root.img");
    let mut root = std::fs::File::options().write(true).open(root).expect("the VM has a disk");
    root.write_all(&vec![1; 1 << 20]).expect("the disk can be written");
    daemon.restart().await;

    let usage = until_state(&daemon, "/v1/vms/web/usage", "measured").await;
    assert!(
        usage["cpu_cores"].as_f64() > Some(0.0) && usage["memory_bytes"].as_u64() > Some(1 << 19),
        "{usage}"
    );
    assert!((Some(1 << 20)..Some(2 << 20)).contains(&usage["disk_used_bytes"].as_u64()), "{usage}");
    assert_eq!(
        (&usage["memory_total_bytes"], &usage["disk_total_bytes"]),
        (&json!(16 << 20), &json!(1 << 30))
    );
    assert_eq!(usage["network_transmit_bytes_per_s"], 0, "the guest has an interface, but no driver");
    let labels = format!(r#"{{vm="web",project="default",id="{id}""#);
    let text = metrics(&daemon).await;
    assert!(text.contains(&format!("\nholm_vm_cpu_seconds_total{labels}}} ")), "{text}");
    assert!(
        text.contains(&format!("\nholm_vm_network_transmit_bytes_total{labels},device=\"0\"}} 0\n")),
        "{text}"
    );

    daemon.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
    let stopped = until_state(&daemon, "/v1/vms/web/usage", "stopped").await;
    assert!(stopped["cpu_cores"].is_null() && stopped["disk_used_bytes"].is_number(), "{stopped}");
    assert!(known(&history(&daemon, "vms/web", "").await["cpu_cores"]).iter().any(|cores| *cores > 0.0));
}
