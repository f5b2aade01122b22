//! restic itself reads Holm's repositories, and writes to them. Needs `restic` 0.15 or later on the PATH.

use std::fs;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::process::{Command, Stdio};

use holm_restic::{Error, Folder, Reader};
use holm_testing::skip;

use crate::interruptions::history;
use crate::site::{DISK, PASSPHRASE, Site, disk};

fn restic(site: &Site, args: &[&str]) -> Command {
    let mut command = Command::new("restic");
    command.args(["--no-cache", "--repo"]).arg(site.dir.path()).args(args).env("RESTIC_PASSWORD", PASSPHRASE);
    command
}

fn good(site: &Site, args: &[&str]) {
    let output = restic(site, args).output().unwrap();
    assert!(
        output.status.success(),
        "{args:?}: {}",
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
    );
}

fn has_restic(test: &str) -> bool {
    let help = Command::new("restic").args(["restore", "--help"]).output();
    let is_usable = help.is_ok_and(|help| String::from_utf8_lossy(&help.stdout).contains("--sparse"));
    if !is_usable {
        skip(test, "restic is not installed in version 0.15 or later");
    }
    is_usable
}

#[test]
fn restic_checks_and_restores_sparsely_after_either_program_has_pruned() {
    if !has_restic("restic_checks_and_restores_sparsely_after_either_program_has_pruned") {
        return;
    }
    let (site, dir) = (history(), tempfile::tempdir().unwrap());
    let sparse = disk([1].into_iter().chain([0; 400]).chain([2]));
    let id = site.back_up(&sparse);
    fs::write(dir.path().join("notes"), "of restic's own backup").unwrap();
    assert!(
        restic(&site, &["backup", "--quiet", "notes"]).current_dir(dir.path()).status().unwrap().success()
    );
    assert_eq!(site.turn().prune().unwrap().foreign_snapshots, 1);
    good(&site, &["check", "--read-data"]);
    good(&site, &["restore", "--sparse", &id.to_string(), "--target", dir.path().to_str().unwrap()]);
    assert!(fs::read(dir.path().join(DISK)).unwrap() == sparse);
    assert!(fs::metadata(dir.path().join(DISK)).unwrap().blocks() * 512 < 1 << 20);
    let foreign = site
        .repository
        .list(Folder::Snapshots)
        .unwrap()
        .into_keys()
        .find(|id| !site.disks.borrow().contains_key(id));
    let notes = Reader::new(&site.repository).unwrap().open(foreign.unwrap(), "notes").unwrap().read_to_end();
    assert_eq!(notes.unwrap(), b"of restic's own backup");

    good(&site, &["prune", "--max-unused", "0"]);
    site.back_up(&sparse);
    site.turn().prune().unwrap();
    site.assert_all_restore();
    good(&site, &["check", "--read-data"]);
}

#[test]
fn locks_keep_the_programs_apart() {
    if !has_restic("locks_keep_the_programs_apart") {
        return;
    }
    let site = Site::new();
    let turn = site.turn();
    turn.on_progress.set(Some(Box::new(|| {
        let refused = restic(&site, &["prune"]).output().unwrap();
        assert!(String::from_utf8_lossy(&refused.stderr).contains("already locked"), "{refused:?}");
    })));
    turn.back_up(&disk([1]), None).unwrap();
    let mut backup = restic(&site, &["backup", "--quiet", "--stdin"]).stdin(Stdio::piped()).spawn().unwrap();
    while site.repository.list(Folder::Locks).unwrap().is_empty() {
        assert!(backup.try_wait().unwrap().is_none());
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    assert!(matches!(site.turn().prune(), Err(Error::Locked(_))));
    site.back_up(&disk([2]));
    backup.stdin.take().unwrap().write_all(b"text").unwrap();
    assert!(backup.wait().unwrap().success());
}
