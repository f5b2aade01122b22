//! A top upgrades and reboots the hosts of its cells.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use holm_testing::{PATIENCE, skip, skips_without, until, until_some};
use serde_json::{Value, json};

use super::publisher::Publisher;
use super::site::{Site, until_equal};
use crate::sites::slow_link::SlowLink;

const ROLL_OUT: &str = "rollout start --release @/9.1.0.tar.zst --waves 100% --settle 0s";
/// More than two connections of the slow link can carry.
const PADDING_BYTES: usize = 1_200_000;

fn join(publisher: &Publisher, top: &Site, name: &str) -> Site {
    let cell = Site::new(publisher, 1);
    cell.join(top, name);
    cell
}

fn join_slowly(publisher: &Publisher, top: &Site, name: &str) -> Option<(Site, Arc<SlowLink>)> {
    if skips_without("a release on a slow link", &["ip"]) {
        return None;
    }
    let started = SlowLink::start(&[top.hosts[0].addresses.api.to_string()]);
    let (link, namespace) = started.map_err(|error| skip("a release on a slow link", error)).ok()?;
    let cell = Site::of_one_node(publisher, Some(namespace));
    cell.join(top, name);
    Some((cell, link))
}

fn until_stage(top: &Site, cell: &str, stage: &str) -> Value {
    until_some(&format!("{cell} is {stage}"), || {
        let status = top.read("rollout status")?;
        let row = status["cells"].as_array().unwrap().iter().find(|it| it["cell"] == cell).unwrap().clone();
        assert!(stage == "failed" || row["stage"] != "failed", "{row}");
        (row["stage"] == stage).then_some(row)
    })
}

/// Waits for a field of the cell's report about its hosts.
fn until_reported(top: &Site, cell: &str, field: &str, expected: &[&str]) {
    until_equal(&json!(expected), || top.json(&format!("cell show {cell}"))["hosts"][field].clone());
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn release_reaches_a_cell_that_was_off_and_one_that_loses_its_link() {
    let Some(publisher) = Publisher::new("the rollout of a release") else { return };
    publisher.release_with("9.1.0", "", PADDING_BYTES);
    let top = Site::new(&publisher, 1);
    let Some((ship, link)) = join_slowly(&publisher, &top, "ship") else { return };
    let [north, mut south] = ["north", "south"].map(|name| join(&publisher, &top, name));
    fs::write(north.hosts[0].path("run/reboot-required"), "").unwrap();
    south.hosts[0].stop();
    top.until_cell("south", false);

    let carried_before = link.bytes.load(SeqCst);
    let carried = || link.bytes.load(SeqCst) - carried_before;
    top.good(&format!("{ROLL_OUT} --trial-soak 1s"));
    until("the transfer has begun", PATIENCE, || carried() > PADDING_BYTES / 4);
    link.is_down.store(true, SeqCst);
    until_stage(&top, "north", "succeeded");
    assert_eq!([ship.hosts[0].good_release(), south.hosts[0].good_release()], [None, None]);

    link.is_down.store(false, SeqCst);
    south.hosts[0].start();
    for (name, cell) in [("north", &north), ("south", &south), ("ship", &ship)] {
        until_stage(&top, name, "succeeded");
        cell.until_release("9.1.0");
        until_reported(&top, name, "releases", &["9.1.0"]);
    }
    top.good("rollout wait");
    assert!(carried() < 2 * PADDING_BYTES, "the link has carried {} bytes", carried());
    assert_eq!(top.hosts[0].good_release(), None);

    until_reported(&top, "north", "pending_reboots", &["n1"]);
    let table = top.good("cell list");
    for (start, end) in [("NAME", "RELEASE NEEDS REBOOT"), ("north", "9.1.0 n1"), ("south", "9.1.0 -")] {
        let row = table.lines().find(|line| line.starts_with(start)).unwrap_or_default();
        assert!(Vec::from_iter(row.split_whitespace()).join(" ").ends_with(end), "{table}");
    }
    top.bad("rollout undo", &["cannot be undone", "--allow-downgrade"]);
}

/// Makes a start fail for lack of the root disk. If the node reports the loss first, the start is refused and the VM stays off.
fn break_till(cell: &Site) {
    cell.good("vm stop till --force");
    let till = || cell.json("vm show till");
    let disk = cell.hosts[0].path(&format!("data/vms/{}/root.img", till()["id"].as_str().unwrap()));
    let aside = cell.hosts[0].path("root.img");
    until("the start is accepted", PATIENCE, || {
        fs::rename(&disk, &aside).unwrap();
        cell.run("vm start till");
        let was_refused = till()["status"] == "SHUTOFF";
        if was_refused {
            fs::rename(&aside, &disk).unwrap();
            until("the disk is back", PATIENCE, || till()["fault"].is_null());
        }
        !was_refused
    });
    assert_eq!(till()["status"], "ERROR");
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn canary_of_a_release_proves_nothing_if_its_only_vm_was_already_in_error() {
    let Some(publisher) = Publisher::new("the canary of a release") else { return };
    publisher.release("9.1.0");
    let top = Site::new(&publisher, 1);
    let north = join(&publisher, &top, "north");
    fs::write(publisher.path("v1.raw"), vec![7; 1 << 20]).unwrap();
    north.good("image import @/v1.raw --name v1");
    north.good("vm create till --image v1 --memory 64M --disk 1G");
    break_till(&north);
    until_some("the cell has found the cause", || {
        String::from_utf8_lossy(&north.run("check").stdout)
            .contains("the root disk of VM `till` is missing")
            .then_some(())
    });
    top.good(&format!("{ROLL_OUT} --trial-soak 1s"));
    let result = top.good("rollout wait");
    assert!(result.contains("north proved nothing") && result.contains("that the release works"), "{result}");
    assert!(!result.contains(" 0s ago"), "the age omits the wait: {result}");
}

#[test]
fn canary_of_a_release_fails_for_a_vm_in_error_but_not_for_one_power_off() {
    let Some(publisher) = Publisher::new("the canary of a release") else { return };
    publisher.release("9.1.0");
    let top = Site::new(&publisher, 1);
    let [north, south] = ["north", "south"].map(|name| join(&publisher, &top, name));
    fs::write(publisher.path("v1.raw"), vec![7; 1 << 20]).unwrap();
    north.good("image import @/v1.raw --name v1");
    north.good("vm create batch --image v1 --memory 64M --disk 1G --restart always");
    north.good("vm create till --image v1 --memory 64M --disk 1G");
    top.good(&format!("{} --trial-soak 1s --soak 1h", ROLL_OUT.replace("100%", "1,100%")));
    until_stage(&top, "north", "succeeded");

    north.hosts[0].shell("printf q | HOLM_SOCKET=$PWD/run/holm/api.sock holm vm console batch");
    until_some("the guest has powered itself off", || {
        north.items("events")?.into_iter().find(|it| it["name"] == "batch" && it["what"] == "shutoff")
    });
    until_equal(&json!("ACTIVE"), || north.json("vm show batch")["status"].clone());
    break_till(&north);
    let row = until_stage(&top, "north", "failed");
    assert!(row["message"].as_str().unwrap().contains("VM till"), "{row}");
    top.good("rollout cancel");
    top.bad("rollout wait", &["is cancelled"]);
    assert_eq!(south.hosts[0].good_release(), None);
}

#[test]
#[ignore = "slow: waits for the time limit of a trial"]
fn cell_that_loses_its_top_during_the_trial_returns_by_itself() {
    let Some(publisher) = Publisher::new("a trial without a link") else { return };
    publisher.release("9.1.0");
    let top = Site::new(&publisher, 1);
    let Some((ship, link)) = join_slowly(&publisher, &top, "ship") else { return };
    let status = || ship.read("cluster upgrade --status");
    top.good(&format!("{ROLL_OUT} --trial-soak 1h --node-timeout 30s"));
    until_some("the release is on trial", || status().filter(|it| it["phase"] == "soaking"));

    link.is_down.store(true, SeqCst);
    let reason = "holmd 9.1.0 had no contact with its top for 30 s";
    let ended = until_some("the upgrade has failed", || status().filter(|it| it["state"] == "failed"));
    assert!(ended["message"].as_str().unwrap().contains(reason), "{ended}");
    until_equal(&Vec::new(), || ship.hosts[0].installed());

    link.is_down.store(false, SeqCst);
    let row = until_stage(&top, "ship", "failed");
    assert!(row["message"].as_str().unwrap().contains(reason), "{row}");
    until_reported(&top, "ship", "releases", &[env!("CARGO_PKG_VERSION")]);
}

#[test]
#[ignore = "slow: waits for a rebooted node to settle"]
fn rollout_reboots_only_the_hosts_that_need_it() {
    if !nix::unistd::geteuid().is_root() {
        return skip("the rollout of a reboot", "needs root to give a host its boot id");
    }
    let Some(publisher) = Publisher::new("the rollout of a reboot") else { return };
    let (top, mut north) = (Site::new(&publisher, 1), Site::new(&publisher, 1));
    for name in ["n2", "n3"] {
        let command = format!(r#"["touch", "{}"]"#, publisher.path(name).display());
        north.add_node(&format!("--set reboot.enabled=true --set 'reboot.command={command}'"));
    }
    fs::write(north.hosts[1].path("run/reboot-required"), "").unwrap();
    north.join(&top, "north");
    let _south = join(&publisher, &top, "south");
    until_reported(&top, "north", "pending_reboots", &["n2"]);
    until_some("the cell can reboot", || north.read("cluster reboot n2 --dry-run"));

    top.good("rollout start --reboot --waves 100%");
    until("the reboot command has run", PATIENCE, || publisher.path("n2").exists());
    north.hosts[1].reboot();
    until_stage(&top, "north", "succeeded");
    assert_eq!(until_stage(&top, "south", "succeeded")["message"], "no host needed a reboot");
    until_reported(&top, "north", "pending_reboots", &[]);
    assert!(!publisher.path("n3").exists());
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn top_grants_no_long_interval_during_its_own_trial() {
    let Some(publisher) = Publisher::new("the heartbeats during a trial") else { return };
    publisher.release("9.1.0");
    let top = Site::new(&publisher, 1);
    let ship = join(&publisher, &top, "ship");
    let agreed = || top.read("cell show ship").map(|cell| cell["interval_s"].clone());
    ship.good("cluster link --interval 2m");
    until_equal(&Some(json!(120)), agreed);

    top.good("cluster upgrade --to @/9.1.0.tar.zst --settle 0s --soak 1h --no-wait");
    let status = || top.read("cluster upgrade --status");
    until_some("the release is on trial", || status().filter(|it| it["phase"] == "soaking"));
    until_equal(&Some(Value::Null), agreed);
    let shown = || ship.good("cluster link --interval 2m");
    until_some("the short interval is shown", || shown().contains("5s (set to 120s): the top").then_some(()));
    // The return to the earlier release may interrupt this command.
    top.run("cluster upgrade --cancel");
    until_equal(&Some(json!(120)), agreed);
}
