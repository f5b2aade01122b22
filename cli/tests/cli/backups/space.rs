//! Backups and restores that do not fit, on small file systems.

use std::fs;
use std::os::unix::fs::FileExt;
use std::process::Command;

use holm_harness::disk::{Disk, FileSystem};
use holm_testing::{send_signal, skip};
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::signal::Signal;
use nix::sys::statvfs::statvfs;
use tempfile::TempDir;

use super::{Site, used};
use crate::cluster::noise;

/// The disk is unmounted before the directories are removed.
struct Small {
    disk: Disk,
    site: Site,
    _dir: TempDir,
}

impl Small {
    fn new(test: &str, mib: u64, mount: impl FnOnce(&Site, &mut Disk)) -> Option<Self> {
        if let Some(reason) = Disk::missing() {
            skip(test, reason);
            return None;
        }
        let dir = tempfile::tempdir().unwrap();
        let mut disk =
            Disk::with(FileSystem::Ext4, mib << 20, dir.path().join("disk"), dir.path().join("mount"))
                .unwrap();
        let site = Site::with(1, |site| mount(site, &mut disk))?;
        Some(Self { disk, site, _dir: dir })
    }

    fn store(test: &str, mib: u64) -> Option<Self> {
        let mut this = Self::new(test, mib, |_, _| ())?;
        this.disk.bind(&this.site.path("nas")).unwrap();
        this.site.use_directory();
        Some(this)
    }

    /// The VM has 16 MiB of data. After `prepare`, the node has 8 MiB above its floor.
    fn node(test: &str, prepare: &[&str]) -> Option<Self> {
        let this = Self::new(test, 4096, |site, disk| {
            send_signal(site.dev.pid(0), Signal::SIGKILL);
            let vms = site.data_dir(&"n1".into()).join("vms");
            assert!(Command::new("cp").arg("-a").arg(&vms).arg(disk.bound_dir()).status().unwrap().success());
            disk.bind(&vms).unwrap();
            site.good("dev up");
        })?;
        this.site.use_directory();
        this.site.write("db", 0, 16 << 20);
        for line in prepare {
            this.site.good(line);
        }
        let space = statvfs(this.disk.mount_point()).unwrap();
        let bytes = (space.blocks_available() - space.blocks() / 10) * space.fragment_size() - (8 << 20);
        let filling = fs::File::create(this.disk.mount_point().join("filling")).unwrap();
        fallocate(&filling, FallocateFlags::empty(), 0, bytes.cast_signed()).unwrap();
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
