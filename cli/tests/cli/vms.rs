//! Commands about VMs: their waits, several names at once, projects.

use std::process::Stdio;
use std::time::Duration;

use crate::program::test_server::Act;
use crate::program::{cluster, code, holm, run, stderr, stdout, vm};
use serde_json::{Value, json};

#[tokio::test]
async fn create_waits_and_prints_no_progress_into_a_pipe() {
    let (server, endpoint) = cluster(|got| match got.target.as_str() {
        "/v1/vms" => Act::json(202, &vm("BUILD", Some("scheduling"))),
        target if target.starts_with("/v1/events") => Act::Stream("text/event-stream", ":\n\n".into()),
        _ => Act::json(200, &vm("ACTIVE", None)),
    })
    .await;
    let create = ["vm", "create", "web", "--flavor", "small", "--image", "guest", "--endpoint", &endpoint];
    let output = run(&create).await;
    assert_eq!((code(&output), stderr(&output)), (0, String::new()));
    assert!(stdout(&output).starts_with("VM web is ACTIVE on n1 after "), "{}", stdout(&output));
    let body: Value = serde_json::from_slice(&server.got()[0].body).unwrap();
    assert_eq!(body, json!({"name": "web", "flavor": "small", "image": "guest", "on_no_host": "queue"}));
    let output = run(&[&create[..], &["--no-wait", "-o", "name"]].concat()).await;
    assert_eq!(stdout(&output), "web\n");
}

#[tokio::test]
async fn a_create_that_ends_in_error_is_exit_code_1() {
    let (_server, endpoint) = cluster(|got| match got.target.as_str() {
        "/v1/vms" => Act::json(202, &vm("BUILD", Some("scheduling"))),
        target if target.starts_with("/v1/events") => Act::Stream("text/event-stream", ":\n\n".into()),
        _ => {
            let mut vm = vm("ERROR", None);
            vm["fault"] = json!({"message": "no host", "node": null, "at": "2026-11-30T12:00:00.000Z"});
            vm["refusals"] =
                json!([{"node": "n1", "node_id": 1, "by": "Capacity", "message": "VCPU: 9 wanted"}]);
            Act::json(200, &vm)
        }
    })
    .await;
    let output =
        run(&["vm", "create", "web", "--flavor", "f", "--image", "i", "--endpoint", &endpoint]).await;
    assert_eq!(code(&output), 1);
    assert!(
        stderr(&output).starts_with(
            "error: VM `web` is ERROR: no host\n  refused by n1: Capacity: VCPU: 9 wanted\n  hint: "
        ),
        "{}",
        stderr(&output)
    );
}

#[tokio::test]
async fn stop_reports_at_once_that_the_node_is_down() {
    let (_server, endpoint) = cluster(|got| match got.target.as_str() {
        target if target.starts_with("/v1/events") => Act::Stream("text/event-stream", ":\n\n".into()),
        _ => {
            let mut vm = vm("ACTIVE", Some("powering-off"));
            vm["node_up"] = json!(false);
            Act::json(202, &vm)
        }
    })
    .await;
    let output = run(&["vm", "stop", "web", "--endpoint", &endpoint]).await;
    assert_eq!(code(&output), 3);
    assert_eq!(
        stderr(&output),
        "error: VM `web` is on node n1, which is down. The request is queued until n1 returns\n  hint: if \
         the machine is off, run `holm vm evacuate web --confirm-node-off` to take the VM from that node. \
         The VM then loses its root disk, so restore it with `holm backup restore --all`\n"
    );
}

#[tokio::test]
async fn a_stale_read_requests_the_local_state() {
    let (server, endpoint) = cluster(|_| Act::json(200, &vm("ACTIVE", None))).await;
    let output = run(&["vm", "show", "web", "--stale", "--endpoint", &endpoint]).await;
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    assert_eq!(server.got()[0].target, "/v1/vms/web?consistency=stale");
}

#[tokio::test]
async fn ctrl_c_ends_the_wait_and_describes_the_vm() {
    let (server, endpoint) = cluster(|got| match got.target.as_str() {
        "/v1/vms" => Act::json(202, &vm("BUILD", Some("scheduling"))),
        target if target.starts_with("/v1/events") => Act::Stream("text/event-stream", ":\n\n".into()),
        _ => Act::json(200, &vm("BUILD", Some("scheduling"))),
    })
    .await;
    let mut create = holm(&["vm", "create", "web", "--flavor", "f", "--image", "i", "--endpoint", &endpoint]);
    let child = create.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("holm can be started");
    let pid = i32::try_from(child.id().expect("it runs")).expect("process ids fit");
    // Once the command reads the record again, it is surely waiting.
    while server.got().len() < 3 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), nix::sys::signal::Signal::SIGINT)
        .expect("it runs");
    let ended = tokio::time::timeout(Duration::from_secs(30), child.wait_with_output());
    let output = ended.await.expect("holm ends").expect("holm can be waited for");
    assert_eq!(code(&output), 3);
    assert_eq!(
        stderr(&output),
        "error: VM `web`: you interrupted the wait. Its current state is scheduling\n  hint: the cluster is \
         still working on the request. Run `holm vm explain web` to check\n"
    );
}

#[tokio::test]
async fn a_vm_that_cannot_be_deleted_does_not_stop_the_deletion_of_others() {
    let (server, endpoint) = cluster(|got| match (got.method.as_str(), got.target.as_str()) {
        ("GET", "/v1/vms/a") => Act::json(200, &json!({"id": "id-a", "name": "a"})),
        ("GET", "/v1/vms/b") => Act::json(200, &json!({"id": "id-b", "name": "b"})),
        ("DELETE", "/v1/vms/id-b") => Act::json(202, &json!({"id": "id-b", "name": "b", "revision": 9})),
        ("DELETE", _) => Act::problem(409, "wrong_state", "VM `a` is busy"),
        _ => Act::problem(404, "not_found", "there is no such VM"),
    })
    .await;
    let output = run(&["vm", "delete", "a", "b", "--endpoint", &endpoint]).await;
    assert_eq!((code(&output), stdout(&output)), (1, "VM b deleted\n".into()));
    assert!(stderr(&output).starts_with("error: VM `a` is busy\n"), "{}", stderr(&output));
    assert_eq!(server.got().iter().filter(|got| got.method == "DELETE").count(), 2);
}

#[tokio::test]
async fn unknown_name_means_that_no_vm_is_deleted() {
    let (server, endpoint) = cluster(|got| match (got.method.as_str(), got.target.as_str()) {
        ("GET", "/v1/vms/db") => Act::json(200, &json!({"id": "id-db", "name": "db"})),
        ("DELETE", "/v1/vms/id-db") => Act::json(202, &json!({"id": "id-db", "name": "db", "revision": 9})),
        _ => Act::problem(404, "not_found", "there is no VM `backup`"),
    })
    .await;
    let deletes = || server.got().iter().filter(|got| got.method == "DELETE").count();
    let output = run(&["vm", "delete", "db", "backup", "--endpoint", &endpoint]).await;
    assert_eq!((code(&output), deletes()), (1, 0));
    assert!(
        stderr(&output).starts_with("error: there is no VM `backup`, so no VMs were deleted\n"),
        "{}",
        stderr(&output)
    );
    let output = run(&["vm", "delete", "db", "backup", "--if-exists", "--endpoint", &endpoint]).await;
    assert_eq!((code(&output), stdout(&output), deletes()), (0, "VM db deleted\n".into(), 1));
}

#[tokio::test]
async fn commands_succeed_when_their_goal_is_reached_already() {
    let mut off = vm("SHUTOFF", None);
    off["power"] = json!("off");
    let (_server, endpoint) = cluster(move |got| match (got.method.as_str(), got.target.as_str()) {
        ("GET", target) if target.starts_with("/v1/vms/") => Act::json(200, &off),
        ("GET", target) if target.starts_with("/v1/waits/") => {
            Act::problem(404, "no_such_route", "this is 0.4.0")
        }
        ("GET", "/v1/freeze") => Act::problem(404, "not_found", "the cluster is not frozen"),
        (_, "/v1/freeze") => Act::problem(409, "wrong_state", "the cluster is not frozen"),
        _ => Act::problem(409, "wrong_state", "VM `web` is off already"),
    })
    .await;
    let output = run(&["vm", "stop", "web", "--endpoint", &endpoint]).await;
    assert_eq!((code(&output), stdout(&output)), (0, "VM web is already SHUTOFF\n".into()));
    let output = run(&["vm", "reboot", "web", "--endpoint", &endpoint]).await;
    assert_eq!(code(&output), 1, "a reboot that is refused has not taken place");
    let output = run(&["cluster", "freeze", "--end", "--endpoint", &endpoint]).await;
    assert_eq!((code(&output), stdout(&output)), (0, "the cluster is not frozen\n".into()));
}

#[tokio::test]
async fn the_project_that_was_chosen_goes_with_every_request() {
    let list = json!({"items": [vm("ACTIVE", None)], "next": null, "revision": 40});
    let (server, endpoint) = cluster(move |_| Act::json(200, &list)).await;
    let asked = |arguments: &[&str], from_env: &str| {
        let mut command = holm(arguments);
        command.args(["--endpoint", &endpoint]).env("HOLM_PROJECT", from_env);
        command
    };
    for (arguments, from_env, sent) in [
        (&["vm", "list"][..], "", None),
        (&["vm", "list"], "ship", Some("ship")),
        (&["vm", "list", "--project", "shop"], "ship", Some("shop")),
        (&["vm", "list", "--project", "default"], "ship", Some("default")),
    ] {
        let output = asked(arguments, from_env).output().await.expect("holm can be started");
        assert_eq!(code(&output), 0, "{}", stderr(&output));
        let got = server.got().pop().expect("it asked");
        assert_eq!(got.header("holm-project"), sent, "{arguments:?}, {from_env:?}");
    }
    for (arguments, from_env, blamed) in [
        (&["vm", "list", "--project", ""][..], "ship", "--project"),
        (&["vm", "list", "--project", "a b"], "", "--project"),
        (&["vm", "list"], "\u{fc}", "HOLM_PROJECT"),
    ] {
        let output = asked(arguments, from_env).output().await.expect("holm can be started");
        assert_eq!(code(&output), 2, "{arguments:?}");
        assert!(stderr(&output).contains(&format!("error: {blamed} ")), "{}", stderr(&output));
    }
}

#[tokio::test]
async fn a_list_of_all_projects_names_each_vms_project() {
    let of = |project: &str| {
        let mut vm = vm("ACTIVE", None);
        vm["project"] = json!(project);
        vm
    };
    let list = json!({"items": [of("default"), of("shop")], "next": null, "revision": 40});
    let (server, endpoint) = cluster(move |_| Act::json(200, &list)).await;
    let output = run(&["vm", "list", "--all-projects", "--endpoint", &endpoint]).await;
    let shown = stdout(&output);
    let names: Vec<_> = shown.lines().skip(1).filter_map(|line| line.split_whitespace().next()).collect();
    assert_eq!(names, ["web", "shop/web"], "{shown}");
    let target = server.got().pop().expect("it asked").target;
    assert!(target.contains("all_projects=true"), "{target}");
}

#[tokio::test]
async fn create_says_once_into_a_pipe_that_no_node_fits() {
    let (_server, endpoint) = cluster(|got| match got.target.as_str() {
        "/v1/vms" => {
            let mut vm = vm("BUILD", Some("scheduling"));
            vm["refusals"] =
                json!([{"node": "n1", "node_id": 1, "by": "Capacity", "message": "VCPU: 9 wanted"}]);
            Act::json(202, &vm)
        }
        target if target.starts_with("/v1/events") => Act::Stream("text/event-stream", ":\n\n".into()),
        _ => Act::json(200, &vm("ACTIVE", None)),
    })
    .await;
    let output =
        run(&["vm", "create", "web", "--flavor", "f", "--image", "i", "--endpoint", &endpoint]).await;
    assert_eq!(
        stderr(&output),
        "VM web is waiting: scheduling, no node fits yet (n1: Capacity: VCPU: 9 wanted). Run `holm vm \
         explain web` for advice\n"
    );
}

#[tokio::test]
async fn stale_reads_empty_logs_and_overdue_stops_have_a_note() {
    let first_poll = std::sync::OnceLock::new();
    let is_stopping = move || first_poll.get_or_init(std::time::Instant::now).elapsed().as_secs() < 1;
    let by_id = format!("/v1/vms/{}", vm("ACTIVE", None)["id"].as_str().unwrap());
    let (_server, endpoint) = cluster(move |got| match got.target.as_str() {
        "/v1/vms/web/stop" => Act::json(202, &vm("ACTIVE", Some("powering-off"))),
        target if target == by_id && is_stopping() => Act::json(200, &vm("ACTIVE", Some("powering-off"))),
        target if target.starts_with("/v1/vms/web/log") => Act::Answer(200, "text/plain", String::new()),
        target if target.starts_with("/v1/events") => Act::Stream("text/event-stream", ":\n\n".into()),
        _ => Act::json(200, &vm("SHUTOFF", None)),
    })
    .await;
    for (words, note) in [
        (&["show", "web", "--stale"][..], "this output may be out of date"),
        (&["log", "web"], "the log of VM web is empty"),
        (&["stop", "web", "--timeout", "1"], "so its node probably powered it off"),
    ] {
        let output = run(&[&["--endpoint", &endpoint, "vm"], words].concat()).await;
        assert!(code(&output) == 0 && stderr(&output).contains(note), "{words:?}: {}", stderr(&output));
    }
}
