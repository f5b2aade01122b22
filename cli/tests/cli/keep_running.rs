//! Commands about keeping VMs running and draining nodes, with the real binary and a test server: usage, the choice for
//! pinned VMs, waits that succeed and fail.

use crate::program::test_server::Act;
use crate::program::{cluster_that_counts as cluster, outcome as run};
use hyper::Method;
use serde_json::{Value, json};

#[tokio::test]
async fn wrong_usage_is_exit_code_2_and_names_the_way_out() {
    let create = ["vm", "create", "a", "--flavor", "f", "--image", "i"];
    let with = |more: &[&'static str]| [&create[..], more].concat();
    let cases: [(Vec<&str>, &str); 13] = [
        (with(&["--availability", "always"]), "possible values: pinned, failover"),
        (with(&["--restart", "sometimes"]), "possible values: always, on-failure, never"),
        (with(&["--start-delay", "soon"]), "is not a valid duration"),
        (vec!["vm", "set", "a"], "--availability <AVAILABILITY>"),
        (vec!["vm", "evacuate", "a"], "--confirm-node-off"),
        (vec!["vm", "evacuate", "--confirm-node-off"], "<VM|--node <NODE>>"),
        (vec!["node", "drain", "n1", "--pinned", "shoot"], "possible values: stop, keep"),
        (vec!["node", "drain", "n1", "--cancel", "--pinned", "stop"], "cannot be used with"),
        (vec!["node", "maintenance", "n1"], "<SWITCH>"),
        (vec!["cluster", "freeze"], "--for <DURATION>|--end"),
        (vec!["cluster", "freeze", "--end", "--reason", "x"], "cannot be used with"),
        (vec!["cluster", "policy", "set"], "--lease-ttl <DURATION>"),
        (vec!["cluster", "policy", "set", "--margin", "soon"], "is not a valid duration"),
    ];
    for (args, expected) in cases {
        let (code, stdout, stderr) = run(&args).await;
        assert_eq!((code, stdout.as_str()), (2, ""), "{args:?}: {stderr}");
        assert!(stderr.contains(expected), "{args:?}: {stderr}");
    }
    let (code, _, stderr) = run(&["node", "maintenance", "n1", "off", "--reason", "x"]).await;
    assert_eq!(code, 2);
    assert!(stderr.contains("can be used only with `on`"), "{stderr}");
}

fn vm(name: &str, availability: &str, power: &str) -> Value {
    json!({
        "id": "00000000-0000-0000-0000-000000000017", "name": name, "project": "default", "status": "ACTIVE",
        "task_state": null, "node": "n1", "node_id": 1, "node_up": true, "hypervisor": null, "epoch": 9,
        "flavor": {
            "id": "00000000-0000-0000-0000-000000000002", "name": "small", "vcpus": 1, "memory_mib": 64,
            "disk_gib": 0,
        },
        "image": {"id": "00000000-0000-0000-0000-000000000003", "name": "guest"},
        "kernel": null, "cmdline": null, "requested_node": null, "on_no_host": "queue",
        "availability": availability, "availability_in_force": availability, "power": power, "run": 1,
        "fault": null, "observed": null, "excluded": [], "refusals": [], "waiting_since": null,
        "build_deadline": null, "created_at": "2026-11-30T12:00:00.000Z",
        "updated_at": "2026-11-30T12:00:00.000Z", "revision": 40,
    })
}

fn drain(left: Value, done: bool) -> Value {
    json!({
        "node": "n1", "node_id": 1, "node_up": true, "since": "2026-11-30T12:00:00.000Z", "stop_timeout_s": 60,
        "pinned": "keep", "done": done, "left": left, "dry_run": false, "revision": 40,
        "switch_off": {"safe": done, "summary": "the advice", "obstacles": []},
    })
}

fn left(name: &str, next: &str, refusals: Value) -> Value {
    json!({
        "name": name, "id": "00000000-0000-0000-0000-000000000017", "availability": "failover", "next": next,
        "to": null, "refusals": refusals,
    })
}

#[tokio::test]
async fn drain_without_pinned_lists_the_pinned_vms_and_both_choices() {
    let (server, endpoint) = cluster(|_, got| match (&got.method, got.target.as_str()) {
        (&Method::POST, "/v1/nodes/n1/drain") => Act::Answer(
            422,
            "application/problem+json",
            json!({
                "type": "urn:holm:problem:missing_field", "title": "A field is missing", "status": 422,
                "code": "missing_field", "detail": "`pinned` is missing", "field": "pinned", "request_id": "r",
                "hint": null,
            })
            .to_string(),
        ),
        (_, target) if target.starts_with("/v1/vms?") => Act::json(
            200,
            &json!({
                "items": [vm("db", "pinned", "on"), vm("off", "pinned", "off"), vm("web", "failover", "on")],
                "next": null, "revision": 40,
            }),
        ),
        other => panic!("unexpected {other:?}"),
    })
    .await;
    let (code, stdout, stderr) = run(&["--endpoint", &endpoint, "node", "drain", "n1"]).await;
    assert_eq!((code, stdout.as_str()), (1, ""), "{stderr}");
    assert_eq!(
        stderr,
        "error: the drain did not start, because 1 VM on n1 is pinned. Use --pinned to stop or keep it:\n  \
         db (ACTIVE)\n  hint: `--pinned stop` shuts pinned VMs down until the node is uncordoned. `--pinned \
         keep` leaves them running, so the machine must stay on. `--migrate` moves them to other nodes \
         with their disks\n"
    );
    drop(server);
}

#[tokio::test]
async fn drain_waits_until_the_last_vm_has_left() {
    let (server, endpoint) = cluster(|before, got| match got.method {
        Method::POST => Act::json(202, &drain(json!([left("web", "moves", json!([]))]), false)),
        _ if before < 3 => Act::json(200, &drain(json!([left("web", "leaving", json!([]))]), false)),
        _ => Act::json(200, &drain(json!([]), true)),
    })
    .await;
    let (code, stdout, stderr) = run(&["--endpoint", &endpoint, "node", "drain", "n1"]).await;
    assert_eq!((code, stderr.as_str()), (0, ""));
    assert!(stdout.starts_with("node n1 is drained after"), "{stdout}");
    assert!(stdout.contains("No VMs are running on it"), "{stdout}");
    drop(server);
}

#[tokio::test]
async fn drain_fails_if_the_daemon_cannot_tell_whether_the_node_may_go_off() {
    let mut finished = drain(json!([]), true);
    finished["switch_off"] = Value::Null;
    let (_server, endpoint) = cluster(move |_, _| Act::json(202, &finished)).await;
    let (code, _, stderr) = run(&["--endpoint", &endpoint, "node", "drain", "n1"]).await;
    assert_eq!(code, 1, "{stderr}");
    assert!(stderr.contains("cannot tell whether the node may go off"), "{stderr}");
}

#[tokio::test]
async fn drain_waits_for_a_vm_that_is_still_arriving_after_its_operation() {
    let (_server, endpoint) = cluster(|before, got| {
        let arriving = drain(json!([left("web", "leaving", json!([]))]), false);
        match got.method {
            Method::POST => Act::Accept("/v1/operations/7", arriving),
            _ if got.target.starts_with("/v1/operations/7") => {
                Act::json(200, &json!(holm_api::operation::WaitStatus::succeeded("drained")))
            }
            _ if before < 5 => Act::json(200, &arriving),
            _ => Act::json(200, &drain(json!([]), true)),
        }
    })
    .await;
    let (code, stdout, stderr) = run(&["--endpoint", &endpoint, "node", "drain", "n1"]).await;
    assert_eq!(code, 0, "{stderr}");
    assert!(stdout.contains("No VMs are running on it"), "{stdout}");
}

#[tokio::test]
async fn drain_stops_waiting_with_the_reasons_when_a_vm_fits_nowhere() {
    let refusals = json!([
        {"node": "n2", "node_id": 2, "by": "Capacity", "message": "MEMORY_MB: 80 wanted, 0 free of 64"},
    ]);
    let (server, endpoint) =
        cluster(move |_, _| Act::json(200, &drain(json!([left("web", "stuck", refusals.clone())]), false)))
            .await;
    let (code, stdout, stderr) = run(&["--endpoint", &endpoint, "node", "drain", "n1"]).await;
    assert_eq!((code, stdout.as_str()), (1, ""));
    assert!(
        stderr.contains("web does not fit on any other node and keeps running\n    n2: Capacity: MEMORY_MB"),
        "{stderr}"
    );
    assert!(stderr.contains("To cancel the drain, run `holm node drain n1 --cancel`"), "{stderr}");
    drop(server);
}

#[tokio::test]
async fn drain_reports_that_somebody_cancelled_it() {
    let (server, endpoint) = cluster(|_, got| match got.method {
        Method::POST => Act::json(202, &drain(json!([left("web", "moves", json!([]))]), false)),
        _ => Act::problem(404, "not_found", "node `n1` is not being drained"),
    })
    .await;
    let (code, _, stderr) = run(&["--endpoint", &endpoint, "node", "drain", "n1"]).await;
    assert_eq!(code, 1);
    assert!(stderr.contains("another request cancelled the drain of n1"), "{stderr}");
    drop(server);
}

#[tokio::test]
async fn evacuating_a_node_names_its_pinned_vms_and_one_refusal_does_not_keep_the_others() {
    let (server, endpoint) = cluster(|_, got| match (&got.method, got.target.as_str()) {
        (&Method::GET, target) if target.starts_with("/v1/vms?") => Act::json(
            200,
            &json!({
                "items": [vm("db", "pinned", "on"), vm("web", "failover", "on")], "next": null, "revision": 40,
            }),
        ),
        (&Method::GET, target) if target.starts_with("/v1/vms/") => {
            let name = target.trim_start_matches("/v1/vms/");
            Act::json(200, &json!({"id": format!("id-of-{name}"), "name": name, "project": "default"}))
        }
        (&Method::POST, target) if target.ends_with("/evacuate") => {
            Act::problem(409, "wrong_state", "node `n1` is up; drain it instead")
        }
        other => panic!("unexpected {other:?}"),
    })
    .await;
    let all = ["--endpoint", &endpoint, "vm", "evacuate", "--node", "n1", "--confirm-node-off"];
    let (code, _, stderr) = run(&all).await;
    assert_eq!((code, stderr.matches("drain it instead").count()), (1, 1), "{stderr}");
    let two = ["--endpoint", &endpoint, "vm", "evacuate", "a", "b", "--confirm-node-off"];
    let (code, _, stderr) = run(&two).await;
    assert_eq!((code, stderr.matches("drain it instead").count()), (1, 2), "{stderr}");
    drop(server);
}
