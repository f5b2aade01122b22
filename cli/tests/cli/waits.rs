//! Commands report the verdict of the daemon.

use std::process::Stdio;

use nix::sys::signal::{Signal, kill};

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
