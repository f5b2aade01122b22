//! Expired and deleted backups can be brought back.

use holm_harness::disk::Disk;
use holm_testing::skip;

use super::Site;

#[test]
fn backup_can_be_brought_back_until_it_is_deleted_and_pruned() {
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 1");
    let (disk, id) = (site.write("db", 2 << 20, 2 << 20), site.run_nightly());
    site.write("db", 2 << 20, 2 << 20);
    site.run_nightly();
    site.good("backup prune");
    assert_eq!(site.list("backup list --deleted")[0]["removal"]["cause"], "expired");
    site.bad(&format!("backup show {id}"), &["holm backup undelete"]);
    for verb in ["undelete", "delete", "undelete"] {
        site.good(&format!("backup {verb} {id}"));
        site.run_nightly();
    }
    site.assert_restores(&id, &disk);

    site.good(&format!("backup delete {id}"));
    site.good("backup prune");
    assert!(site.json("backup repository show nas")["stored_bytes"].as_u64().unwrap() < 3 << 20);
    site.bad(&format!("backup undelete {id}"), &["--deleted"]);
}

#[test]
fn full_store_ends_the_oldest_grace_period() {
    if let Some(reason) = Disk::missing() {
        return skip("full_store_ends_the_oldest_grace_period", reason);
    }
    let Some(site) = Site::new(1) else { return };
    let dir = tempfile::tempdir().unwrap();
    let mut share = Disk::new(dir.path().join("disk"), dir.path().join("mount")).unwrap();
    share.bind(&site.path("nas")).unwrap();
    site.use_schedule("--keep-last 1");
    let ids = [(); 3].map(|()| {
        site.write("db", 0, 8 << 20);
        site.run_nightly()
    });
    share.fill().unwrap();
    let disk = site.write("db", 0, 1 << 20);
    let result = site.good("backup create db");
    assert!(result.contains("grace period ended early for 2 backups"), "{result}");
    assert_eq!(site.good("backup list --deleted -o name").trim(), ids[1]);
    site.assert_restores("db", &disk);

    // The expired backup is now the only intact one, and no check has seen that yet.
    let packs = std::fs::read_dir(site.path("nas/data"))
        .unwrap()
        .flat_map(|it| std::fs::read_dir(it.unwrap().path()).unwrap());
    let packs = packs.map(|it| it.unwrap().path()).filter(|it| it.metadata().unwrap().len() > 3 << 20);
    std::fs::remove_file(packs.max_by_key(|it| it.metadata().unwrap().modified().unwrap()).unwrap()).unwrap();
    site.write("db", 0, 14 << 20);
    site.bad("backup create db", &["full"]);
    assert_eq!(site.good("backup list --deleted -o name").trim(), ids[1]);
}
