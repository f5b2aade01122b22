//! Files that differ from their records are reported, and never replaced or deleted.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use crate::program::stdout;
use crate::vm_backup::Site;

pub fn run(site: &Site, line: &str) -> String {
    site.dev.good(&line.split(' ').collect::<Vec<_>>())
}

fn refusal(site: &Site, line: &str) -> String {
    site.dev.bad(&line.split(' ').collect::<Vec<_>>())
}

pub fn until(what: &str, is_reached: impl Fn() -> bool) {
    holm_testing::until(what, Duration::from_secs(90), is_reached);
}

fn until_check_says(site: &Site, words: &str, says: bool) {
    until(words, || stdout(&site.dev.holm_with(&["check"], &[])).contains(words) == says);
}

/// The directory of the VMs on the node of `web`.
fn storage(site: &Site) -> PathBuf {
    site.disk("web").ancestors().nth(2).unwrap().to_owned()
}

fn assert_copies_are_refused(site: &Site, words: &str) {
    let backup = format!("vm backup web --to {}", site.path(""));
    for line in [
        "vm migrate web --node n2",
        "snapshot create web",
        "vm clone web copy",
        "image create golden --vm web",
        &backup,
    ] {
        let refused = refusal(site, line);
        assert!(refused.contains(words), "{line}: {refused}");
    }
}

#[test]
fn missing_root_disk_is_a_fault_until_it_returns_or_is_rebuilt() {
    let Some(site) = Site::new() else { return };
    let (disk, aside) = (site.disk("web"), site.disk("web").with_file_name("aside"));
    run(&site, "vm set web --restart never");
    run(&site, "vm stop web");
    fs::rename(&disk, &aside).unwrap();
    assert!(refusal(&site, "vm start web").contains("the root disk of VM `web` is missing from node `n1`"));
    assert!(!disk.exists());
    until_check_says(&site, "holm vm rebuild web", true);
    assert_copies_are_refused(&site, "is missing");

    fs::rename(&aside, &disk).unwrap();
    until("the VM may start", || {
        site.vm("web")["allowed_actions"].as_array().unwrap().contains(&"start".into())
    });
    run(&site, "vm start web");
    site.assert_disk("web", "what the guest wrote");

    fs::remove_file(&disk).unwrap();
    until_check_says(&site, "is missing", true);
    run(&site, "vm rebuild web --image debian");
    assert_eq!((site.vm("web")["status"].as_str(), disk.exists()), (Some("ACTIVE"), true));
}

#[test]
fn disk_loss_recreate_gives_a_new_disk_and_says_so() {
    let Some(site) = Site::new() else { return };
    run(&site, "vm set web --disk-loss recreate");
    run(&site, "vm stop web");
    fs::remove_file(site.disk("web")).unwrap();
    run(&site, "vm start web");
    assert!(site.disk("web").exists());
    until("the loss is shown", || run(&site, "events").contains("disk-recreated"));
}

#[test]
fn unmounted_storage_is_a_condition_and_loses_nothing() {
    let Some(site) = Site::new() else { return };
    let (storage, hidden) = (storage(&site), storage(&site).with_file_name("hidden"));
    run(&site, "vm stop web");
    fs::rename(&storage, &hidden).unwrap();
    fs::create_dir(&storage).unwrap();
    until_check_says(&site, "StorageUnrecognised", true);
    assert_copies_are_refused(&site, "does not recognise its storage");
    run(&site, "vm create other --image debian --memory 64M --disk 1G");
    assert_eq!(site.vm("other")["node"], "n2");

    fs::remove_dir(&storage).expect("the node has written nothing");
    fs::rename(&hidden, &storage).unwrap();
    until_check_says(&site, "StorageUnrecognised", false);
    run(&site, "vm start web");
    site.assert_disk("web", "what the guest wrote");

    run(&site, "vm stop web");
    fs::rename(&storage, &hidden).unwrap();
    until_check_says(&site, "holm node accept-storage n1", true);
    run(&site, "node accept-storage n1");
    until_check_says(&site, "the root disk of VM `web` is missing", true);
}

#[test]
fn lost_epoch_mark_is_written_again() {
    let Some(site) = Site::new() else { return };
    let mark = site.disk("web").with_file_name("epoch.json");
    fs::remove_file(&mark).unwrap();
    until("the mark is back", || mark.exists());
    run(&site, "vm reboot web");
    site.assert_disk("web", "what the guest wrote");
}

#[test]
fn larger_disk_blocks_copies_until_its_record_is_resized() {
    let Some(site) = Site::new() else { return };
    fs::File::options().write(true).open(site.disk("web")).unwrap().set_len(2 << 30).unwrap();
    until_check_says(&site, "holm vm resize web --disk 2G", true);
    assert_copies_are_refused(&site, "holm vm resize web --disk 2G");
    run(&site, "vm resize web --disk 2G");
    run(&site, "snapshot create web");
    run(&site, "snapshot restore web snap-1");
}

#[test]
fn unexplained_files_are_kept_until_they_are_adopted_or_deleted() {
    let Some(site) = Site::new() else { return };
    const VOLUME: &str = "01900000-0000-7000-8000-000000000001";
    let volume = storage(&site).join("volumes").join(format!("{VOLUME}.img"));
    fs::create_dir_all(volume.parent().unwrap()).unwrap();
    fs::write(&volume, "only copy").unwrap();
    // The directory of a VM returns after its record is gone, as from a backup of the file system.
    let (home, aside) =
        (site.disk("web").parent().unwrap().to_owned(), storage(&site).with_file_name("aside"));
    let id = site.vm("web")["id"].as_str().unwrap().to_owned();
    run(&site, "vm stop web");
    assert!(std::process::Command::new("cp").arg("-a").args([&home, &aside]).status().unwrap().success());
    run(&site, "vm delete web");
    until("the deletion has ended", || run(&site, "trash list -o json").contains("stored"));
    fs::rename(&aside, &home).unwrap();
    until("both are orphans", || run(&site, "orphan list -o name").lines().count() == 2);
    until_check_says(&site, &format!("holm orphan adopt {id} --node n1 --name NAME --image IMAGE"), true);

    run(&site, &format!("orphan adopt {id} --name found --image debian --no-seed"));
    assert_eq!(site.vm("found")["no_seed"], true);
    run(&site, "vm start found");
    site.assert_disk("found", "what the guest wrote");

    run(&site, &format!("orphan delete {VOLUME}"));
    until("the volume is in the trash", || !volume.exists());
    run(&site, "trash restore recovered-00000001 --name data");
    let restored = volume.parent().unwrap().read_dir().unwrap().next().unwrap().unwrap().path();
    let mut begin = [0; 9];
    std::io::Read::read_exact(&mut fs::File::open(restored).unwrap(), &mut begin).unwrap();
    assert_eq!(&begin, b"only copy");
    until_check_says(&site, "holm orphan", false);
}

#[test]
fn snapshot_from_before_the_first_start_restores_a_usable_disk() {
    let Some(site) = Site::new() else { return };
    run(&site, "vm create new --image debian --memory 64M --disk 1G --node n1 --off");
    for line in [
        "snapshot create new",
        "vm start new",
        "vm stop new",
        "snapshot restore new snap-1",
        "vm clone new copy --stopped",
    ] {
        run(&site, line);
    }
    run(&site, &format!("vm backup new --to {}", site.path("")));
    run(&site, "vm migrate new --node n2");
    site.assert_disk("new", "\u{7}\u{7}");
}

#[test]
fn stop_cancels_the_start_after_a_drain() {
    let Some(site) = Site::new() else { return };
    assert!(site.dev.bad(&["node", "drain", "n1", "--pinned", "stop"]).contains("node n1 is drained"));
    assert!(!run(&site, "vm stop web").contains("already"));
    run(&site, "node uncordon n1");
    assert_eq!(site.vm("web")["power"], "off");
}

/// Begins a migration of `web` that takes longer than any test, and returns its operation when data has arrived on `n2`.
fn slow_migration(site: &Site, options: &str) -> String {
    run(site, "volume create data --size 1G");
    run(site, "vm attach web data");
    let volume = storage(site).join("volumes").read_dir().unwrap().next().unwrap().unwrap().path();
    std::io::Write::write_all(&mut fs::File::options().write(true).open(&volume).unwrap(), &[7; 16 << 20])
        .unwrap();
    run(site, &format!("vm migrate web --node n2 --bandwidth 64K --no-wait{options}"));
    let partial = PathBuf::from(volume.to_str().unwrap().replace("/n1/", "/n2/"));
    until("the volume is arriving", || partial.exists());
    site.vm("web")["migration"]["operation"].as_str().unwrap().to_owned()
}

#[test]
fn partial_volume_of_a_cancelled_migration_does_not_block_the_next() {
    let Some(site) = Site::new() else { return };
    let operation = slow_migration(&site, "");
    run(&site, &format!("operation cancel {operation}"));
    run(&site, "vm migrate web --node n2");
    site.assert_disk("web", "what the guest wrote");
}

#[test]
fn stop_during_a_cold_migration_keeps_the_vm_off() {
    let Some(site) = Site::new() else { return };
    let operation = slow_migration(&site, " --cold");
    assert!(!run(&site, "vm stop web").contains("already"));
    run(&site, &format!("operation cancel {operation}"));
    assert_eq!(site.vm("web")["power"], "off");
}
