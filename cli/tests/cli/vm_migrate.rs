//! `holm vm migrate` with real daemons, and with a test server for the outcomes that they cannot produce on request.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::program::test_server::Act;
use crate::program::{cluster, code, outcome, stderr, stdout, vm};
use crate::vm_backup::Site;

fn run(site: &Site, line: &str) -> (i32, String, String) {
    let output = site.dev.holm_with(&line.split(' ').collect::<Vec<_>>(), &[]);
    (code(&output), stdout(&output), stderr(&output))
}

/// The output of a command that must succeed.
fn good(site: &Site, line: &str) -> String {
    site.dev.good(&line.split(' ').collect::<Vec<_>>())
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} in:\n{text}");
}

#[test]
fn vm_migrates_live_and_cold_with_its_disk() {
    let Some(site) = Site::new() else { return };
    // The VM was created with `--node n1`.
    let (exit_code, plan, _) = run(&site, "vm migrate web --dry-run");
    assert_eq!(exit_code, 1);
    assert_has(&plan, &["VM web cannot migrate from n1", "--node"]);
    let plan = good(&site, "vm migrate web --node n2 --dry-run");
    assert_has(&plan, &["can migrate live from n1 to n2 (simulated", "of disks, 64.0 MiB of memory"]);
    assert_eq!(good(&site, "vm migrate web --node n1"), "VM web is already on n1\n");
    assert_has(
        &run(&site, "vm migrate web --node n2 --bandwidth 50").2,
        &["--bandwidth must be at least 64 KiB"],
    );
    assert_eq!(good(&site, "operation list -o name"), "");

    let (exit_code, result, notes) = run(&site, "vm migrate web --node n2 --max-pause 1m");
    assert_eq!(exit_code, 0, "{notes}");
    assert_has(&notes, &["Migrate VM web live from n1 to n2 is operation", "Ctrl-C ends only the wait"]);
    assert_has(&result, &["VM web is ACTIVE on n2 after a live migration", "from n1", "(simulated"]);
    site.assert_disk("web", "what the guest wrote");
    assert_eq!(site.vm("web")["run"], 1);

    assert_has(
        &good(&site, "vm migrate web --node n1 --cold"),
        &["VM web is ACTIVE on n1 after a cold migration"],
    );
    site.assert_disk("web", "what the guest wrote");
    assert_eq!(site.vm("web")["run"], 2);
}

#[test]
fn slow_migration_outlives_ctrl_c_and_can_be_cancelled() {
    let Some(site) = Site::new() else { return };
    // At the lowest bandwidth, this data takes longer than any test.
    fs::write(site.disk("web"), vec![7; 32 << 20]).expect("the VM has a directory");
    assert_has(
        &good(&site, "cluster policy set --migration-bandwidth 64K"),
        &["migration-bandwidth 64.0 KiB/s"],
    );
    let mut command = site.dev.command(&["vm", "migrate", "web", "--node", "n2"], &[]);
    let mut waiting = command.stderr(Stdio::piped()).spawn().expect("holm can be started");
    let mut notes = BufReader::new(waiting.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    assert!(
        notes.any(|line| line.contains("copying the disks")),
        "{}",
        good(&site, "operation list -o json")
    );
    kill(Pid::from_raw(waiting.id().cast_signed()), Signal::SIGINT).expect("holm is running");
    assert_has(&notes.collect::<String>(), &["is still running", "run `holm operation cancel "]);
    assert_eq!(waiting.wait().expect("holm ends").code(), Some(3));

    let vm = site.vm("web");
    let id = vm["migration"]["operation"].as_str().expect("the VM shows its migration");
    assert_eq!(vm["status"], "ACTIVE");
    assert_has(&good(&site, "vm list"), &["ACTIVE (migrating)", "VM web is migrating live from n1 to n2"]);
    assert_eq!(good(&site, "vm list --status MIGRATING -o name"), "web\n");
    assert_has(&good(&site, "node show n2"), &["Incoming VMs:"]);
    assert_has(&good(&site, "vm explain web"), &[id]);

    assert_has(&good(&site, &format!("operation cancel {id}")), &["VM web stays on node `n1`"]);
    assert_eq!((&site.vm("web")["node"], &site.vm("web")["migration"]), (&json!("n1"), &Value::Null));
    assert!(!good(&site, "node show n2").contains("Incoming VMs:"));
    assert_has(&good(&site, "cluster policy set --migration-bandwidth unlimited"), &["bandwidth unlimited"]);
}

/// Runs `holm vm migrate` against a server whose migration ends with this state and result code.
async fn migrate_until(state: &str, result: &str) -> (i32, String, String) {
    let plan = json!({
        "vm": "web", "from": "n2", "to": "n1", "live": true, "summary": "", "obstacles": [], "simulated": false,
        "warnings": ["the pause is long"],
    });
    let operation = json!({
        "id": "4f9c21d7-0000-0000-0000-000000000000", "kind": "migration", "description": "Migrate VM web",
        "project": "default", "target": {"kind": "vm", "id": "00000000-0000-0000-0000-000000000017", "name": "web"},
        "details": {"from": "n2", "mode": "live", "pause_ms": "240"}, "actor": "admin", "state": state, "may_cancel": false,
        "result": {"code": result, "args": {}, "message": "The reason"}, "started_at": "2026-11-30T12:00:00.000Z",
        "revision": 9,
    });
    let (_server, endpoint) = cluster(move |got| match got.target.as_str() {
        "/v1/vms/web/migrate?dry_run=true" => Act::json(200, &plan),
        "/v1/vms/web/migrate" => Act::json(202, &operation),
        _ => Act::json(200, &vm("ACTIVE", None)),
    })
    .await;
    outcome(&["vm", "migrate", "web", "--endpoint", &endpoint]).await
}

#[tokio::test]
async fn result_has_the_destination_and_the_measured_pause() {
    let (exit_code, printed, errors) = migrate_until("succeeded", "succeeded").await;
    assert_eq!(exit_code, 0, "{errors}");
    assert_has(&printed, &["VM web is ACTIVE on n1 after", "from n2. The guest was paused for 240 ms\n"]);
}

#[tokio::test]
async fn migration_that_does_not_succeed_is_an_error() {
    for (state, result) in
        [("failed", "migration_failed"), ("failed", "guest_restarted"), ("cancelled", "cancelled")]
    {
        let (exit_code, printed, errors) = migrate_until(state, result).await;
        assert_eq!((exit_code, printed.as_str()), (1, ""), "{errors}");
        assert_has(&errors, &["warning: the pause is long", "error: operation 4f9c21d7", ". The reason"]);
    }
}
