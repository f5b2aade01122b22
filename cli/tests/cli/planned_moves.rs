//! Maintenance, drains and rebalances keep the disks of the VMs that they move.

use std::fs::File;
use std::os::unix::fs::FileExt;

use holm_testing::released::folder_of;
use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;

use crate::cluster::Cluster;
use crate::program::{code, stderr, stdout};

const FAILOVER: &str = "--availability failover --disk-loss recreate";

/// Creates running VMs on `n1` whose disks begin with their names.
fn create(site: &Cluster, vms: &[(&str, &str)]) {
    site.good("node cordon n2");
    site.good("node cordon n3");
    for (name, options) in vms {
        site.good(format!("vm create {name} --image os --memory 64M --disk 1G {options}").trim_end());
        File::options().write(true).open(site.disk(name)).unwrap().write_all_at(name.as_bytes(), 0).unwrap();
    }
    site.good("node uncordon n2");
    site.good("node uncordon n3");
}

/// Starts three nodes, and waits until each may be switched off.
fn start(site: &Cluster) {
    site.good("dev up --nodes 3 --hypervisor simulated");
    std::fs::write(site.path("os.raw"), [7; 4096]).unwrap();
    site.good("image import @/os.raw");
    until_prints(site, "node drain n1 --dry-run", "you could switch node `n1` off");
}

fn until_prints(site: &Cluster, line: &str, words: &str) {
    until_some(words, || stdout(&site.run(line)).contains(words).then_some(()));
}

/// Whether the VM is still on `n1`, its status and its run. Checks that it has its disk.
fn place(site: &Cluster, name: &str) -> String {
    let mut marker = vec![0; name.len()];
    File::open(site.disk(name)).unwrap().read_exact_at(&mut marker, 0).unwrap();
    assert_eq!(String::from_utf8_lossy(&marker), name, "the VM has lost its disk");
    let vm = site.json(&format!("vm show {name}"));
    let node = if vm["node"] == "n1" { "stayed" } else { "moved" };
    format!("{node} {} {}", vm["status"].as_str().unwrap(), vm["run"])
}

fn fails(site: &Cluster, line: &str, words: &str) {
    let output = site.run(line);
    assert!(code(&output) == 1 && stderr(&output).contains(words), "{line}: {output:?}");
}

/// Gives the VM a change that needs a restart, which prevents a live migration.
fn prevent_live_migration(site: &Cluster, name: &str) {
    site.good(&format!("vm resize {name} --memory 48M"));
    until_prints(site, &format!("vm migrate {name} --dry-run"), "--cold");
}

#[test]
fn maintenance_migrates_failover_vms_with_their_disks_and_snapshots() {
    let Some(site) = Cluster::down() else { return };
    start(&site);
    create(&site, &[("web", FAILOVER), ("cache", FAILOVER), ("off", FAILOVER), ("db", "")]);
    for line in ["vm set web --protect", "snapshot create web before", "vm stop off --force"] {
        site.good(line);
    }
    prevent_live_migration(&site, "cache");

    let plan = site.good("node maintenance n1 on --pinned stop --dry-run");
    site.good("node maintenance n1 on --pinned stop");
    assert_eq!(
        ["web", "cache", "off", "db"].map(|vm| place(&site, vm)),
        ["moved ACTIVE 1", "moved ACTIVE 2", "stayed SHUTOFF 1", "stayed SHUTOFF 1"]
    );
    assert_eq!(site.list("snapshot list web").len(), 1);
    let row = |vm: &str| plan.lines().find(|line| line.starts_with(vm)).unwrap();
    assert!(
        row("web").contains("migrate live") && row("web").contains("a pause of up to 2 seconds"),
        "{plan}"
    );
    assert!(
        row("cache").contains("migrate cold") && row("cache").contains("a copy of up to 1 GiB"),
        "{plan}"
    );
}

#[test]
fn vms_that_cannot_migrate_keep_running_and_fail_the_drain() {
    let Some(site) = Cluster::down() else { return };
    start(&site);
    site.good("group create pair --policy affinity");
    let member = format!("{FAILOVER} --group pair");
    create(&site, &[("left", &member), ("right", &member)]);
    fails(&site, "node drain n1 --dry-run", "2 VMs would block the drain");
    fails(&site, "node drain n1 --pinned stop", "holm vm stop left");
    assert_eq!(["left", "right"].map(|vm| place(&site, vm)), ["stayed ACTIVE 1"; 2]);
}

#[test]
fn drain_fails_but_stays_in_effect_if_the_node_must_stay_on() {
    let Some(site) = Cluster::down() else { return };
    start(&site);
    create(&site, &[("db", "")]);
    for line in ["node drain n1 --pinned keep", "node maintenance n1 on --pinned keep"] {
        fails(&site, line, "1 VM may still run on `n1`");
        assert_eq!(site.json("node show n1")["drain"]["done"], true);
    }
    assert_eq!(site.list("operation list --kind drain")[0]["result"]["code"], "must_stay_on");
    site.good("node maintenance n1 on --pinned stop");
    fails(&site, "node maintenance n2 on", "the voter `n1` is in maintenance");
    assert!(site.json("node show n2")["maintenance"].is_object());
}

#[test]
fn rebalance_migrates_vms_with_their_disks() {
    let Some(site) = Cluster::down() else { return };
    start(&site);
    let names = ["web", "cache", "db", "mail", "dns"];
    create(&site, &[("web", FAILOVER), ("cache", FAILOVER), ("db", ""), ("mail", ""), ("dns", "")]);
    site.good("snapshot create web before");
    prevent_live_migration(&site, "cache");

    let plan = site.good("cluster rebalance --min-gain 0.01");
    site.good("cluster rebalance --min-gain 0.01 --apply");
    let places = names.map(|vm| place(&site, vm));
    assert_eq!(places[..2], ["moved ACTIVE 1", "moved ACTIVE 2"]);
    assert_eq!(places[2..], ["stayed ACTIVE 1"; 3]);
    assert_eq!(site.list("snapshot list web").len(), 1);
    assert!(plan.contains("a pause of up to 2 seconds") && plan.contains("a shutdown of up to"), "{plan}");
}

#[test]
fn rebalance_fails_if_a_vm_cannot_migrate() {
    let Some(site) = Cluster::down() else { return };
    start(&site);
    create(&site, &[("web", FAILOVER), ("db", ""), ("mail", "")]);
    // A rebalance does not stop a VM that has snapshots.
    site.good("snapshot create web before");
    prevent_live_migration(&site, "web");
    fails(&site, "cluster rebalance --min-gain 0.01 --apply", "web: the VM cannot migrate now");
    assert_eq!(place(&site, "web"), "stayed ACTIVE 1");
}

#[test]
fn drain_keeps_disks_before_the_cluster_version_is_raised() {
    let Some(earlier) = folder_of("0.7.0", "a drain during an upgrade") else { return };
    let Some(mut site) = Cluster::down() else { return };
    let own = std::mem::replace(&mut site.dev.holm, earlier.join("holm"));
    start(&site);
    create(&site, &[("web", FAILOVER)]);
    site.dev.holm = own;
    let upgrade = |node: usize| {
        send_signal(site.dev.pid(node), Signal::SIGKILL);
        site.good("dev up");
    };

    upgrade(0);
    fails(&site, "node maintenance n1 on", "could move VM `web` without its disks");
    [1, 2].into_iter().for_each(upgrade);
    until_prints(&site, "node drain n1 --dry-run", "you could switch node `n1` off");
    site.good("node maintenance n1 on");
    assert!(place(&site, "web").starts_with("moved ACTIVE"));
    let empty = if site.json("vm show web")["node"] == "n2" { "n3" } else { "n2" };
    fails(&site, &format!("node drain {empty}"), "the voter `n1` is in maintenance");
    assert!(site.list("operation list --kind drain").iter().any(|it| it["result"]["code"] == "must_stay_on"));
    assert_eq!(site.json("cluster status")["version"], 10);
}
