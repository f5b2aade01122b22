//! Backups and restores that do not fit, on small file systems.

use std::fs;
use std::os::unix::fs::FileExt;

use holm_harness::disk::{Disk, FileSystem};
use holm_testing::{skip, until_some};
use nix::sys::statvfs::statvfs;
use tempfile::TempDir;

use super::{Site, used};
use crate::cluster::noise;
use crate::trash_space::{NODE_DISK_MIB, leave_above_floor, move_to_disk};

/// The disk is unmounted before the directories are removed.
struct Small {
    disk: Disk,
    site: Site,
    _dir: TempDir,
}

impl Small {
    fn new(test: &str, nodes: u8, mib: u64, mount: impl FnOnce(&Site, &mut Disk)) -> Option<Self> {
        if let Some(reason) = Disk::missing() {
            skip(test, reason);
            return None;
        }
        let dir = tempfile::tempdir().unwrap();
        let mut disk =
            Disk::with(FileSystem::Ext4, mib << 20, dir.path().join("disk"), dir.path().join("mount"))
                .unwrap();
        let site = Site::with(nodes, |site| mount(site, &mut disk))?;
        Some(Self { disk, site, _dir: dir })
    }

    fn store(test: &str, mib: u64) -> Option<Self> {
        let mut this = Self::new(test, 1, mib, |_, _| ())?;
        this.disk.bind(&this.site.path("nas")).unwrap();
        this.site.use_directory();
        Some(this)
    }

    /// The VM has 16 MiB of data.
    fn node(test: &str, lines: &[&str]) -> Option<Self> {
        Self::node_with(test, 1, |site| {
            site.write("db", 0, 16 << 20);
            for line in lines {
                site.good(line);
            }
        })
    }

    /// After `prepare`, the node has 8 MiB above its floor.
    fn node_with(test: &str, nodes: u8, prepare: impl FnOnce(&Site)) -> Option<Self> {
        let this = Self::new(test, nodes, NODE_DISK_MIB, |site, disk| {
            move_to_disk(site, &site.data_dir(&"n1".into()).join("vms"), disk)
        })?;
        this.site.use_directory();
        prepare(&this.site);
        leave_above_floor(&this.disk, 8 << 20);
        Some(this)
    }

    fn assert_refused_until_there_is_space(&self, restore: &str) {
        let site = &self.site;
        let (operations, changed) = (site.list("operation list").len(), site.write("db", 0, 4096));
        site.bad(restore, &["space"]);
        assert_eq!(site.list("operation list").len(), operations, "the restore has stopped the guest");
        assert_eq!(site.json("vm show db")["status"], "ACTIVE");
        self.disk.make_room().unwrap();
        site.good(restore);
        assert!(used(&site.disk("db")) != changed);
    }
}

#[test]
fn backup_that_is_too_large_releases_its_upload() {
    // An upload is recorded after 256 MiB.
    let Some(small) = Small::store("backup_that_is_too_large_releases_its_upload", 320) else { return };
    let site = &small.site;
    site.create_vm("big");
    let (big, mut chunk) = (fs::File::options().write(true).open(site.disk("big")).unwrap(), noise(64 << 10));
    for number in 0..320 * 16_u64 {
        chunk[..8].copy_from_slice(&number.to_le_bytes());
        big.write_all_at(&chunk, number << 16).unwrap();
    }
    site.bad("backup create big", &["the store is full"]);
    site.until_idle();
    assert_eq!(site.json("backup repository show nas")["stored_bytes"], 0);
    let disk = site.write("db", 0, 16 << 20);
    site.good("backup create db");
    site.assert_restores("db", &disk);
}

#[test]
fn backup_that_is_too_large_ends_no_grace_period() {
    let Some(small) = Small::store("backup_that_is_too_large_ends_no_grace_period", 48) else { return };
    let site = &small.site;
    let disk = site.write("db", 0, 4 << 20);
    site.good("backup create db");
    let id = site.backups("db").remove(0);
    site.good(&format!("backup delete {id} --force"));
    site.write("db", 0, 40 << 20);
    site.bad("backup create db", &["the store is full"]);
    site.until_idle();
    // Now not even the lock fits.
    small.disk.fill().unwrap();
    site.bad("backup create db", &["the store is full"]);
    site.until_idle();
    site.good(&format!("backup undelete {id}"));
    site.assert_restores(&id, &disk);
}

#[test]
fn restore_of_a_backup_checks_the_space_first() {
    if let Some(small) = Small::node("restore_of_a_backup_checks_the_space_first", &["backup create db"]) {
        small.assert_refused_until_there_is_space("backup restore db --replace-disk --stop");
    }
}

#[test]
fn restore_of_a_snapshot_checks_the_space_first() {
    if let Some(small) =
        Small::node("restore_of_a_snapshot_checks_the_space_first", &["snapshot create db before"])
    {
        small.assert_refused_until_there_is_space("snapshot restore db before");
    }
}

#[test]
fn restore_from_the_trash_checks_the_space_first() {
    if let Some(small) =
        Small::node("restore_from_the_trash_checks_the_space_first", &["vm rebuild db --image debian"])
    {
        small.assert_refused_until_there_is_space("trash restore db --replace-disk");
    }
}

#[test]
fn backup_that_is_too_large_is_not_uploaded_again_until_it_fits() {
    let Some(small) = Small::store("backup_that_is_too_large_is_not_uploaded_again_until_it_fits", 48) else {
        return;
    };
    let site = &small.site;
    fs::write(small.disk.mount_point().join("filling"), vec![1; 26 << 20]).unwrap();
    let disk = site.write("db", 0, 24 << 20);
    site.bad("backup create db", &["the store is full"]);
    site.until_idle();
    site.bad("backup create db", &["the store is full", "did not upload it again"]);
    small.disk.make_room().unwrap();
    site.good("backup create db");
    site.assert_restores("db", &disk);
}

#[test]
fn restore_needs_no_space_for_the_holes_in_its_chunks() {
    let prepare = |site: &Site| {
        let disk = fs::File::options().write(true).open(site.disk("db")).unwrap();
        (0..256_u64).for_each(|chunk| disk.write_all_at(&noise(4096), chunk << 16).unwrap());
        site.good("backup create db");
    };
    let Some(small) = Small::node_with("restore_needs_no_space_for_the_holes_in_its_chunks", 1, prepare)
    else {
        return;
    };
    let site = &small.site;
    let saved = used(&site.disk("db"));
    site.write("db", 0, 4096);
    site.good("backup restore db --replace-disk --stop");
    assert!(used(&site.disk("db")) == saved);
}

#[test]
fn restore_that_runs_out_of_space_releases_it_and_starts_the_guest() {
    // The check counts on the disk that a migration has left, but an open file keeps its blocks.
    let mut trashed = None;
    let prepare = |site: &Site| {
        site.good("vm migrate db --node n1");
        site.create_vm("old --node n1");
        site.write("old", 0, 16 << 20);
        trashed = Some(fs::File::open(site.disk("old")).unwrap());
        site.good("vm migrate old --node n2");
        site.write("db", 0, 16 << 20);
        site.good("backup create db");
    };
    let Some(small) =
        Small::node_with("restore_that_runs_out_of_space_releases_it_and_starts_the_guest", 2, prepare)
    else {
        return;
    };
    // It is closed before the disk is unmounted.
    let (site, _trashed) = (&small.site, trashed.unwrap());
    let free_bytes =
        || statvfs(small.disk.mount_point()).map(|it| it.blocks_available() * it.fragment_size()).unwrap();
    let (changed, before_bytes) = (site.write("db", 0, 4096), free_bytes());
    let error = until_some("the node offers its trash", || {
        let output = site.run("backup restore db --replace-disk --stop");
        assert!(!output.status.success());
        String::from_utf8(output.stderr).ok().filter(|error| !error.contains("the VM was not changed"))
    });
    assert!(error.contains("no space left"), "{error}");
    until_some("the guest runs again", || (site.json("vm show db")["status"] == "ACTIVE").then_some(()));
    until_some("the space is free again", || (free_bytes() + (1 << 20) > before_bytes).then_some(()));
    assert!(used(&site.disk("db")) == changed);
}
