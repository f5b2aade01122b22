//! Two nodes are each recovered without the other.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use holm_testing::until_some;
use serde_json::Value;

use super::site;
use crate::alerts::receivers::Hook;
use crate::hosts::publisher::Publisher;
use crate::hosts::site::{Site, until_equal};

const MARKER: &[u8] = b"written during the second recovery";

/// Runs `act` with the commands sent to `n2`.
fn on_n2<T>(site: &mut Site, act: impl FnOnce(&Site) -> T) -> T {
    site.hosts.swap(0, 1);
    let result = act(site);
    site.hosts.swap(0, 1);
    result
}

fn recover(site: &Site, without: &str) {
    site.hosts[0].shell(&format!("holmd recover --confirm-node-off {without}"));
    until_accepted(site, &format!("project create without-{without}"));
}

fn until_accepted(site: &Site, line: &str) {
    until_some(line, || site.run(line).status.success().then_some(()));
}

/// Writes into the disk of a VM on the node that gets the commands.
fn mark(site: &Site, vm: &str) -> PathBuf {
    let id = site.json(&format!("vm show {vm}"))["id"].as_str().unwrap().to_owned();
    let disk = site.hosts[0].path(&format!("data/vms/{id}/root.img"));
    fs::File::options().write(true).open(&disk).unwrap().write_all_at(MARKER, 1 << 20).unwrap();
    disk
}

fn until_refusing(site: &Site) {
    let is_about_rival = |it: &Value| it["message"].as_str().is_some_and(|it| it.contains("recovered twice"));
    until_some("the alert", || site.items("alert list")?.into_iter().find(is_about_rival));
    site.bad("project create late", &["recovered twice", "`holmd recover`"]);
}

/// Both nodes run and have met. Also returns the disks of `n2`.
fn rivals(publisher: &Publisher, on_n1: &[&str]) -> (Site, [PathBuf; 2]) {
    let (mut site, hook) = (site(publisher, 2), Hook::start());
    site.good(&format!("alert target create ops --webhook {}", hook.url()));
    site.good("alert policy set --delay 0 --group 0");
    site.good("vm create old --image guest --memory 64M --disk 1G --node n2");
    until_some("both vote", || {
        site.items("node list")?.iter().all(|it| it["role"] != "learner").then_some(())
    });
    site.hosts[1].stop();
    recover(&site, "n2");
    on_n1.iter().for_each(|line| until_accepted(&site, line));
    site.hosts[0].stop();
    site.hosts[1].start();
    let disks = on_n2(&mut site, |site| {
        until_some("the daemon", || site.read("node list --stale"));
        recover(site, "n1");
        site.good("vm create new --image guest --memory 64M --disk 1G --node n2");
        ["old", "new"].map(|vm| mark(site, vm))
    });
    site.hosts[0].start();
    until_refusing(&site);
    on_n2(&mut site, |site| {
        until_refusing(site);
        assert_eq!(site.json("vm show new")["status"], "ACTIVE");
    });
    (site, disks)
}

fn assert_marked(disks: &[PathBuf]) {
    for disk in disks {
        let mut found = vec![0; MARKER.len()];
        fs::File::open(disk).unwrap().read_exact_at(&mut found, 1 << 20).unwrap();
        assert_eq!(found, MARKER);
    }
}

#[test]
fn side_that_follows_keeps_its_disks() {
    let Some(publisher) = Publisher::new("two recoveries") else { return };
    let (site, disks) = rivals(&publisher, &[]);
    site.hosts[1].shell("holmd recover | grep -e '--keep' && holmd recover --follow");
    until_accepted(&site, "project create late");
    site.good("project show without-n2");
    let orphan = until_some("the orphan", || site.items("orphan list")?.pop());
    site.good(&format!("orphan adopt {} --node n2 --name new --image guest", orphan["id"].as_str().unwrap()));
    until_equal(&Value::from("ACTIVE"), || site.json("vm show old")["status"].clone());
    assert_marked(&disks);
}

#[test]
fn side_that_was_removed_can_be_chosen() {
    let Some(publisher) = Publisher::new("two recoveries and a removal") else { return };
    let (mut site, disks) = rivals(&publisher, &["node remove n2 --confirm-node-off"]);
    site.hosts[1].shell("! holmd recover --follow && holmd recover --keep");
    on_n2(&mut site, |site| {
        until_accepted(site, "project create late");
        site.until_node("n1", true);
    });
    until_accepted(&site, "project show without-n1");
    assert_marked(&disks);
}
