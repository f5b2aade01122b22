//! A store and a log that disagree.

use std::fs;
use std::sync::Arc;

use holm_restic::{Error, Latest, Repository};
use holm_store::Directory;

use crate::interruptions::history;
use crate::site::{PASSPHRASE, Site, disk};

#[test]
fn file_that_every_listing_omits_is_not_damage() {
    let original = history();
    for file in original.files("") {
        let site = original.copy();
        site.link.omitted.set(file.clone()).unwrap();
        assert!(site.check(None, 0).findings.is_empty(), "{file:?}");
        let pruned = site.turn().prune().unwrap();
        assert_eq!((pruned.removed_snapshots, pruned.lacks_data), (1, false), "{file:?}");
        site.assert_all_restore();
    }
}

#[test]
fn any_file_can_be_away_during_a_check_and_a_prune() {
    let original = history();
    for file in ["data", "index", "snapshots"].into_iter().flat_map(|folder| original.files(folder)) {
        let site = original.copy();
        let away = site.dir.path().join(file.strip_prefix(original.dir.path()).unwrap());
        fs::remove_file(&away).unwrap();
        site.check(None, u64::MAX);
        assert!(matches!(site.turn().prune(), Ok(_) | Err(Error::UnknownNeeds { .. })));
        fs::copy(&file, &away).unwrap();
        site.turn().prune().unwrap();
        site.assert_all_restore();
    }
}

#[test]
fn store_that_is_ahead_loses_nothing_even_while_its_snapshot_is_away() {
    let site = history();
    let earlier = site.records.borrow().clone();
    let snapshot = site.back_up(&disk(500..504));
    *site.records.borrow_mut() = earlier;
    assert!(matches!(site.turn().prune(), Err(Error::Ahead)));
    site.repository
        .set_latest(&Latest { snapshot, writer: "writer".into(), sequence: 4, began_ms: 0 })
        .unwrap();
    fs::remove_file(site.dir.path().join(format!("snapshots/{snapshot}"))).unwrap();
    let before = site.files("").len();
    assert!(matches!(site.turn().prune(), Err(Error::Ahead)));
    assert_eq!(site.files("").len(), before);
}

#[test]
fn check_reads_new_data_first() {
    let site = history();
    let (packs, indexes) = (site.files("data"), site.records.borrow().indexes.clone());
    site.back_up(&disk([900]));
    let unchecked = &site.records.borrow().indexes - &indexes;
    site.records.borrow_mut().unchecked = unchecked;
    let new = site.files("data").into_iter().find(|pack| !packs.contains(pack)).unwrap();
    site.turn().prune().unwrap();
    fs::write(&new, vec![0; fs::read(&new).unwrap().len()]).unwrap();
    // The rotation would reach this pack last.
    let cursor = new.file_name().unwrap().to_str().unwrap().parse().ok();
    assert_eq!(site.check(cursor, 100_000).damaged_backups.len(), 1);
}

#[test]
fn folders_of_a_file_server_are_accepted_and_left_alone() {
    let (site, share) = (Site::new(), tempfile::tempdir().unwrap());
    let files = ["@eaDir/index", "#recycle/old", "#snapshot/data/a.unfinished"];
    for file in [site.dir.path(), share.path()].into_iter().flat_map(|root| files.map(|name| root.join(name)))
    {
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "of the server").unwrap();
    }
    Repository::create(Arc::new(Directory::open(share.path()).unwrap()), PASSPHRASE).unwrap();
    site.turn().prune().unwrap();
    assert!(files.iter().all(|name| site.dir.path().join(name).exists()));
}
