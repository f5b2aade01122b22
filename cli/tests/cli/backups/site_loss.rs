//! The loss of all nodes, and of the objects in the bucket.

use std::fs;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use holm_store::{Bucket, BucketSettings, Store};
use holm_testing::until_some;

use super::{Site, succeeded, used};
use crate::backup_coverage::{detached, mark_in};
use crate::s3::minio::Minio;

pub(super) struct NewNode(Child);

impl Drop for NewNode {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Restores the cluster from the file `state`, and directs the site's commands to it.
pub(super) fn new_node(site: &mut Site) -> NewNode {
    let addresses = holm_harness::address::pick(1).unwrap()[0];
    let holmd = |words: &str| {
        let mut holmd = Command::new(site.dev.holm.with_file_name("holmd"));
        holmd
            .args(words.split(' '))
            .arg("--data-dir")
            .arg(site.path("new"))
            .arg("--run-dir")
            .arg(site.path("run"));
        holmd.env("HOLM_BACKUP_PASSPHRASE", crate::dev::PASSPHRASE);
        holmd.env("HOLMD_NETWORKS", "false").envs(site.variables.clone()).current_dir(site.dir.path());
        holmd
    };
    let init = format!(
        "init --insecure --restore state --name new1 --api-listen {} --peer-listen {}",
        addresses.api, addresses.peer
    );
    assert!(succeeded(&init, holmd(&init).output().unwrap()).contains("holm backup restore --all"));
    let node = NewNode(holmd("run --hypervisor simulated").stderr(Stdio::null()).spawn().unwrap());
    site.variables.push(("HOLM_ENDPOINTS", addresses.api.to_string()));
    until_some("the new node is up", || {
        site.command("node show new1 -o json")
            .output()
            .ok()
            .filter(|it| String::from_utf8_lossy(&it.stdout).contains("\"up\": true"))
    });
    node
}

pub(super) fn assert_disk(site: &Site, vm: &str, expected: &[u8]) {
    let vm = site.json(&format!("vm show {vm}"));
    assert_eq!(vm["status"], "ACTIVE");
    assert!(used(&site.path(&format!("new/vms/{}/root.img", vm["id"].as_str().unwrap()))) == expected);
}

#[test]
fn site_returns_on_a_new_machine_and_writes_only_after_the_takeover() {
    let Some(mut site) = Site::new(1) else { return };
    site.use_directory();
    for line in [
        "project create shop",
        "volume create data --size 1G",
        "vm attach db data",
        "backup schedule create nightly --at 02:00 --no-drills",
    ] {
        site.good(line);
    }
    site.create_vm("till --project shop");
    site.create_vm("retired");
    site.create_vm("grown");
    let till = site.write("shop/till", 2 << 20, 5000);
    site.good("backup schedule run nightly");
    site.good("vm delete retired");
    until_some("the VM is gone", || (!site.good("vm list").contains("retired")).then_some(()));
    site.good("backup schedule run nightly");
    site.until_idle();
    // The saved state does not list this backup, and has the earlier settings.
    site.good("vm resize grown --disk 2G");
    site.good("vm set grown --tag later");
    let (db, address) = (site.write("db", 2 << 20, 5000), site.json("vm show db")["ports"].clone());
    site.good("backup create db grown");

    site.good("backup recover @/nas --to @/state");
    let _node = new_node(&mut site);
    site.bad("backup restore --all", &["holm node remove n1 --confirm-node-off"]);
    site.good("node remove n1 --confirm-node-off");
    let first = site.command("backup restore --all").output().unwrap();
    let told = String::from_utf8_lossy(&first.stderr).into_owned();
    assert!(told.contains("grows to 2 GiB") && told.contains("differ in the backup: tags."), "{told}");
    succeeded("the restore", first);
    assert_disk(&site, "db", &db);
    assert_disk(&site, "shop/till", &till);
    assert_eq!(site.json("vm show db")["ports"][0]["mac"], address[0]["mac"]);
    assert_eq!(
        (site.list("vm list --all-projects").len(), site.good("volume list -o name")),
        (3, "data\n".to_owned())
    );
    assert!(site.list("backup status")[0]["last_backup_at"].is_string());
    let again = site.command("backup restore --all").output().unwrap();
    let told = String::from_utf8_lossy(&again.stderr).into_owned();
    assert!(
        told.contains("skipped VM retired, which was deleted") && told.contains("restored 0 VMs"),
        "{told}"
    );
    succeeded("the repeated restore", again);
    for line in ["backup schedule run nightly", "backup prune", "backup create db"] {
        site.bad(line, &["read-only", "holm backup repository take-over nas"]);
    }
    site.good("backup repository take-over nas");
    site.good("backup schedule run nightly");
    site.until_idle();
    assert_eq!(site.json("backup repository show nas")["problems"], serde_json::json!([]));
    site.variables.pop();
    site.bad("backup prune", &["has taken the repository over"]);
}

#[test]
fn detached_volumes_return_with_the_site() {
    let Some(mut site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 1");
    let id = detached(&site, "db", "archive", 1);
    detached(&site, "db", "scratch", 2);
    site.good("volume set scratch --backup off");
    site.run_nightly();
    // This volume is only in a backup of its former VM.
    detached(&site, "db", "recent", 3);
    for line in ["vm attach db recent", "backup create db", "vm detach db recent"] {
        site.good(line);
    }
    detached(&site, "db", "unsaved", 4);
    site.good("backup schedule create state --at 03:00 --no-drills --vm db");
    site.good("backup schedule run state");
    site.until_idle();

    site.good("dev down");
    site.good("backup recover @/nas --to @/state");
    let _node = new_node(&mut site);
    site.good("node remove n1 --confirm-node-off");
    site.bad(
        "backup restore --all",
        &["1 VM and 2 volumes", "volume unsaved was not restored: it has no backup"],
    );
    assert_eq!(site.json("volume show archive")["id"], id);
    let mark = |name: &str| {
        let id = site.json(&format!("volume show {name}"))["id"].as_str().unwrap().to_owned();
        mark_in(&site.path(&format!("new/vms/volumes/{id}.img")))
    };
    assert_eq!(["archive", "recent"].map(mark), [1, 3]);
    site.good("volume delete unsaved --delete-data --project default");
    site.good("backup restore --all");
}

#[test]
fn restore_of_all_fails_if_a_vm_returns_with_older_data_of_a_volume() {
    let Some(mut site) = Site::new(1) else { return };
    site.use_directory();
    site.good("backup create --all");
    detached(&site, "db", "data", 1);
    for line in ["vm attach db data", "backup create db", "vm detach db data", "backup create volume:data"] {
        site.good(line);
    }
    site.good("dev down");
    site.good("backup recover @/nas --to @/state");
    let _node = new_node(&mut site);
    site.good("node remove n1 --confirm-node-off");
    site.bad("backup restore --all", &["has returned with older data", "--name data-newer"]);
}

#[test]
fn earlier_versions_restore_the_site_after_everything_was_deleted() {
    let Some(minio) = Minio::start("earlier_versions_restore_the_site_after_everything_was_deleted") else {
        return;
    };
    let Some(mut site) = Site::new(1) else { return };
    site.use_bucket(minio.address);
    let disk = site.write("db", 2 << 20, 5 << 20);
    site.good("backup create --all");
    let variable =
        |name: &str| site.variables.iter().find(|(key, _)| *key == name).map(|(_, value)| value.clone());
    let bucket =
        Bucket::open("backups/berlin", &BucketSettings::from_variables(&variable).unwrap(), Arc::default())
            .unwrap();
    for file in bucket.list("").unwrap() {
        bucket.create(&file.name, 0).unwrap().finish().unwrap();
    }
    bucket.delete("").unwrap();
    assert_eq!(bucket.list("").unwrap(), []);
    site.good("dev down");

    site.bad(
        "backup recover s3://backups/berlin --to @/state",
        &["there is no repository", "--earlier-versions"],
    );
    assert!(!fs::exists(site.path("state")).unwrap());
    site.good("backup recover s3://backups/berlin --to @/state --earlier-versions");
    let _node = new_node(&mut site);
    site.good("node remove n1 --confirm-node-off");
    site.good("backup repository create rescue s3://backups/berlin --existing --earlier-versions");
    site.good("backup restore --all --repository rescue");
    assert_disk(&site, "db", &disk);
    site.bad("backup repository take-over rescue", &["can only be read"]);
}
