//! Retention follows each disk, and a schedule follows its VM.

use holm_testing::until_some;

use super::site_loss::{assert_disk, new_node};
use super::{Site, used};

#[test]
fn empty_disk_does_not_displace_the_backup_of_the_lost_one() {
    let Some(mut site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 1");
    let (disk, real) = (site.write("db", 2 << 20, 100_000), site.run_nightly());
    site.good("dev down");
    site.good("backup recover @/nas --to @/state");
    let _node = new_node(&mut site);
    for line in [
        "node remove n1 --confirm-node-off",
        "backup repository take-over nas",
        "vm accept-loss db",
        "vm start db --no-wait",
    ] {
        site.good(line);
    }
    until_some("the VM has a node", || site.json("vm show db")["node_up"].as_bool().filter(|is_up| *is_up));
    site.bad("backup schedule run nightly", &["it has no root disk now"]);
    site.good("image import @/debian.raw");
    until_some("the VM runs", || (site.json("vm show db")["status"] == "ACTIVE").then_some(()));
    site.run_nightly();
    let empty = site.run_nightly();
    assert_eq!(site.backups("db"), [empty.clone(), real.clone()]);
    assert_eq!(site.list("backup status")[0]["lost_disk_backup"], real);

    site.good("vm stop db --force");
    site.good(&format!("backup restore {real} --replace-disk"));
    assert_disk(&site, "db", &disk);
    let next = site.run_nightly();
    assert_eq!(site.backups("db"), [next, empty], "the restored disk continues its series");
}

#[test]
fn rebuild_keeps_the_last_backup_of_a_disk_whose_loss_was_not_noticed() {
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 1");
    let (disk, real) = (site.write("db", 2 << 20, 100_000), site.run_nightly());
    site.good("vm stop db --force");
    std::fs::remove_file(site.disk("db")).unwrap();
    site.good("vm rebuild db");
    site.run_nightly();
    assert_eq!([site.run_nightly(), real.clone()], site.backups("db")[..]);

    site.good(&format!("backup restore {real} --replace-disk"));
    assert!(used(&site.disk("db")) == disk);
}

#[test]
fn last_backup_of_a_detached_volume_outlasts_a_rebuild() {
    let Some(site) = Site::new(1) else { return };
    site.good("volume create data --size 1G");
    site.good("vm attach db data");
    site.use_schedule("--keep-last 1");
    let with_volume = site.run_nightly();
    for line in ["vm detach db data", "vm rebuild db --image debian"] {
        site.good(line);
        site.run_nightly();
        let kept = [site.run_nightly(), with_volume.clone()];
        assert_eq!(site.backups("db"), kept, "{line}");
    }
    assert_eq!(
        Vec::from_iter(site.list("backup list --vm db").iter().map(|it| it["last_of_disk"] == true)),
        [false, true]
    );
}

#[test]
fn schedule_covers_its_vm_after_restores_and_a_replacement() {
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--vm db");
    let assert_covered = || {
        let backup = site.json(&format!("backup show {}", site.run_nightly()));
        assert_eq!(backup["vm_id"], site.json("vm show db")["id"]);
    };
    assert_covered();
    site.good("vm delete db");
    site.good("backup restore db");
    until_some("the trash has the disk", || {
        site.command("trash restore db --name look").output().unwrap().status.success().then_some(())
    });
    assert_covered();
    site.good("vm delete db --purge");
    site.create_vm("db");
    assert_covered();
    assert_eq!(site.json("backup schedule show nightly")["vms"], serde_json::json!(["db"]));
}

#[test]
fn older_backup_that_was_restored_does_not_displace_the_newest() {
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 2");
    let (older, newest) = (site.run_nightly(), site.run_nightly());
    site.good("vm delete db --purge");
    site.good(&format!("backup restore {older}"));
    let (first, second) = (site.run_nightly(), site.run_nightly());
    assert_eq!(site.backups("db"), [second, first, newest]);
}
