//! Commands report the verdict of the daemon.

use std::path::PathBuf;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};

use crate::cluster::Cluster;
use crate::lost_disks::{run, until};
use crate::program::{code, stderr};
use crate::vm_backup::Site;
use crate::volumes_interrupted::{cluster, show};

#[test]
fn resize_of_a_vm_without_its_disk_fails() {
    let Some(site) = Site::new() else { return };
    run(&site, "vm set web --restart never");
    run(&site, "vm stop web");
    std::fs::remove_file(site.disk("web")).unwrap();
    site.dev.bad(&["vm", "start", "web"]);
    let refusal = site.dev.bad(&["vm", "resize", "web", "--memory", "192M"]);
    assert!(refusal.contains("The change is recorded, but") && refusal.contains("is missing"), "{refusal}");
}

#[test]
fn resize_notices_a_root_disk_that_has_just_gone() {
    let Some(site) = Site::new() else { return };
    run(&site, "vm stop web");
    std::fs::remove_file(site.disk("web")).unwrap();
    let refusal = site.dev.bad(&["vm", "resize", "web", "--memory", "192M"]);
    assert!(refusal.contains("is missing"), "{refusal}");
}

fn volume_file(site: &Cluster, name: &str) -> PathBuf {
    let volume = site.json(&format!("volume show {name}"));
    site.data_dir(&volume["node"]).join(format!("vms/volumes/{}.img", volume["id"].as_str().unwrap()))
}

/// A running VM with the volumes `one` and `two`.
fn with_volumes() -> Option<Cluster> {
    let site = Cluster::up(1)?;
    for line in ["image import @/v1.raw", "volume create one --size 1G", "volume create two --size 1G"] {
        site.good(line);
    }
    site.good("vm create db --image v1 --memory 64M --disk 1G --volume one --volume two");
    Some(site)
}

fn lose_volumes(site: &Cluster) {
    for name in ["one", "two"] {
        std::fs::rename(volume_file(site, name), site.path(name)).unwrap();
    }
}

fn return_volumes(site: &Cluster) {
    for name in ["one", "two"] {
        std::fs::rename(site.path(name), volume_file(site, name)).unwrap();
    }
}

/// A VM whose volumes have lost their files, and the error of its start.
fn without_volumes() -> Option<(Cluster, String)> {
    let site = with_volumes()?;
    site.good("vm stop db --force");
    // If the node's regular scan finds the loss first, the start is refused instead of failing.
    let refusal = holm_testing::until_some("a start has failed", || {
        lose_volumes(&site);
        let refusal = site.dev.bad(&["vm", "start", "db"]);
        if site.json("vm show db")["status"] == "ERROR" {
            return Some(refusal);
        }
        return_volumes(&site);
        until("the node has found the volumes", || site.json("vm show db")["fault"].is_null());
        None
    });
    Some((site, refusal))
}

#[test]
fn running_vm_releases_one_of_two_missing_volumes() {
    let Some(site) = with_volumes() else { return };
    lose_volumes(&site);
    site.good("vm detach db one");
    assert!(site.json("vm show db")["pending"].is_null());
    assert!(!volume_file(&site, "two").exists());
}

#[test]
fn detach_of_a_missing_volume_succeeds() {
    let Some((site, _)) = without_volumes() else { return };
    for name in ["one", "two"] {
        let warnings = site.warnings(&format!("vm detach db {name}"));
        assert!(warnings.contains("is in ERROR") && !warnings.contains("detach"), "{warnings}");
    }
    site.good("vm start db");
}

#[test]
fn resize_is_not_failed_by_a_missing_volume() {
    let Some((site, _)) = without_volumes() else { return };
    site.good("vm resize db --memory 128M");
    assert_eq!(site.json("vm show db")["flavor"]["memory_mib"], 128);
    assert!(!volume_file(&site, "one").exists());
}

#[test]
fn failed_start_announces_the_next_attempt() {
    let Some((site, refusal)) = without_volumes() else { return };
    assert!(refusal.contains("Holm will try again") && refusal.contains("`holm vm stop db`"), "{refusal}");
    return_volumes(&site);
    until("the VM runs without another command", || site.json("vm show db")["status"] == "ACTIVE");
}

#[test]
fn resize_that_a_later_request_replaces_fails() {
    let Some(dev) = cluster() else { return };
    // The first request stays open while the VM's node cannot act.
    let node = dev.pid(2);
    kill(node, Signal::SIGSTOP).unwrap();
    let mut first = dev.command(&["vm", "resize", "web", "--memory", "256M"], &[]);
    let first = first.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    until("the first size is recorded", || show(&dev, "vm", "web")["flavor"]["memory_mib"] == 256);
    dev.good(&["vm", "resize", "web", "--memory", "384M", "--no-wait"]);
    kill(node, Signal::SIGCONT).unwrap();
    let output = first.wait_with_output().unwrap();
    assert_eq!(code(&output), 1);
    assert!(stderr(&output).contains("A later request replaced this change"), "{}", stderr(&output));
}

#[test]
fn resize_of_a_vm_that_fits_no_node_succeeds() {
    let Some(site) = Site::new() else { return };
    let web = show(&site.dev, "vm", "web");
    let image = web["image"]["name"].as_str().unwrap();
    site.dev.bad(&["vm", "create", "big", "--image", image, "--memory", "900G", "--on-no-host", "fail"]);
    run(&site, "vm resize big --memory 128M");
    assert_eq!(show(&site.dev, "vm", "big")["flavor"]["memory_mib"], 128);
}

#[test]
fn operation_fails_with_the_start_of_its_vm_and_keeps_that_result() {
    let Some(site) = with_volumes() else { return };
    lose_volumes(&site);
    let output = site.run("vm rebuild db -o json");
    assert_eq!((code(&output), output.stdout.len()), (1, 0), "{}", stderr(&output));
    assert!(stderr(&output).contains("was replaced with image v1"), "{}", stderr(&output));
    let result = || site.list("operation list --kind rebuild")[0]["result"]["code"].clone();
    assert_eq!(result(), "not_started");
    let id = site.list("operation list --kind rebuild")[0]["id"].as_str().unwrap().to_owned();
    let state_for = |agent: &str| {
        let url = format!("http://{}/v1/operations/{id}", site.dev.nodes()[0]["api"].as_str().unwrap());
        let read =
            std::process::Command::new("curl").args(["-s", "--noproxy", "*", "-A", agent, &url]).output();
        serde_json::from_slice::<serde_json::Value>(&read.unwrap().stdout).unwrap()["state"].clone()
    };
    assert_eq!(state_for("holm/0.6.0"), "failed", "that release would not wait for a VM that is off");
    return_volumes(&site);
    until("the VM runs again", || site.json("vm show db")["status"] == "ACTIVE");
    assert_eq!(result(), "not_started");
    assert_eq!(["holm/0.6.0", "holm/0.60.0", "curl/8"].map(state_for), ["succeeded", "failed", "failed"]);
}
