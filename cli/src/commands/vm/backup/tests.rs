//! The order and the retention of backups, in a real directory.

use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

use holm_api::{CreateVm, VmBackup};
use serde_json::json;
use uuid::Uuid;

use super::record::{DISK, DiskFile, RECORD, new_folder};
use super::*;
use holm_store::{ABANDONED_AFTER, Directory};

struct Share {
    dir: tempfile::TempDir,
    store: Directory,
}

/// A backup of VM `web`, dated at the beginning of `year`.
fn web(year: u32) -> VmBackup {
    let record = json!({
        "format": 1, "id": Uuid::from_u128(1), "cluster": "plant", "project": "default",
        "taken_at": format!("{year}-01-01T02:00:00.000Z"),
        "vm": CreateVm { name: "web".to_owned(), ..CreateVm::default() },
        "was_on": true, "disk_bytes": 4, "paused_ms": 0,
        "images": [{"name": "debian", "kind": holm_api::ImageKind::RawDisk, "sha256": "aa", "size_bytes": 5}],
    });
    serde_json::from_value(record).unwrap()
}

impl Share {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let share = Self { store: Directory::open(dir.path()).unwrap(), dir };
        share.put("images/aa", "image");
        share
    }

    fn put(&self, name: &str, content: &str) -> PathBuf {
        let path = self.dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        path
    }

    fn receive(&self, backup: VmBackup) -> Received {
        let folder = new_folder(&self.store, &backup).unwrap();
        let disk = backup.disk_bytes.map(|bytes| {
            self.put(&format!("{folder}/{DISK}"), "disk");
            DiskFile { bytes, sha256: String::new() }
        });
        let volume_file = |index| {
            self.put(&format!("{folder}/{}", super::record::volume_file(index)), "data");
            DiskFile { bytes: 4, sha256: String::new() }
        };
        let volume_files = (0..backup.volumes.len()).map(volume_file).collect();
        Received { backup, folder, disk, volume_files, cipher: Cipher::default() }
    }

    fn save(&self, backup: VmBackup, keep: u32) -> String {
        let received = self.receive(backup);
        let folder = received.folder.clone();
        let folders = || {
            let files = self.store.list("").unwrap().into_iter();
            files
                .map(|file| self.store.show(catalog::split(&file.name).0))
                .collect::<std::collections::BTreeSet<_>>()
        };
        let before = folders();
        let Pruned { mut deleted, error } =
            commit(&self.store, &Keyring::default(), received, Some(keep)).unwrap();
        assert!(error.is_none());
        deleted.sort();
        assert_eq!(deleted, before.difference(&folders()).cloned().collect::<Vec<_>>());
        folder
    }

    fn save_unnumbered(&self, year: u32) {
        let Received { backup, folder, disk, volume_files, cipher } = self.receive(web(year));
        BackupRecord { backup, disk, volume_files, order: None, cipher }.write(&self.store, &folder).unwrap();
    }

    fn catalog(&self) -> Catalog {
        Catalog::read(&self.store, "web", &Keyring::default()).unwrap()
    }

    /// The years of the backups, oldest backup first.
    fn years(&self) -> Vec<u32> {
        self.catalog().backups.iter().map(|entry| entry.folder[4..8].parse().unwrap()).collect()
    }
}

#[test]
fn wrong_clocks_change_neither_order_nor_retention() {
    let share = Share::new();
    for year in [2999, 2020, 1970] {
        share.save(web(year), 3);
    }
    assert_eq!(share.years(), [2999, 2020, 1970]);
    share.save(web(2021), 3);
    assert_eq!(share.years(), [2020, 1970, 2021]);
    share.save(web(1971), 1);
    assert_eq!(share.years(), [1971]);
}

#[test]
fn repeated_time_gets_its_own_folder() {
    let share = Share::new();
    let folders = [(); 3].map(|()| share.save(web(2020), 2));
    assert_eq!(
        folders.each_ref().map(|folder| &folder[15..]),
        ["020000.000Z", "020000.000Z-2", "020000.000Z-3"]
    );
    // The first name is free again.
    share.save(web(2020), 2);
    let left: Vec<_> = share.catalog().backups.into_iter().map(|entry| entry.folder).collect();
    assert_eq!(left, [folders[2].clone(), folders[0].clone()]);
}

#[test]
fn unnumbered_backups_keep_their_place_among_numbered_ones() {
    let share = Share::new();
    [2999, 2018, 2019].into_iter().for_each(|year| share.save_unnumbered(year));
    assert_eq!(share.years(), [2999, 2018, 2019]);
    let (_, warnings) = share.catalog().latest(&|folder| Store::show(&share.store, folder), |_| true);
    assert!(
        warnings.concat().contains("web/2999-01-01T020000.000Z, and its date may be wrong"),
        "{warnings:?}"
    );
    share.save(web(1970), 9);
    share.save_unnumbered(2020);
    assert_eq!(share.years(), [2999, 2018, 2019, 1970, 2020]);
    share.save(web(1971), 4);
    assert_eq!(share.years(), [2019, 1970, 2020, 1971]);
}

#[test]
fn old_backup_that_was_copied_in_displaces_no_recent_one() {
    let share = Share::new();
    share.save(web(2020), 2);
    share.save_unnumbered(2010);
    share.save(web(2021), 2);
    assert_eq!(share.years(), [2020, 2021]);
}

#[test]
fn backups_of_other_vms_and_clusters_stay() {
    let share = Share::new();
    share.save(VmBackup { id: Uuid::from_u128(2), ..web(2010) }, 1);
    share.save(VmBackup { cluster: "shop".to_owned(), ..web(2011) }, 1);
    let later_format = share.put(&format!("web/later/{RECORD}"), r#"{"format": 99}"#);
    share.save(web(2020), 1);
    share.save(web(2021), 1);
    assert_eq!(share.years(), [2010, 2011, 2021]);
    assert!(later_format.exists() && share.dir.path().join("images/aa").exists());
}

#[test]
fn backups_that_cannot_be_restored_do_not_count() {
    let share = Share::new();
    share.save(web(2010), 9);
    let mut without_image = web(2011);
    without_image.images[0].sha256 = "bb".to_owned();
    share.save(without_image, 1);
    assert_eq!(share.years(), [2010, 2011]);
    share.put(&format!("{}/{DISK}", share.save(web(2012), 9)), "di");
    fs::remove_file(share.dir.path().join(share.save(web(2013), 9)).join(DISK)).unwrap();

    let catalog = share.catalog();
    let (latest, warnings) = catalog.latest(&|folder| Store::show(&share.store, folder), |_| true);
    assert_eq!(latest.unwrap().folder, "web/2011-01-01T020000.000Z");
    let reasons: Vec<_> = warnings.iter().map(|warning| warning.rsplit(": ").next().unwrap()).collect();
    assert_eq!(reasons, ["disk.raw.zst is missing", "disk.raw.zst has 2 bytes instead of 4"]);

    share.save(web(2014), 2);
    assert_eq!(share.years(), [2010, 2011, 2012, 2013, 2014]);
    share.save(web(2015), 2);
    assert_eq!(share.years(), [2014, 2015]);
}

#[test]
fn disk_that_was_replaced_by_a_link_is_not_damaged() {
    let share = Share::new();
    let disk = share.dir.path().join(share.save(web(2020), 1)).join(DISK);
    let moved = share.dir.path().join("archived-disk");
    fs::rename(&disk, &moved).unwrap();
    std::os::unix::fs::symlink(&moved, &disk).unwrap();
    assert_eq!(share.catalog().backups[0].damage, None);
}

#[test]
fn backups_without_a_disk_displace_none_with_one() {
    let share = Share::new();
    for year in 2001..=2009 {
        share.save(VmBackup { disk_bytes: (year <= 2003).then_some(4), ..web(year) }, 2);
    }
    assert_eq!(share.years(), [2002, 2003, 2008, 2009]);
}

#[test]
fn last_backup_of_an_excluded_volume_stays_also_after_its_detachment() {
    let share = Share::new();
    let video = || vec![holm_api::BackupVolume { name: "video".into(), serial: "video".into(), size_gib: 1 }];
    for year in 2001..=2002 {
        share.save(VmBackup { volumes: video(), ..web(year) }, 1);
    }
    for year in 2003..=2005 {
        share.save(VmBackup { excluded_volumes: video(), ..web(year) }, 1);
    }
    assert_eq!(share.years(), [2002, 2005]);
    for year in 2006..=2007 {
        share.save(web(year), 1);
    }
    assert_eq!(share.years(), [2002, 2005, 2007]);
    share.save(VmBackup { volumes: video(), ..web(2008) }, 1);
    assert_eq!(share.years(), [2008]);
}

#[test]
fn backup_whose_disk_vanished_fails_and_deletes_nothing() {
    let share = Share::new();
    share.save(web(2020), 1);
    let received = share.receive(web(2021));
    share.store.delete(&received.folder).unwrap();
    let error = commit(&share.store, &Keyring::default(), received, Some(1)).unwrap_err().to_string();
    assert!(error.ends_with("disk.raw.zst is missing"), "{error}");
    assert_eq!(share.years(), [2020]);
}

#[test]
fn incomplete_folder_is_judged_by_its_activity_not_its_name() {
    let share = Share::new();
    let running = share.put("web/1970-01-01T020000.000Z/disk.raw.zst.a.unfinished", "");
    let abandoned = share.put("web/2999-01-01T020000.000Z/disk.raw.zst.a.unfinished", "");
    let foreign = share.put("web/2001-01-01T020000.000Z/notes.txt", "");
    for old in [&abandoned, &foreign] {
        fs::File::open(old).unwrap().set_modified(SystemTime::now() - 2 * ABANDONED_AFTER).unwrap();
    }
    share.save(web(2020), 1);
    assert_eq!([running, abandoned, foreign].map(|file| file.exists()), [true, false, true]);
}
