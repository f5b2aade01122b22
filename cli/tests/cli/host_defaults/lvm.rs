//! The LVM filter. Each host has its own `lvm.conf` below its root.

use std::fs;

use holm_testing::{skips_without, until_some};

use super::site;
use crate::hosts::host::Host;
use crate::hosts::publisher::Publisher;

/// LVM scans an empty directory, and so stays away from the disks of the machine that runs the test.
fn install_lvm(host: &Host, setting: &str) -> String {
    host.shell(
        "mkdir -p etc/lvm sbin sys/block dev; ln -s \"$(PATH=$PATH:/usr/sbin command -v lvm)\" sbin/lvm",
    );
    let scanned =
        format!("scan = [ \"{}\" ]\n\tobtain_device_list_from_udev = 0", host.path("dev").display());
    let text = format!("devices {{\n\t{scanned}\n\t{setting}\n}}\n");
    fs::write(host.path("etc/lvm/lvm.conf"), &text).unwrap();
    text
}

fn settings(host: &Host) -> String {
    fs::read_to_string(host.path("etc/lvm/lvm.conf")).unwrap()
}

fn publisher(test: &str) -> Option<Publisher> {
    Publisher::new(test).filter(|_| !skips_without(test, &["lvm"]))
}

#[test]
fn new_node_gets_the_filter_unless_its_host_has_one() {
    let Some(publisher) = publisher("the LVM filter of a new node") else { return };
    let mut site = site(&publisher, 1);
    let seed = site.hosts[0].addresses.peer;
    for (words, setting) in
        [("init", ""), (&format!("join --seed {seed}"), ""), ("init", "global_filter = [ \"a|.*|\" ]")]
    {
        let host = site.add_host();
        let before = install_lvm(host, setting);
        host.shell(&format!("holmd {words} --name new --address {}", host.addresses.peer.ip()));
        match setting {
            "" => assert!(settings(host).contains("r|^/dev/drbd|"), "{words}"),
            _ => assert_eq!(settings(host), before),
        }
    }
}

#[test]
fn new_copies_and_shared_volumes_need_the_filter() {
    let Some(publisher) = publisher("a node without the LVM filter") else { return };
    let mut site = site(&publisher, 2);
    site.good("vm create web --image guest --memory 64M --disk 1G --node n2 --off");
    site.hosts[1].stop();
    install_lvm(&site.hosts[1], "");
    site.hosts[1].start();
    let refusal = ["node `n2`", "`holmd install-lvm-filter`"];
    let is_refused = || {
        let output = site.run("vm create db --image guest --memory 64M --disk 1G --copies 2 --dry-run");
        String::from_utf8_lossy(&output.stderr).contains(refusal[1]).then_some(())
    };
    until_some("the node reports that it lacks the filter", is_refused);

    site.bad("vm create db --image guest --memory 64M --disk 1G --copies 2", &refusal);
    site.bad("vm set web --copies 2", &refusal);
    site.bad("volume create new --path /dev/disk/by-id/new", &refusal);
    site.good("vm start web");

    site.hosts[1].shell("holmd install-lvm-filter");
    site.good("volume create new --path /dev/disk/by-id/new");
}

#[test]
fn shared_volume_is_refused_if_lvm_cannot_be_asked() {
    let Some(publisher) = publisher("a host whose LVM fails") else { return };
    let mut site = site(&publisher, 1);
    site.hosts[0].stop();
    install_lvm(&site.hosts[0], "");
    site.hosts[0].shell("holmd install-lvm-filter");
    site.hosts[0].start();
    until_some("the node reports the filter", || {
        (site.read("node show n1")?["capabilities"]["lvm_filter"] == "present").then_some(())
    });

    site.hosts[0].shell("ln -sf /bin/false sbin/lvm");
    site.bad("volume create new --path /dev/disk/by-id/new", &["cannot check whether LVM"]);
}
