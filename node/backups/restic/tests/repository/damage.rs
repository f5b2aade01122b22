//! Damaged and missing files.

use std::fs;
use std::path::Path;

use holm_restic::Error;

use crate::site::{Site, disk};

fn flip_bit(file: &Path) {
    let mut bytes = fs::read(file).unwrap();
    bytes[100] ^= 1;
    fs::write(file, bytes).unwrap();
}

fn truncate(file: &Path) {
    fs::File::options().write(true).open(file).unwrap().set_len(1000).unwrap();
}

fn remove(file: &Path) {
    fs::remove_file(file).unwrap();
}

#[test]
fn bad_pack_is_found_and_the_next_backup_repairs_the_earlier_one() {
    for harm in [flip_bit, truncate, remove] {
        let site = Site::new();
        let (healthy, harmed) = (site.back_up(&disk([50])), site.back_up(&disk(1..9)));
        harm(&site.files("data")[0]);
        assert!(site.read(harmed).unwrap_err().is_damage());
        let checked = site.check(None, u64::MAX);
        assert_eq!(
            (checked.findings.len(), Vec::from_iter(checked.damaged_backups.into_keys())),
            (1, vec![harmed])
        );
        site.read(healthy).unwrap();
        site.back_up(&disk(1..9));
        site.assert_all_restore();
        assert!(site.check(None, 0).damaged_backups.is_empty());
        site.turn().prune().unwrap();
        assert!(site.check(None, u64::MAX).findings.is_empty());
        site.assert_all_restore();
    }
}

#[test]
fn prune_keeps_a_damaged_pack_that_has_the_only_copies() {
    let site = Site::new();
    site.back_up(&disk(1..9));
    let pack = site.files("data").remove(0);
    flip_bit(&pack);
    site.check(None, u64::MAX);
    site.turn().prune().unwrap();
    flip_bit(&pack);
    site.assert_all_restore();
}

#[test]
fn pack_that_was_missing_during_a_prune_counts_again_when_it_returns() {
    let site = Site::new();
    site.back_up(&disk(1..9));
    let pack = site.files("data").remove(0);
    let bytes = fs::read(&pack).unwrap();
    remove(&pack);
    assert!(site.turn().prune().unwrap().lacks_data);
    fs::write(&pack, bytes).unwrap();
    assert!(!site.turn().prune().unwrap().lacks_data);
    site.assert_all_restore();
}

#[test]
fn lost_index_loses_no_data_and_a_prune_rebuilds_it() {
    for harm in [flip_bit, remove] {
        let site = Site::new();
        site.back_up(&disk(1..9));
        harm(&site.files("index")[0]);
        site.assert_all_restore();
        let checked = site.check(None, u64::MAX);
        assert_eq!((checked.findings.len(), checked.damaged_backups.len()), (1, 0));
        assert_eq!(site.turn().prune().unwrap().freed_bytes, 0);
        assert!(site.check(None, u64::MAX).findings.is_empty());
        assert_eq!(site.turn().back_up(&disk(1..9), None).unwrap().1.uploaded_bytes, 0);
    }
}

#[test]
fn prune_deletes_nothing_while_the_needs_of_a_backup_are_unknown() {
    for (folder, harm) in [("snapshots", remove as fn(&Path)), ("snapshots", flip_bit), ("data", remove)] {
        let site = Site::new();
        let id = site.back_up(&disk(1..9));
        // The smallest pack has the trees.
        harm(site.files(folder).last().unwrap());
        let before = site.files("");
        assert!(
            matches!(site.turn().prune(), Err(Error::UnknownNeeds { snapshot, .. }) if snapshot == id),
            "{folder}"
        );
        assert_eq!(site.files(""), before);
        site.forget(id);
        site.turn().prune().unwrap();
        assert_eq!(site.files("data").len(), 0);
    }
}

#[test]
fn small_samples_reach_every_file_in_turn() {
    let site = Site::new();
    site.back_up(&disk(1..60));
    flip_bit(&site.files("data")[1]);
    let (mut cursor, mut findings) = (None, 0);
    for _ in 0..["data", "index", "snapshots"].map(|folder| site.files(folder).len()).iter().sum() {
        site.records.borrow_mut().damaged.clear();
        let checked = site.check(cursor, 1);
        (cursor, findings) = (checked.cursor, findings + checked.findings.len());
    }
    assert_eq!(findings, 1);
}

#[test]
fn lost_key_file_is_reported() {
    let site = Site::new();
    assert!(!site.check(None, 0).has_lost_key);
    flip_bit(&site.files("keys")[0]);
    assert!(site.check(None, 0).has_lost_key);
}

#[test]
fn prune_keeps_the_good_copy_whose_index_is_lost() {
    let site = Site::new();
    site.back_up(&disk(1..9));
    let (pack, earlier_indexes) = (site.files("data").remove(0), site.files("index"));
    let mut bytes = fs::read(&pack).unwrap();
    [100, 400_000].into_iter().for_each(|at| bytes[at] ^= 1);
    fs::write(&pack, bytes).unwrap();
    site.check(None, u64::MAX);
    // This repairs only one of the two damaged chunks, so the damaged pack stays.
    let repaired = site.back_up(&disk(1..3));
    site.files("index").iter().filter(|file| !earlier_indexes.contains(file)).for_each(|file| remove(file));
    for _ in 0..2 {
        site.turn().prune().unwrap();
        assert!(site.read(repaired).unwrap() == disk(1..3));
    }
}
