//! A release brings its hypervisor and the host's files. The guests run on the stand-in, which names different versions.

use std::fs;

use holm_harness::real::{path_with_stand_in, stand_in_script};
use holm_testing::until_some;
use serde_json::Value;

use super::publisher::Publisher;
use super::site::{Site, until_equal, upgrade_to};

const OLD: &str = "v53.0.0-stand-in";
const NEW: &str = "v55.0.0-stand-in";
const WATCHDOG: &str = include_str!("../../../../node/systemd/holm-watchdog.service");
const WATCHDOG_FILE: &str = "etc/systemd/system/holm-watchdog.service";

/// The unit of 0.7.0.
fn old_watchdog() -> String {
    let lines = WATCHDOG
        .lines()
        .filter(|it| !it.starts_with("# Holm has refused") && !it.starts_with("RestartPrevent"));
    lines.flat_map(|line| [line, "\n"]).collect()
}

fn publish(publisher: &Publisher, version: &str) {
    publisher.release(version);
    publisher.run(&format!("mkdir holm-{version}/hypervisor"));
    path_with_stand_in(
        &publisher.path(&format!("holm-{version}/hypervisor")),
        &stand_in_script("v55.0").unwrap(),
    )
    .unwrap();
    publisher.run(&format!("tar --zstd -cf {version}.tar.zst holm-{version}"));
    publisher.sign(&format!("{version}.tar.zst"));
}

/// One node with v53.0 on its `PATH`, and the VM `till`.
fn old_site(publisher: &Publisher) -> Site {
    let mut site = Site::new(publisher, 1);
    let host = &mut site.hosts[0];
    host.stop();
    host.shell("mkdir -p bin etc/systemd/system; holmd test-guest guest.elf");
    path_with_stand_in(&host.path("bin"), &stand_in_script("v53.0").unwrap()).unwrap();
    host.start();
    until_version(&site, "node show n1", OLD);
    site.good(&format!("image import {} --name guest", site.hosts[0].path("guest.elf").display()));
    site.good("vm create till --image guest --memory 16M");
    site
}

#[track_caller]
fn until_version(site: &Site, show: &str, version: &str) {
    until_equal(&Some(Value::from(version)), || {
        site.read(show).map(|it| it["hypervisor"]["version"].clone())
    });
}

fn until_check_prints(site: &Site, text: &str) -> bool {
    until_some(&format!("the check prints: {text}"), || {
        let output = site.run("check");
        String::from_utf8_lossy(&output.stdout).contains(text).then_some(output.status.success())
    })
}

#[test]
fn guest_on_a_faulty_hypervisor_is_named_until_a_rollout_restarts_it() {
    let Some(publisher) = Publisher::new("the hypervisor of a release") else { return };
    publish(&publisher, "9.1.0");
    let (top, cell) = (Site::new(&publisher, 1), old_site(&publisher));
    cell.join(&top, "north");
    assert!(!until_check_prints(&cell, "Node n1 has no better one yet"));
    let host = &cell.hosts[0];
    fs::write(host.path("etc/systemd/system/holmd.service"), "ExecStart=/usr/local/bin/holmd run --mine")
        .unwrap();
    fs::write(host.path(WATCHDOG_FILE), old_watchdog()).unwrap();

    let roll_out = "rollout start --release @/9.1.0.tar.zst --settle 0s --trial-soak 1s";
    top.good(roll_out);
    top.good("rollout wait");
    until_version(&cell, "node show n1", NEW);
    until_version(&cell, "vm show till", OLD);
    assert!(!until_check_prints(&cell, "run `holm vm reboot till`"));
    assert!(!until_check_prints(&top, "VM till runs on a hypervisor that can lose data"));
    until_equal(&WATCHDOG.to_owned(), || fs::read_to_string(host.path(WATCHDOG_FILE)).unwrap());
    until_check_prints(&cell, "The files are /etc/systemd/system/holmd.service");
    assert!(fs::read_to_string(host.path("etc/systemd/system/holmd.service")).unwrap().ends_with("--mine"));

    cell.good("vm create second --image guest --memory 16M");
    let runs = || ["till", "second"].map(|vm| cell.json(&format!("vm show {vm}"))["run"].as_u64().unwrap());
    assert_eq!(runs(), [1, 1]);
    top.good(&format!("{roll_out} --allow-restart"));
    top.good("rollout wait");
    assert_eq!(runs(), [2, 1]);
    until_version(&cell, "vm show till", NEW);
    until_equal(&true, || cell.run("check").status.success());
}

#[test]
fn trial_uses_the_new_hypervisor_and_its_return_changes_no_file() {
    let Some(publisher) = Publisher::new("the hypervisor on trial") else { return };
    publish(&publisher, "9.1.0");
    let site = old_site(&publisher);
    let host = &site.hosts[0];
    // The running daemon has the same files as the release, and would install them at its next start.
    fs::write(host.path("etc/systemd/system/holmd.service"), "").unwrap();
    fs::write(host.path(WATCHDOG_FILE), old_watchdog()).unwrap();
    site.good("cluster upgrade --to @/9.1.0.tar.zst --settle 0s --soak 1h --no-wait");
    until_version(&site, "node show n1", NEW);
    site.good("vm create second --image guest --memory 16M");
    assert_eq!(fs::read_to_string(host.path(WATCHDOG_FILE)).unwrap(), old_watchdog());
    assert!(!host.path("opt/holm/host-files.json").exists());

    site.run("cluster upgrade --cancel");
    until_version(&site, "node show n1", OLD);
    until_version(&site, "vm show second", NEW);
    site.good("vm stop second");
}

#[test]
fn rollout_restarts_no_further_vm_after_one_has_failed() {
    let Some(publisher) = Publisher::new("a failed restart") else { return };
    publish(&publisher, "9.1.0");
    let (top, cell) = (Site::new(&publisher, 1), old_site(&publisher));
    cell.good("vm create second --image guest --memory 16M");
    cell.good(&upgrade_to("9.1.0"));
    cell.join(&top, "north");
    let script = format!("#!/bin/sh\n[ \"$1\" = --version ] && echo cloud-hypervisor {NEW}\n");
    path_with_stand_in(&cell.hosts[0].path("opt/holm/9.1.0/hypervisor"), &script).unwrap();

    top.good("rollout start --release @/9.1.0.tar.zst --settle 0s --allow-restart");
    top.bad("rollout wait", &["rollout 1 is failed"]);
    let status = top.json("rollout status").to_string();
    assert!(status.contains("No further VM was restarted"), "{status}");
    let mut statuses = ["till", "second"].map(|vm| cell.json(&format!("vm show {vm}"))["status"].to_string());
    statuses.sort();
    assert_eq!(statuses, [r#""ACTIVE""#, r#""ERROR""#]);
}

#[test]
fn rollout_names_the_vms_that_a_restart_would_not_help() {
    let Some(publisher) = Publisher::new("a useless restart") else { return };
    publisher.release("9.1.0");
    let (top, cell) = (Site::new(&publisher, 1), old_site(&publisher));
    cell.join(&top, "north");
    top.good("rollout start --release @/9.1.0.tar.zst --settle 0s --trial-soak 1s --allow-restart");
    top.good("rollout wait");
    let status = top.json("rollout status").to_string();
    assert!(status.contains("because their nodes have no better one: till"), "{status}");
    assert_eq!(cell.json("vm show till")["run"], 1);
}

#[test]
fn downgrade_never_takes_the_firmware_away() {
    let Some(publisher) = Publisher::new("a downgrade without firmware") else { return };
    for version in ["9.1.0", "9.2.0"] {
        publish(&publisher, version);
    }
    fs::write(publisher.path("holm-9.2.0/hypervisor/CLOUDHV.fd"), "firmware").unwrap();
    publisher.run("tar --zstd -cf 9.2.0.tar.zst holm-9.2.0");
    publisher.sign("9.2.0.tar.zst");
    let site = old_site(&publisher);
    site.good(&upgrade_to("9.2.0"));
    let downgrade = format!("{} --allow-downgrade", upgrade_to("9.1.0"));
    site.refuses(&downgrade, &["would lose its firmware", "No node was changed"]);
}
