//! Only a record permits the deletion of a backup.

use std::fs;
use std::process::Command;

use holm_testing::{send_signal, skips_without};
use nix::sys::signal::Signal;

use super::faults::largest_pack;
use super::site_loss::{assert_disk, new_node};
use super::{PASSPHRASE, Site, succeeded};

#[test]
fn damage_expires_no_backup() {
    for is_away in [true, false] {
        let Some(site) = Site::new(1) else { return };
        site.use_schedule("--keep-last 30");
        let disk = site.write("db", 2 << 20, 1 << 20);
        let older = [site.run_nightly(), site.run_nightly()];
        let pack = largest_pack(&site);
        let (good, mut bad) = (fs::read(&pack).unwrap(), fs::read(&pack).unwrap());
        bad[100_000] ^= 1;
        if is_away { fs::remove_file(&pack) } else { fs::write(&pack, bad) }.unwrap();
        site.write("db", 2 << 20, 1 << 20);
        let newest = site.run_nightly();
        assert_eq!(site.backups("db").len(), 3);
        site.bad("backup check", &["2 backups cannot be restored"]);
        site.good(&format!("backup delete {newest} --force"));
        assert!(site.list("backup status")[0]["last_backup_at"].is_null());

        fs::write(&pack, good).unwrap();
        site.good("backup check --read-all");
        assert!(site.list("backup status")[0]["last_backup_at"].is_string());
        older.iter().for_each(|id| site.assert_restores(id, &disk));
    }
}

#[test]
fn rewound_node_deletes_nothing_and_adopts_the_newer_backups() {
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 1");
    site.run_nightly();
    let data = site.data_dir(&"n1".into());
    let while_off = |script: &str| {
        send_signal(site.dev.pid(0), Signal::SIGKILL);
        succeeded(
            script,
            Command::new("sh").args(["-c", script, "sh"]).arg(&data).arg(site.path("old")).output().unwrap(),
        );
        site.good("dev up");
    };
    while_off(r#"cp -a "$1" "$2""#);
    site.create_vm("till");
    let disk = site.write("till", 2 << 20, 100_000);
    site.good("backup create till db");
    let only = site.backups("till").remove(0);
    site.good("vm delete till --purge");
    while_off(r#"rm -r "$1" && mv "$2" "$1""#);

    let newest = site.run_nightly();
    assert!(site.path(&format!("nas/snapshots/{only}")).exists());
    assert_eq!(site.backups("db").len(), 2);
    for line in ["backup check", "backup prune"] {
        site.bad(line, &["is ahead", "holm backup repository take-over nas"]);
    }
    site.good("backup repository take-over nas");
    assert_eq!((site.backups("db").len(), site.backups("db").remove(0)), (3, newest));
    site.run_nightly();
    site.good("backup prune");
    assert_eq!(site.json("backup repository show nas")["problems"], serde_json::json!([]));
    site.assert_restores(&only, &disk);
}

#[test]
fn snapshot_that_is_away_during_a_scan_stays() {
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 30");
    let (disk, id) = (site.write("db", 2 << 20, 100_000), site.run_nightly());
    let file = site.path(&format!("nas/snapshots/{id}"));
    fs::rename(&file, site.path("away")).unwrap();
    site.good("backup repository scan nas");
    site.until_idle();
    fs::rename(site.path("away"), &file).unwrap();
    site.good("backup prune");
    assert!(file.exists());
    site.good("backup check");
    site.assert_restores(&id, &disk);
}

#[test]
fn site_returns_from_a_copy_that_restic_has_made() {
    if skips_without("site_returns_from_a_copy_that_restic_has_made", &["restic"]) {
        return;
    }
    let Some(mut site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 30");
    (0..3).for_each(|_| drop(site.run_nightly()));
    site.good("project create newest");
    let disk = site.write("db", 2 << 20, 100_000);
    site.run_nightly();
    for words in ["init", "copy --from-repo nas"] {
        let mut restic = Command::new("restic");
        restic.args(["--no-cache", "--repo", "second"]).args(words.split(' ')).current_dir(site.dir.path());
        restic.env("RESTIC_PASSWORD", PASSPHRASE).env("RESTIC_FROM_PASSWORD", PASSPHRASE);
        succeeded(words, restic.output().unwrap());
    }
    site.good("dev down");
    fs::remove_dir_all(site.path("nas")).unwrap();
    site.good("backup recover @/second --to @/state");
    let _node = new_node(&mut site);
    site.good("project show newest");
    site.good("node remove n1 --confirm-node-off");
    site.good("backup repository create copy @/second --existing");
    site.good("backup restore --all --repository copy");
    assert_disk(&site, "db", &disk);
}

#[test]
fn damage_in_a_snapshot_of_another_program_is_named_and_stops_no_expiry() {
    if skips_without("damage_in_a_snapshot_of_another_program_is_named_and_stops_no_expiry", &["restic"]) {
        return;
    }
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 1");
    site.run_nightly();
    fs::write(site.path("other"), super::noise(1 << 20)).unwrap();
    let words = "--no-cache --repo nas --password-file passphrase backup other";
    succeeded(
        words,
        Command::new("restic").args(words.split(' ')).current_dir(site.dir.path()).output().unwrap(),
    );
    let pack = largest_pack(&site);
    let mut bytes = fs::read(&pack).unwrap();
    bytes[1000] ^= 1;
    // restic's files are read-only.
    fs::remove_file(&pack).and_then(|()| fs::write(&pack, bytes)).unwrap();
    assert!(site.good("backup check").contains("Data is lost from 1 expired, deleted or unlisted snapshot"));
    let newest = site.run_nightly();
    assert_eq!(site.backups("db"), [newest]);
}

#[test]
fn new_backup_repairs_the_settings_of_an_earlier_one() {
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 30");
    site.write("db", 2 << 20, 1 << 20);
    site.run_nightly();
    fs::remove_file(largest_pack(&site)).unwrap();
    site.bad("backup check", &["1 backup cannot be restored"]);
    for line in ["backup create db", "backup prune", "backup check --read-all"] {
        site.good(line);
    }
}
