//! A VM stays off while it lacks its data or another part, or has the identity of its original.

use std::fs;
use std::os::unix::fs::FileExt;

use holm_testing::released::{PREVIOUS, folder_of};
use holm_testing::send_signal;
use nix::sys::signal::Signal;
use serde_json::json;

use crate::cluster::Cluster;
use crate::lost_disks::until;

fn site(nodes: u8) -> Option<Cluster> {
    let site = Cluster::down()?;
    site.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    Some(with_repository(site))
}

/// A cluster of this release that still has the version of the previous one.
fn before_upgrade(nodes: u8) -> Option<Cluster> {
    let (folder, mut site) = (folder_of(PREVIOUS[1], "safe starts before the upgrade")?, Cluster::down()?);
    let up = format!("dev up --nodes {nodes} --hypervisor simulated");
    let own = std::mem::replace(&mut site.dev.holm, folder.join("holm"));
    site.good(&up);
    site.dev.holm = own;
    for node in 0..usize::from(nodes) {
        send_signal(site.dev.pid(node), Signal::SIGKILL);
        site.good("dev up");
    }
    Some(with_repository(site))
}

fn with_repository(site: Cluster) -> Cluster {
    fs::write(site.path("os.raw"), vec![7; 1 << 16]).unwrap();
    fs::write(site.path("passphrase"), "the passphrase of the sheet").unwrap();
    fs::create_dir(site.path("nas")).unwrap();
    run(
        &site,
        &["image import @/os.raw", "backup repository create nas @/nas --passphrase-file @/passphrase"],
    );
    site
}

fn run(site: &Cluster, lines: &[&str]) {
    for line in lines {
        site.good(line);
    }
}

fn create(site: &Cluster, words: &str) {
    site.good(&format!("vm create {words} --image os --memory 64M --disk 1G"));
}

fn write(site: &Cluster, vm: &str, marker: &[u8; 4]) {
    fs::File::options().write(true).open(site.disk(vm)).unwrap().write_all_at(marker, 1 << 20).unwrap();
}

fn read(site: &Cluster, vm: &str) -> [u8; 4] {
    let mut marker = [0; 4];
    fs::File::open(site.disk(vm)).unwrap().read_exact_at(&mut marker, 1 << 20).unwrap();
    marker
}

/// The command exits with 1, and the VM is off and cannot be started.
fn assert_holds(site: &Cluster, line: &str, vm: &str, cause: &str) {
    let output = site.run(line);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(1) && errors.contains(cause), "{line}: {errors}");
    let shown = site.json(&format!("vm show {vm}"));
    assert_eq!(json!([shown["status"], shown["power"]]), json!(["SHUTOFF", "off"]), "{line}");
    site.bad(&format!("vm start {vm}"), &[cause]);
}

fn lose_n3(site: &Cluster) {
    send_signal(site.dev.pid(2), Signal::SIGKILL);
    until("the node is down", || {
        String::from_utf8_lossy(&site.run("node show n3 -o json").stdout).contains("\"up\": false")
    });
}

fn assert_lost_vms_await_their_restore(site: &Cluster) {
    for vm in ["evacuated", "removed", "scratch", "cache --disk-loss recreate"] {
        create(site, &format!("{vm} --node n3"));
    }
    write(site, "evacuated", b"sale");
    write(site, "removed", b"bill");
    site.good("backup create evacuated removed");
    lose_n3(site);

    site.good("vm evacuate evacuated cache --confirm-node-off");
    assert_eq!(site.json("vm show evacuated")["status"], "SHUTOFF");
    assert_eq!(site.json("vm show cache")["status"], "ACTIVE");
    site.good("node remove n3 --confirm-node-off");
    for vm in ["evacuated", "removed", "scratch"] {
        site.bad(&format!("vm start {vm}"), &["awaits its restore", &format!("`holm vm accept-loss {vm}`")]);
    }
    run(site, &["vm accept-loss scratch", "vm start scratch", "backup restore --all"]);
    assert_eq!([read(site, "evacuated"), read(site, "removed")], [*b"sale", *b"bill"]);
    assert!(site.list("vm list").iter().all(|vm| vm["status"] == "ACTIVE"));
}

#[test]
fn lost_vm_stays_off_until_it_is_restored_or_given_up() {
    let Some(site) = site(3) else { return };
    assert_lost_vms_await_their_restore(&site);
}

#[test]
fn end_of_a_shutdown_starts_no_lost_vm() {
    let starts: [fn(u8) -> Option<Cluster>; 2] = [site, before_upgrade];
    for site in starts.into_iter().filter_map(|start| start(3)) {
        create(&site, "evacuated --node n3");
        create(&site, "removed --node n3");
        site.good("cluster shutdown");
        lose_n3(&site);
        run(&site, &["vm evacuate evacuated --confirm-node-off", "node remove n3 --confirm-node-off"]);
        site.run("cluster shutdown --cancel");
        until("the shutdown has ended", || site.json("cluster shutdown --status")["phase"] == "ended");
        let vms = site.list("vm list");
        assert!(vms.iter().all(|vm| vm["power"] == "off" && vm["node"].is_null()), "{vms:?}");
    }
}

#[test]
fn serving_node_keeps_vms_off_before_the_upgrade() {
    let Some(site) = before_upgrade(3) else { return };
    site.good("network create front --subnet 10.71.0.0/24");
    create(&site, "till --network front --no-seed --node n1");
    site.good("backup create till");
    for line in ["vm clone till copy", "backup restore till --name copy"] {
        site.bad(line, &["same identity as VM till", "--off"]);
    }
    run(&site, &["vm delete till", "network delete front"]);
    for line in ["trash restore till", "backup restore till"] {
        site.bad(line, &["would lack", "--off"]);
    }
    site.good("backup restore till --off");
    assert_eq!(site.json("vm show till")["ports"], json!([]));
    site.good("vm start till");
    assert_lost_vms_await_their_restore(&site);
    assert_eq!(site.json("cluster status")["version"], 10);
}

#[test]
fn restore_never_substitutes_a_network() {
    let Some(site) = site(1) else { return };
    run(&site, &["network create front --subnet 10.71.0.0/24", "security-group create tills"]);
    create(&site, "till --network front --security-group tills --publish 18080:80");
    write(&site, "till", b"sale");
    run(&site, &["backup create till", "vm delete till", "network delete front"]);
    site.bad("trash restore till", &["the published port 18080"]);
    site.bad("vm start till", &["lacks the network of its interface"]);
    site.good("vm delete till");
    assert_holds(&site, "trash restore till", "till", "lacks the network of its interface");
    site.good("vm delete till --purge");

    assert_holds(&site, "backup restore till", "till", "lacks its network front");
    assert_eq!((site.json("vm show till")["ports"].clone(), read(&site, "till")), (json!([]), *b"sale"));
    run(&site, &["network create front --subnet 10.71.0.0/24", "vm interface attach till front"]);
    site.bad("vm start till", &["`holm vm interface set till front --security-group GROUP`"]);
    run(&site, &["vm interface set till front --security-group tills", "vm start till"]);
}

#[test]
fn vm_from_the_trash_stays_off_without_its_security_group() {
    let Some(site) = site(1) else { return };
    site.good("security-group create tills");
    create(&site, "till --security-group tills --publish 18080:80");
    run(&site, &["vm delete till", "security-group delete tills"]);
    assert_holds(&site, "trash restore till", "till", "lacks a security group");
    // None of these hides the gap.
    assert_holds(&site, "vm clone till copy", "copy", "lacks a security group");
    run(&site, &["vm set till --publish 18081:80", "vm delete till"]);
    assert_holds(&site, "trash restore till", "till", "lacks a security group");
    run(&site, &["security-group create tills", "vm set till --security-group tills", "vm start till"]);
}

#[test]
fn vm_stays_off_without_its_server_group() {
    let Some(site) = site(1) else { return };
    site.good("group create apart --policy anti-affinity");
    create(&site, "db --group apart");
    run(&site, &["backup create db", "vm delete db", "group delete apart"]);
    assert_holds(&site, "trash restore db", "db", "lacks its server group");
    site.good("vm delete db --purge");
    assert_holds(&site, "backup restore db", "db", "lacks its server group");
    run(&site, &["vm accept-loss db", "vm start db"]);
}

#[test]
fn vm_from_the_trash_needs_the_volumes_that_backups_include() {
    let Some(site) = site(1) else { return };
    run(&site, &["volume create data --size 1G", "volume create video --size 1G --no-backup"]);
    create(&site, "db --volume data --volume video");
    run(&site, &["vm delete db", "volume delete video --delete-data --purge", "trash restore db"]);
    assert_eq!(site.json("vm show db")["status"], "ACTIVE");

    run(&site, &["vm delete db", "volume delete data --delete-data"]);
    assert_holds(&site, "trash restore db", "db", "lacks a volume that was deleted");
    run(&site, &["trash restore data", "vm attach db data", "vm start db"]);
}

#[test]
fn copy_without_a_seed_stays_off_while_its_original_exists() {
    let Some(site) = site(1) else { return };
    create(&site, "till --no-seed");
    run(&site, &["backup create till", "vm rebuild till"]);
    let cause = "stays off while VM till exists";
    assert_holds(&site, "vm clone till clone", "clone", cause);
    assert_holds(&site, "backup restore till --name restored", "restored", cause);
    // The rebuild had stopped the VM, so this restore has no start that could fail.
    site.good("trash restore till --name earlier");
    site.bad("vm start earlier", &[cause]);
    run(&site, &["vm clone till spare --off", "vm set earlier --no-network", "vm start earlier"]);

    run(&site, &["vm delete till", "vm start clone"]);
    site.bad("vm start restored", &["while VM clone exists"]);
    assert_holds(&site, "trash restore till", "till", "while VM clone exists");
    run(&site, &["vm stop clone --force", "vm start till"]);
}

#[test]
fn backup_keeps_the_reasons_for_which_its_vm_stays_off() {
    let Some(site) = site(1) else { return };
    run(&site, &["security-group create tills", "network create front --subnet 10.71.0.0/24"]);
    create(&site, "open --security-group tills --publish 18080:80");
    create(&site, "alone --network front");
    create(&site, "till --no-seed");
    run(&site, &["vm delete open", "vm delete alone", "security-group delete tills", "network delete front"]);
    site.good("vm clone till twin --off");
    for (vm, cause) in [("open", "lacks a security group"), ("alone", "lacks the network")] {
        assert_holds(&site, &format!("trash restore {vm}"), vm, cause);
        run(&site, &[&format!("backup create {vm}"), &format!("vm delete {vm}")]);
        assert_holds(&site, &format!("backup restore {vm}"), vm, cause);
    }
    run(&site, &["security-group create tills", "vm set open --security-group tills", "vm start open"]);

    run(&site, &["backup create twin", "vm delete twin", "backup restore twin"]);
    site.bad("vm start twin", &["while VM till exists"]);
}

#[test]
fn complete_backup_stays_while_its_vm_lacks_a_part() {
    let Some(site) = site(1) else { return };
    run(
        &site,
        &[
            "network create front --subnet 10.71.0.0/24",
            "backup schedule create nightly --at 02:00 --no-drills --keep-last 1",
        ],
    );
    create(&site, "till --network front");
    let back_up = || {
        site.good("backup schedule run nightly");
        until("the expiry has run", || site.good("operation list --state running -o name").is_empty());
        site.good("backup list --vm till -o name")
    };
    let complete = back_up();
    run(&site, &["vm delete till --purge", "network delete front"]);
    assert_holds(&site, "backup restore till", "till", "lacks its network front");
    assert!(back_up().contains(&complete));
}

#[test]
fn latest_disk_on_a_node_that_has_returned_is_neither_deleted_nor_passed_over() {
    let Some(site) = site(3) else { return };
    create(&site, "db --node n3");
    fs::create_dir(site.path("files")).unwrap();
    run(&site, &["backup create db", "vm backup db --to @/files"]);
    write(&site, "db", b"late");
    lose_n3(&site);
    run(&site, &["vm evacuate db --confirm-node-off", "dev up"]);
    until("the trash has the disk", || site.list("trash list").iter().any(|it| it["status"] == "stored"));
    let restore = format!("trash restore {}", site.list("trash list")[0]["id"].as_str().unwrap());
    site.run("trash empty");
    site.bad("node remove n3", &["only copy", &restore]);
    assert!(site.list("trash list")[0]["expires_at"].is_null());
    for line in [
        "vm start db",
        "backup restore --all",
        "backup restore db",
        "vm restore @/files/db",
        "trash restore db",
    ] {
        site.bad(line, &["`holm vm delete db`", &restore]);
    }
    site.good("vm delete db");
    site.run("trash empty");
    site.good(&restore);
    assert_eq!(read(&site, "db"), *b"late");
}

#[test]
fn latest_disk_stays_if_its_node_returns_after_a_restore() {
    let Some(site) = site(3) else { return };
    create(&site, "db --node n3");
    run(&site, &["vm set db --any-node", "backup create db"]);
    write(&site, "db", b"late");
    lose_n3(&site);
    run(&site, &["vm evacuate db --confirm-node-off", "backup restore db", "dev up"]);
    until("the trash has the disk", || {
        site.list("trash list").iter().any(|it| it["cause"] == "left" && it["status"] == "stored")
    });
    site.run("trash empty");
    site.good("trash restore db --name latest");
    assert_eq!(read(&site, "latest"), *b"late");
}

#[test]
fn copy_that_takes_the_name_finds_its_own_backup() {
    let Some(site) = site(1) else { return };
    create(&site, "db --publish 18080:80");
    run(&site, &["backup create db", "backup restore db --name copy", "vm delete db", "vm rename copy db"]);
    for marker in [b"one.", b"two."] {
        write(&site, "db", marker);
        site.good("backup create db");
    }
    write(&site, "db", b"junk");
    let warnings = site.warnings("backup restore db --replace-disk --stop");
    assert!(read(&site, "db") == *b"two." && !warnings.contains("lacks"), "{warnings}");
}

#[test]
fn restore_ignores_the_volume_of_another_vm_with_the_same_serial_number() {
    let Some(site) = site(1) else { return };
    site.good("volume create data --size 1G");
    create(&site, "db --volume data");
    run(&site, &["backup create db", "vm clone db test", "volume set test-data --backup off"]);
    for line in ["backup restore db --replace-disk --stop", "backup restore db --name copy"] {
        let warnings = site.warnings(line);
        assert!(!warnings.contains("unlike its original"), "{line}: {warnings}");
    }
    site.good("volume set data --backup off");
    assert!(site.warnings("backup restore db --name second").contains("unlike its original"));
}

#[test]
fn latest_disk_stays_if_its_vm_was_evacuated_before_the_upgrade() {
    let Some(site) = before_upgrade(3) else { return };
    create(&site, "db --node n3");
    site.good("backup create db");
    write(&site, "db", b"late");
    lose_n3(&site);
    run(&site, &["vm evacuate db --confirm-node-off", "dev up"]);
    until("the trash has the disk", || site.list("trash list").iter().any(|it| it["status"] == "stored"));
    site.run("trash empty");
    site.good("cluster upgrade");
    assert!(site.list("trash list")[0]["expires_at"].is_null());
    site.bad("backup restore db", &["`holm vm delete db`"]);
    site.good("vm delete db");
    site.run("trash empty");
    site.good("trash restore db");
    assert_eq!(read(&site, "db"), *b"late");
}

#[test]
fn latest_disk_stays_after_its_loss_is_accepted() {
    let Some(site) = site(3) else { return };
    create(&site, "db --node n3");
    write(&site, "db", b"late");
    lose_n3(&site);
    run(&site, &["vm evacuate db --confirm-node-off", "vm accept-loss db", "dev up"]);
    until("the trash has the disk", || site.list("trash list").iter().any(|it| it["status"] == "stored"));
    site.run("trash empty");
    site.good("trash restore db --name latest");
    assert_eq!(read(&site, "latest"), *b"late");
}

#[test]
fn removal_of_a_node_drops_no_item_of_the_trash() {
    let Some(site) = site(3) else { return };
    create(&site, "web --node n3");
    site.good("vm delete web");
    until("the trash has the disk", || site.list("trash list").iter().any(|it| it["status"] == "stored"));
    let empty = format!("trash empty {}", site.list("trash list")[0]["id"].as_str().unwrap());
    for line in ["node remove n3", "node remove n3 --confirm-node-off"] {
        site.bad(line, &["1 item in the trash, with a disk of `web`", &empty]);
    }
    site.good(&empty);

    create(&site, "db --node n3");
    lose_n3(&site);
    site.good("vm evacuate db --confirm-node-off");
    site.bad("node remove n3", &["`db` that may be the only copy", "--confirm-node-off"]);
    site.good("node remove n3 --confirm-node-off");
}

#[test]
fn risks_count_the_backup_of_an_evacuated_vm() {
    let Some(site) = site(3) else { return };
    create(&site, "db --node n3");
    site.good("backup create db");
    lose_n3(&site);
    site.good("vm evacuate db --confirm-node-off");
    let risks = String::from_utf8(site.run("risk list -o json").stdout).unwrap();
    assert!(risks.contains("nas") && !risks.contains("no intact backup"), "{risks}");
}

#[test]
fn latest_disk_stays_although_the_trash_is_off() {
    let Some(site) = site(3) else { return };
    site.good("cluster policy set --trash off");
    create(&site, "db --node n3");
    write(&site, "db", b"late");
    lose_n3(&site);
    run(&site, &["vm evacuate db --confirm-node-off", "dev up"]);
    until("the node has returned", || site.json("node show n3")["up"] == true);
    run(&site, &["vm delete db", "trash restore db"]);
    assert_eq!(read(&site, "db"), *b"late");
}

#[test]
fn vm_with_a_new_disk_names_the_disk_that_has_returned() {
    let Some(site) = site(3) else { return };
    create(&site, "db --node n3");
    lose_n3(&site);
    run(
        &site,
        &["vm evacuate db --confirm-node-off", "vm set db --disk-loss recreate", "vm start db", "dev up"],
    );
    until("the trash has the disk", || site.list("trash list").iter().any(|it| it["status"] == "stored"));
    let shown = site.good("vm show db");
    assert!(shown.contains("holm trash restore") && !shown.contains("holm vm delete"), "{shown}");
}

#[test]
fn trash_with_items_gets_no_shorter_time_before_the_upgrade() {
    let Some(site) = before_upgrade(1) else { return };
    create(&site, "db");
    site.good("vm delete db");
    site.bad("cluster policy set --trash 1h", &["`holm cluster upgrade`"]);
    run(&site, &["cluster policy set --trash 3d", "cluster upgrade", "cluster policy set --trash 1h"]);
}

#[test]
fn lost_vm_names_the_disk_that_a_migration_has_left() {
    let Some(site) = site(3) else { return };
    create(&site, "db --node n1");
    write(&site, "db", b"sale");
    run(&site, &["vm set db --any-node", "vm migrate db --node n3"]);
    until("the trash has the disk", || site.list("trash list").iter().any(|it| it["status"] == "stored"));
    let item = site.list("trash list")[0].clone();
    let restore = format!("trash restore {} --name", item["id"].as_str().unwrap());
    lose_n3(&site);
    site.good("node remove n3 --confirm-node-off");
    site.bad("vm start db", &[&restore]);
    site.good("vm accept-loss db");
    assert!(site.list("trash list")[0]["expires_at"].is_null());
    site.good(&format!("{restore} earlier"));
    assert_eq!(read(&site, "earlier"), *b"sale");
}
