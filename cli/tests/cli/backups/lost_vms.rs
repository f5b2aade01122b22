//! A lost VM awaits its restore, and all advice leads to its backup.

use std::fs;

use holm_testing::until_some;
use serde_json::Value;

use super::faults::largest_pack;
use super::site_loss::{assert_disk, new_node};
use super::{Site, used};

/// The restore command in a message, without `holm`.
fn advised(message: &Value) -> &str {
    let command = message.as_str().unwrap().split('`').find(|it| it.starts_with("holm backup restore"));
    command.unwrap().strip_prefix("holm ").unwrap()
}

fn assert_support_cannot_start(site: &Site, vm: &str) {
    let (_, address) = site.variables.iter().rfind(|(name, _)| *name == "HOLM_ENDPOINTS").unwrap();
    let agent = ureq::Agent::from(ureq::Agent::config_builder().proxy(None).build());
    // The CLI creates no token in an open cluster.
    let create = agent.post(format!("http://{address}/v1/access-tokens")).content_type("application/json");
    let created = create.send(r#"{"name": "desk", "role": "support"}"#).unwrap();
    let token: serde_json::Value = serde_json::from_reader(created.into_body().as_reader()).unwrap();
    let request = agent.post(format!("http://{address}/v1/vms/{vm}/start"));
    let sent =
        request.header("authorization", format!("Bearer {}", token["token"].as_str().unwrap())).send_empty();
    assert!(matches!(sent, Err(ureq::Error::StatusCode(403))), "{sent:?}");
}

#[test]
fn site_restore_fails_until_no_vm_awaits_its_data() {
    let Some(mut site) = Site::new(1) else { return };
    site.use_directory();
    site.create_vm("started --disk-loss recreate");
    site.create_vm("heir");
    site.create_vm("scratch --tag no-backup");
    let db = site.write("db", 2 << 20, 3 << 20);
    let (started, heir) = (site.write("started", 2 << 20, 5000), site.write("heir", 2 << 20, 5000));
    // The image is then in another pack than the data of `db`, and `heir` has only the backup of its predecessor.
    for line in [
        "backup create started heir",
        "vm delete heir --purge",
        "backup restore heir",
        "vm set heir --tag no-backup",
        "backup create --all",
        "dev down",
        "backup recover @/nas --to @/state",
    ] {
        site.good(line);
    }
    let _node = new_node(&mut site);
    site.bad("node remove n1", &["`holm node remove NODE --confirm-node-off`"]);
    site.good("node remove n1 --confirm-node-off");
    let (lost, backup) = (site.json("vm show db"), site.backups("started").remove(0));
    assert!(site.good("vm show db").contains("awaits its restore"));
    let check = String::from_utf8(site.run("check").stdout).unwrap();
    assert!(
        check.contains("VM db has lost its disks") && !check.contains("VM scratch has lost its disks"),
        "{check}"
    );
    assert_support_cannot_start(&site, "started");
    let warned = String::from_utf8(site.run("vm start started --no-wait").stderr).unwrap();
    assert!(warned.contains(&backup[..8]) && warned.contains("waits for its image debian"), "{warned}");

    let pack = largest_pack(&site);
    let intact = fs::read(&pack).unwrap();
    let mut damaged = intact.clone();
    damaged[100_000] ^= 1;
    fs::write(&pack, damaged).unwrap();
    site.bad(
        "backup restore --all",
        &["restored 1 VM, but not these: db, scratch, started", "its new disk lacks"],
    );
    assert_disk(&site, "heir", &heir);
    let kept = site.json("vm show db");
    assert_eq!((&kept["id"], &kept["lost_disks"]["since"]), (&lost["id"], &lost["lost_disks"]["since"]));

    fs::write(&pack, intact).unwrap();
    site.good("backup repository take-over nas");
    site.good("backup check --read-all");
    let saved = site.backups("db");
    site.run("backup create db");
    assert_eq!(site.backups("db"), saved);
    fs::create_dir(site.path("files")).unwrap();
    site.bad("vm backup db --to @/files", &["awaits its restore"]);
    // The advice changes when the node reports the new disk.
    until_some("the VM runs", || (site.json("vm show started")["status"] == "ACTIVE").then_some(()));
    site.good("vm stop started --force");
    site.good(advised(&site.json("vm show started")["lost_disks"]["message"]));
    assert_disk(&site, "started", &started);
    site.good("vm accept-loss scratch");
    let repeated = String::from_utf8(site.run("vm accept-loss scratch").stdout).unwrap();
    assert!(repeated.contains("VM scratch has no lost data to give up"), "{repeated}");
    let begun = site.json("backup restore --all --no-wait");
    site.good(&format!("operation wait {}", begun["id"].as_str().unwrap()));
    assert_disk(&site, "db", &db);
    assert!(site.list("vm list").iter().all(|vm| vm["lost_disks"].is_null()));
}

#[test]
fn accepted_loss_is_restored_without_deleting_the_vm() {
    let Some(mut site) = Site::new(1) else { return };
    site.use_directory();
    let disk = site.write("db", 2 << 20, 5000);
    for line in ["backup create --all", "dev down", "backup recover @/nas --to @/state"] {
        site.good(line);
    }
    let _node = new_node(&mut site);
    site.good("node remove n1 --confirm-node-off");
    site.good("vm accept-loss db");
    let warned = String::from_utf8(site.run("backup restore --all").stderr).unwrap();
    assert!(warned.contains("stop the VM if it runs"), "{warned}");
    site.bad("backup restore db", &["into VM db instead", "--replace-disk"]);
    site.good("backup restore db --replace-disk");
    assert_disk(&site, "db", &disk);
}

#[test]
fn advice_for_a_vm_without_data_names_its_lost_image() {
    let Some(mut site) = Site::new(1) else { return };
    site.use_directory();
    let holmd = site.dev.holm.with_file_name("holmd");
    assert!(
        std::process::Command::new(holmd)
            .arg("test-guest")
            .arg(site.path("kiosk.elf"))
            .output()
            .unwrap()
            .status
            .success()
    );
    for line in [
        "image import @/kiosk.elf --name kiosk",
        "vm create kiosk --image kiosk --memory 64M --disk 0 --tag no-backup",
        "backup create --all",
        "dev down",
        "backup recover @/nas --to @/state",
    ] {
        site.good(line);
    }
    let _node = new_node(&mut site);
    site.good("node remove n1 --confirm-node-off");
    let warnings = site.warnings("backup restore --all");
    for advice in ["No running node has its image kiosk", "`holm vm start kiosk`"] {
        assert!(warnings.contains(advice), "{warnings}");
    }
    site.good("image import @/kiosk.elf --name kiosk");
    site.good("vm start kiosk");
}

#[test]
fn advice_for_a_missing_disk_restores_it() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    let disk = site.write("db", 2 << 20, 5000);
    site.good("vm stop db --force");
    site.good("backup create db");
    fs::remove_file(site.disk("db")).unwrap();
    site.bad("vm start db", &["is missing"]);
    let fault = until_some("the start has failed", || {
        let vm = site.json("vm show db");
        (vm["power"] == "off").then(|| vm["fault"]["message"].clone())
    });
    assert!(!fault.to_string().contains("holm vm restore"), "{fault}");
    site.good(advised(&fault));
    assert!(used(&site.disk("db")) == disk);
}
