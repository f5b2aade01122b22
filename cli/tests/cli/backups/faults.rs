//! Each fault of a store gives an error and an alert, and loses no earlier backup.

use std::fs;
use std::path::PathBuf;

use holm_api::AlertState::{Firing, Resolved};
use holm_harness::disk::Disk;
use holm_testing::{skip, until_some};

use super::Site;
use crate::alerts::receivers::Hook;

/// A site with one backup, whose disk is also returned.
fn watched(prepare: impl FnOnce(&Site)) -> Option<(Site, Hook, String, Vec<u8>)> {
    let (site, hook) = (Site::new(1)?, Hook::start());
    site.good(&format!("alert target create ops --webhook {}", hook.url()));
    site.good("alert policy set --delay 0s --group 0s");
    prepare(&site);
    site.use_directory();
    let disk = site.write("db", 1 << 20, 100_000);
    site.good("backup create db");
    let id = site.backups("db").remove(0);
    Some((site, hook, id, disk))
}

pub(super) fn largest_pack(site: &Site) -> PathBuf {
    let packs = fs::read_dir(site.path("nas/data"))
        .unwrap()
        .flat_map(|dir| fs::read_dir(dir.unwrap().path()).unwrap());
    packs.map(|pack| pack.unwrap().path()).max_by_key(|pack| pack.metadata().unwrap().len()).unwrap()
}

#[test]
fn flipped_bit_or_missing_pack_is_reported_and_then_repaired() {
    for cause in ["is damaged", "is missing"] {
        let Some((site, hook, earlier, earlier_disk)) = watched(|_| ()) else { return };
        let disk = site.write("db", 4 << 20, 2 << 20);
        site.good("backup create db");
        let (harmed, pack) = (site.backups("db").remove(0), largest_pack(&site));
        let mut bytes = fs::read(&pack).unwrap();
        bytes[100_000] ^= 1;
        if cause == "is damaged" { fs::write(&pack, bytes) } else { fs::remove_file(&pack) }.unwrap();

        site.bad("backup restore db --name copy", &[pack.to_str().unwrap(), cause]);
        let message = hook.wait("backup-check-failed", "nas", Firing).1.message;
        assert!(message.contains(cause) && message.contains("1 backup cannot be restored"), "{message}");
        assert!(site.json(&format!("backup show {harmed}"))["damage"].is_string());
        site.assert_restores("db", &earlier_disk);
        site.good("backup create db");
        // The missing pack also had the description of its backup, which no later one contains.
        if cause == "is missing" {
            site.good(&format!("backup delete {harmed}"));
        }
        site.good("backup prune");
        site.good("backup check --read-all");
        hook.wait("backup-check-failed", "nas", Resolved);
        site.assert_restores(if cause == "is missing" { "db" } else { &harmed }, &disk);
        site.assert_restores(&earlier, &earlier_disk);
    }
}

#[test]
fn prune_does_not_hide_a_missing_pack() {
    let Some((site, hook, _, _)) = watched(|_| ()) else { return };
    fs::remove_file(largest_pack(&site)).unwrap();
    assert!(site.good("backup prune").contains("a check has begun"));
    assert!(hook.wait("backup-check-failed", "nas", Firing).1.message.contains("cannot be restored"));
}

#[test]
fn wrong_passphrase_is_refused_and_a_lost_key_raises_an_alert() {
    let Some((site, hook, earlier, disk)) = watched(|_| ()) else { return };
    fs::write(site.path("wrong"), "not the one of the sheet").unwrap();
    for line in [
        "recover @/nas --to @/state",
        "repository create again @/nas --existing",
        "repository set nas --test-passphrase",
    ] {
        site.bad(
            &format!("backup {line} --passphrase-file @/wrong"),
            &["the passphrase does not open the repository"],
        );
    }
    site.bad("backup repository create again @/nas", &["is not empty", "--existing"]);
    site.good("backup repository set nas --test-passphrase");
    fs::rename(site.path("nas/keys"), site.path("keys")).unwrap();
    site.bad("backup check", &["its passphrase no longer works"]);
    hook.wait("backup-check-failed", "nas", Firing);
    site.assert_restores(&earlier, &disk);
}

#[test]
fn full_store_and_unmounted_share_are_reported_and_lose_nothing() {
    if let Some(reason) = Disk::missing() {
        return skip("full_store_and_unmounted_share_are_reported_and_lose_nothing", reason);
    }
    let (dir, mut share) = (tempfile::tempdir().unwrap(), None);
    let mount = |site: &Site| {
        share
            .insert(Disk::new(dir.path().join("disk"), dir.path().join("mount")).unwrap())
            .bind(&site.path("nas"))
            .unwrap()
    };
    let Some((site, hook, earlier, disk)) = watched(mount) else { return };
    // It is unmounted before the site's directory is removed.
    let mut share = share.unwrap();
    site.write("db", 2 << 20, 8 << 20);
    share.fill().unwrap();
    site.bad("backup create db", &["the store is full", "Not saved: VM db"]);
    assert!(hook.wait("backup-failed", "nas", Firing).1.message.contains("the store is full"));
    site.assert_restores(&earlier, &disk);
    share.make_room().unwrap();
    site.good("backup create db");
    hook.wait("backup-failed", "nas", Resolved);

    share.unbind().unwrap();
    for line in ["backup create db", "backup prune", "backup check", "backup restore db --name copy"] {
        site.bad(line, &["there is no repository in", "mounted"]);
    }
    until_some("the alert names the share", || {
        site.good("alert list").contains("there is no repository in").then_some(())
    });
    assert_eq!(fs::read_dir(site.path("nas")).unwrap().count(), 0);
    assert!(site.good("backup list").contains("unknown"));
    share.bind(&site.path("nas")).unwrap();
    site.good("backup check --read-all");
    site.assert_restores(&earlier, &disk);
}
