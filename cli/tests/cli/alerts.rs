//! `holm alert` with real daemons, an HTTP receiver and an SMTP server.

pub mod receivers;

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::Duration;

use holm_api::AlertState::{Firing, Resolved};
use holm_testing::{send_signal, until_some};
use nix::libc;
use nix::sys::signal::Signal;
use serde_json::Value;

use self::receivers::{Hook, MailServer};
use crate::dev::Dev;

const MARKUP: &str = "<img src=x onerror=alert(1)>";

fn run(dev: &Dev, line: &str) -> String {
    dev.good(&line.split(' ').collect::<Vec<_>>())
}

fn refused(dev: &Dev, line: &str) -> String {
    dev.bad(&line.split(' ').collect::<Vec<_>>())
}

fn json(dev: &Dev, line: &str) -> Value {
    serde_json::from_str(&run(dev, &format!("{line} -o json"))).unwrap()
}

/// A cluster with the image `guest` that sends alerts without delay.
fn cluster(nodes: usize) -> Option<Dev> {
    let dev = Dev::new()?;
    run(&dev, &format!("dev up --nodes {nodes} --hypervisor simulated"));
    let guest = dev.path().join("guest.elf").display().to_string();
    dev.good(&["dev", "guest", &guest]);
    dev.good(&["image", "import", &guest]);
    run(&dev, "alert policy set --delay 0 --group 0 --disk-percent 100");
    Some(dev)
}

pub fn kill_node(dev: &Dev, name: &str) {
    let node = dev.nodes().iter().position(|node| node["name"] == name).unwrap();
    send_signal(dev.pid(node), Signal::SIGKILL);
}

/// Simulates a slow disk: a lease blocks the next process that opens `path` for writing, for a second.
fn delay_next_write(path: &Path) {
    std::fs::write(path, "").unwrap();
    let file = File::open(path).unwrap();
    // SAFETY: the descriptor is open, and these commands take plain numbers.
    let control = move |command, value: i32| unsafe { libc::fcntl(file.as_raw_fd(), command, value) };
    // A process that another test starts may have inherited the file while it was open for writing.
    until_some("the lease", || (control(libc::F_SETLEASE, libc::F_RDLCK) == 0).then_some(()));
    // Without an owner, the kernel sends no SIGIO.
    assert_eq!(control(libc::F_SETOWN, 0), 0);
    std::thread::spawn(move || {
        until_some("a writer waits", || (control(libc::F_GETLEASE, 0) == libc::F_UNLCK).then_some(()));
        std::thread::sleep(Duration::from_secs(1));
    });
}

#[test]
fn undelivered_alerts_survive_the_leader_and_arrive_in_one_message() {
    let Some(dev) = cluster(3) else { return };
    let hook = Hook::start();
    run(&dev, &format!("alert target create ops --webhook {}", hook.url()));
    let leader = json(&dev, "alert target test ops")["node"].as_str().unwrap().to_owned();
    hook.respond_with(503);
    let create = ["vm", "create", "lost", "--image", "guest", "--memory", "64", "--selector", "rack=none"];
    dev.bad(&[&create[..], &["--on-no-host", "fail", "--description", MARKUP]].concat());
    let target = until_some("a failed delivery", || {
        Some(json(&dev, "alert target show ops")).filter(|target| target["problem"].is_string())
    });
    assert!(target["problem"].as_str().unwrap().contains("responded with 503"), "{target}");
    assert!(!target.to_string().contains("s3cret"), "{target}");
    let findings = String::from_utf8(dev.holm_with(&["check"], &[]).stdout).unwrap();
    assert!(findings.contains("alert target ops is failing"), "{findings}");

    kill_node(&dev, &leader);
    until_some("the alert about the node", || run(&dev, "alert list").contains("node-down").then_some(()));
    // An attempt that began before the alert must not be the one that succeeds.
    run(&dev, &format!("alert target create ops --replace --webhook {}", hook.url()));
    let events = || run(&dev, "events");
    until_some("another attempt", || events().split_once("replaced")?.1.contains("503").then_some(()));
    hook.respond_with(200);
    let (notice, alert) = hook.wait("vm-failed", "lost", Firing);
    assert_eq!(alert.description, MARKUP);
    assert_ne!(notice.node, leader);
    assert!(run(&dev, "alert list -o json").contains("lost › "), "the web page has no link for the alert");
    assert_eq!(hook.wait("node-down", &leader, Firing).0.id, notice.id);

    run(&dev, "dev up");
    run(&dev, "vm delete lost");
    hook.wait("node-down", &leader, Resolved);
    assert_eq!(hook.wait("vm-failed", "lost", Resolved).1.resolution.unwrap(), "VM lost was deleted");
    until_some("the end of the deliveries", || {
        Some(json(&dev, "alert target show ops"))
            .filter(|it| it["undelivered"] == 0 && it["problem"].is_null())
    });
}

#[test]
fn failover_and_the_loss_of_the_quorum_are_reported() {
    let Some(dev) = cluster(3) else { return };
    let hook = Hook::start();
    run(&dev, &format!("alert target create ops --webhook {}", hook.url()));
    run(&dev, "cluster policy set --lease-ttl 9s --margin 2s");
    run(&dev, "vm create till --image guest --memory 64 --availability failover");
    let first = json(&dev, "vm show till")["node"].as_str().unwrap().to_owned();
    kill_node(&dev, &first);
    let (_, alert) = hook.wait("vm-failed-over", "till", Resolved);
    assert!(alert.message.contains(&format!("its node `{first}` did not respond")), "{alert:?}");
    assert!(alert.resolution.unwrap().starts_with("VM till runs again, on node "));

    let others: Vec<_> = ["n1", "n2", "n3"].into_iter().filter(|node| *node != first).collect();
    let last = dev.nodes().into_iter().find(|node| node["name"] == others[1]).unwrap();
    let data_dir = Path::new(last["data_dir"].as_str().unwrap());
    delay_next_write(&data_dir.join("quorum-lost.tmp"));
    kill_node(&dev, others[0]);
    let (notice, lost) = hook.wait("no-quorum", others[1], Firing);
    assert_eq!(notice.node, others[1]);
    // The notice of recovery must survive a restart of the node.
    kill_node(&dev, others[1]);
    assert!(data_dir.join("quorum-lost.json").exists(), "the alert was sent before it was recorded");
    run(&dev, "dev up");
    assert_eq!(hook.wait("no-quorum", others[1], Resolved).1.since, lost.since);
}

#[test]
fn old_backup_and_full_disk_are_reported_by_email() {
    let Some(mail) = MailServer::start("alerts by email") else { return };
    let Some(dev) = cluster(1) else { return };
    dev.good(&["vm", "create", "web", "--image", "guest", "--memory", "64", "--description", MARKUP]);
    run(
        &dev,
        &format!("alert target create mail --email a@example.com,b@example.com --smtp {}", mail.address),
    );
    run(&dev, "alert policy set --backup-max-age 1s");
    for recipient in ["X-RcptTo: a@example.com", "X-RcptTo: b@example.com"] {
        let email = mail.wait(&[recipient, "FIRING: VM web needs a backup: none is recorded", MARKUP]);
        assert!(email.contains("Content-Type: text/plain; charset=utf-8"), "{email}");
    }

    let place = tempfile::tempdir().unwrap();
    run(&dev, &format!("vm backup web --to {}", place.path().display()));
    assert!(json(&dev, "vm show web")["last_backup_at"].is_string());
    run(&dev, "alert policy set --backup-max-age 1h");
    mail.wait(&["RESOLVED: VM web has a current backup"]);
    run(&dev, "alert policy set --backup-max-age 1s");
    mail.wait(&["FIRING: VM web needs a backup: its last one is older than 1 second"]);

    let usage = until_some("a measurement", || {
        Some(json(&dev, "node show n1")["usage"].clone()).filter(|usage| usage["disk_used_bytes"].is_u64())
    });
    if usage["disk_used_bytes"].as_u64().unwrap() * 50 > usage["disk_total_bytes"].as_u64().unwrap() {
        run(&dev, "alert policy set --disk-percent 1");
        mail.wait(&["FIRING: node n1 is low on disk space: "]);
    }
}

#[test]
fn top_reports_a_cell_that_it_cannot_reach() {
    let (Some(top), Some(cell)) = (cluster(1), Dev::new()) else { return };
    let hook = Hook::start();
    run(&cell, "dev up --nodes 1 --hypervisor simulated");
    run(&cell, &format!("cell join {} --name berlin", run(&top, "cell token create").trim()));
    run(&top, &format!("alert target create ops --webhook {}", hook.url()));
    kill_node(&cell, "n1");
    assert_eq!(hook.wait("cell-down", "berlin", Firing).1.subject_kind, "cell");
    run(&cell, "dev up");
    hook.wait("cell-down", "berlin", Resolved);
}

#[test]
fn test_of_a_target_reports_the_cause_and_no_secret() {
    let Some(dev) = cluster(2) else { return };
    let hook = Hook::start();
    let token = dev.path().join("token.txt");
    std::fs::write(&token, "\u{feff}t0ken\r\n").unwrap();
    run(&dev, &format!("alert target create ops --webhook {} --token-file {}", hook.url(), token.display()));
    for node in ["n1", "n2"] {
        run(&dev, &format!("alert target test ops --node {node}"));
        assert_eq!(hook.wait("test", node, Firing).0.node, node);
    }
    assert!(hook.heads()[0].starts_with("POST /hook/s3cret "), "{:?}", hook.heads());
    assert!(hook.heads()[0].contains("authorization: Bearer t0ken\r\n"), "{:?}", hook.heads());

    hook.respond_with(302);
    let error = refused(&dev, "alert target test ops");
    assert!(error.contains("does not follow redirects") && !error.contains("s3cret"), "{error}");
    for (line, expected) in [
        ("create ops --webhook http://127.0.0.1:9/", "--replace"),
        ("create new --webhook example.com", "--webhook must be a URL"),
        ("create new --email ops --smtp 127.0.0.1:9", "--email: \"ops\" is not an email address"),
        ("create new --email a@example.com --smtp 127.0.0.1:x", "--smtp must be HOST or HOST:PORT"),
        ("test other", "`holm alert target list`"),
    ] {
        let error = refused(&dev, &format!("alert target {line}"));
        assert!(error.contains(expected), "{line}: {error}");
    }
    assert!(refused(&dev, "alert policy set --delay 2d").contains("--delay must be at most 1 day"));
    refused(&dev, "vm create lost --image guest --memory 64 --selector rack=none --on-no-host fail");
    let deleted = dev.holm_with(&["alert", "target", "delete", "ops"], &[]);
    let notes = String::from_utf8(deleted.stderr).unwrap();
    assert!(deleted.status.success() && notes.contains("ops had 1 undelivered alert,"), "{notes}");
    assert!(notes.contains("alerts are off"), "{notes}");
    assert_eq!(run(&dev, "alert target list -o name"), "");
}
