//! Volumes that backups leave out, and restores of single disks.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use holm_testing::until_some;

use super::Site;
use crate::vm_backup::files::{add_quick_key, record};

const OFFSET: u64 = 5 << 20;

/// The VM `db` is off, and has the volumes `video` and `data` in this order.
fn recorder() -> Option<Site> {
    let site = Site::new(1)?;
    for name in ["video", "data"] {
        site.good(&format!("volume create {name} --size 1G"));
        site.good(&format!("vm attach db {name}"));
    }
    site.good("vm stop db --force");
    Some(site)
}

/// The files of the root disk, `video` and `data`.
fn files(site: &Site) -> [PathBuf; 3] {
    let of_volume = |name: &str| {
        let volume = site.json(&format!("volume show {name}"));
        site.data_dir(&volume["node"]).join(format!("vms/volumes/{}.img", volume["id"].as_str().unwrap()))
    };
    [site.disk("db"), of_volume("video"), of_volume("data")]
}

fn mark(site: &Site, marks: [u8; 3]) {
    for (path, mark) in files(site).into_iter().zip(marks) {
        File::options().write(true).open(path).unwrap().write_all_at(&[mark], OFFSET).unwrap();
    }
}

fn marks(site: &Site) -> [u8; 3] {
    files(site).map(|path| {
        let mut mark = [0];
        File::open(path).unwrap().read_exact_at(&mut mark, OFFSET).unwrap();
        mark[0]
    })
}

#[test]
fn excluded_volume_keeps_its_data_and_its_last_backup() {
    let Some(site) = recorder() else { return };
    site.use_schedule("--keep-last 1");
    mark(&site, [1, 2, 3]);
    let whole = site.run_nightly();
    site.good("volume set video --backup off");
    site.run_nightly();
    assert!(site.good("volume list").contains("video: left out of backups"));
    let partial = site.run_nightly();
    assert_eq!(site.backups("db"), [partial.clone(), whole.clone()]);

    for backup in [&whole, &partial] {
        mark(&site, [7, 8, 9]);
        let warnings = site.warnings(&format!("backup restore {backup} --replace-disk"));
        assert!(warnings.contains("volume video of VM db is left out of backups"), "{warnings}");
        assert_eq!(marks(&site), [1, 8, 3]);
    }
    let warnings = site.warnings(&format!("backup restore {partial} --name copy"));
    assert!(warnings.contains("VM copy is restored without volume video"), "{warnings}");
    let warnings = site.warnings(&format!("backup restore {whole} --name earlier"));
    assert!(warnings.contains("`holm volume set earlier-video --backup off`"), "{warnings}");
    assert_eq!(site.json("vm show copy")["volumes"], serde_json::json!(["copy-data"]));

    let only_video = |backup: &str| format!("backup restore {backup} --replace-disk --only-disk video");
    site.bad(&only_video(&partial), &["which the backup does not contain"]);
    site.bad(&only_video(&whole), &["`holm volume set video --backup on`"]);
    site.good("volume set video --backup on");
    mark(&site, [7, 8, 9]);
    site.good(&only_video(&whole));
    assert_eq!(marks(&site), [7, 2, 9]);
}

#[test]
fn snapshot_does_not_overwrite_an_excluded_volume() {
    let Some(site) = recorder() else { return };
    mark(&site, [1, 2, 3]);
    site.good("volume set video --backup off");
    site.good("snapshot create db before");
    mark(&site, [7, 8, 9]);
    let warnings = site.warnings("snapshot restore db before");
    assert!(warnings.contains("volume video is not restored, because it is left out"), "{warnings}");
    assert_eq!(marks(&site), [1, 8, 3]);
    site.good("volume set video --backup on");
    site.good("snapshot restore db before");
    assert_eq!(marks(&site), [1, 2, 3]);
}

#[test]
fn trash_does_not_overwrite_an_excluded_volume() {
    let Some(site) = recorder() else { return };
    site.good("snapshot create db before");
    mark(&site, [1, 2, 3]);
    site.good("snapshot restore db before");
    site.good("volume set video --backup off");
    mark(&site, [7, 8, 9]);
    site.bad("trash restore db --replace-disk", &["`holm volume set video --backup on`"]);
    assert_eq!(marks(&site), [7, 8, 9]);
    site.good("volume set video --backup on");
    site.good("trash restore db --replace-disk");
    assert_eq!(marks(&site), [1, 2, 3]);
}

#[test]
fn restore_from_files_sends_only_the_chosen_disks() {
    let Some(site) = recorder() else { return };
    mark(&site, [1, 2, 3]);
    site.good("vm backup db --to @/nas");
    site.good("volume set video --backup off");
    mark(&site, [7, 8, 9]);
    site.bad("vm restore @/nas/db --replace-disk", &["--only-disk"]);
    site.good("vm restore @/nas/db --replace-disk --only-disk data");
    assert_eq!(marks(&site), [7, 8, 3]);
    site.good("vm restore @/nas/db --replace-disk --only-disk root");
    assert_eq!(marks(&site), [1, 8, 3]);
    let warnings = site.warnings("vm backup db --to @/nas");
    assert!(warnings.contains("its volume video, whose backup is turned off"), "{warnings}");
}

#[test]
fn missing_excluded_volume_does_not_prevent_a_backup() {
    let Some(site) = recorder() else { return };
    site.use_directory();
    site.good("volume set video --backup off");
    std::fs::remove_file(&files(&site)[1]).unwrap();
    site.good("backup create db");
    assert_eq!(site.backups("db").len(), 1);
}

#[test]
fn advice_for_a_missing_excluded_volume_restores_only_that() {
    let Some(site) = recorder() else { return };
    site.use_directory();
    mark(&site, [1, 2, 3]);
    site.good("backup create db");
    site.good("volume set video --backup off");
    site.good("backup create db");
    mark(&site, [7, 8, 9]);
    std::fs::remove_file(&files(&site)[1]).unwrap();
    for setting in ["on", "off"] {
        site.good(&format!("volume set video --backup {setting}"));
        site.bad("vm export db --to @/export", &["--only-disk video"]);
    }
    site.bad("vm start db", &["is missing"]);
    let fault = until_some("the start has failed", || {
        let vm = site.json("vm show db");
        vm["fault"]["message"].as_str().filter(|_| vm["power"] == "off").map(str::to_owned)
    });
    let commands = fault.split('`').filter_map(|it| it.strip_prefix("holm "));
    for command in commands.take_while(|it| !it.starts_with("vm detach")) {
        site.good(command);
    }
    assert_eq!(marks(&site), [7, 2, 9], "{fault}");
    assert_eq!(site.json("volume show video")["no_backup"], true);
}

#[test]
fn site_file_that_adopts_an_excluded_volume_needs_a_decision() {
    let Some(site) = recorder() else { return };
    site.good("volume set video --backup off");
    std::fs::write(site.path("site.yaml"), "version: 1\nname: shop\nvolumes: [{name: video}]").unwrap();
    for _ in 0..2 {
        site.bad("apply -f @/site.yaml", &["no_backup", "--keep-edits"]);
        site.good("apply -f @/site.yaml --keep-edits");
        assert_eq!(site.json("volume show video")["no_backup"], true);
    }
    let printed = site.good("apply -f @/site.yaml --revert-edits");
    assert!(printed.contains("restores then overwrite the volume"), "{printed}");
    assert_ne!(site.json("volume show video")["no_backup"], true);
}

#[test]
fn restore_of_a_deleted_vm_names_its_remaining_volume() {
    let Some(site) = recorder() else { return };
    site.use_directory();
    site.good("backup create db");
    site.good("volume set video --backup off");
    site.good("backup create db");
    site.good("vm delete db");
    let warnings = site.warnings("backup restore db");
    assert!(warnings.contains("`holm vm attach db video`"), "{warnings}");
}

#[test]
fn last_file_backup_stays_when_the_volume_moves_at_once() {
    let Some(site) = recorder() else { return };
    add_quick_key(site.path("files"));
    let save = || site.good("vm backup db --to @/files --keep 1 --allow-unmounted");
    save();
    site.good("volume set video --backup off");
    site.good("vm detach db video");
    site.create_vm("new --volume video");
    save();
    save();
    let folders = std::fs::read_dir(site.path("files/db")).unwrap();
    let records = folders.map(|it| record(it.unwrap().path()).to_string());
    let mut has_video = Vec::from_iter(records.map(|it| it.contains("video")));
    has_video.sort_unstable();
    assert_eq!(has_video, [false, true]);
}

#[test]
fn advice_for_a_missing_volume_spares_the_other_disks_and_follows_a_detachment() {
    let Some(site) = recorder() else { return };
    add_quick_key(site.path("files"));
    site.good("vm backup db --to @/files --allow-unmounted");
    let video = files(&site)[1].clone();
    std::fs::rename(&video, site.path("away")).unwrap();
    site.bad(
        "vm export db --to @/export",
        &["holm vm restore FOLDER --replace-disk --name db --only-disk video"],
    );
    std::fs::rename(site.path("away"), &video).unwrap();
    site.use_directory();
    until_some("the volume is back", || site.run("backup create db").status.success().then_some(()));
    site.good("vm detach db video");
    std::fs::remove_file(video).unwrap();
    let advice = format!("holm backup restore {} --name COPY", &site.backups("db")[0][..8]);
    until_some("the check names the backup", || {
        format!("{:?}", site.run("check")).contains(&advice).then_some(())
    });
}

#[test]
fn setting_of_a_volume_names_its_restored_copy() {
    let Some(site) = recorder() else { return };
    site.use_directory();
    site.good("backup create db");
    site.good("vm delete db");
    site.good("backup restore db");
    let warnings = site.warnings("volume set video --backup off");
    assert!(warnings.contains("`holm volume set db-video --backup off`"), "{warnings}");
}

#[test]
fn volume_from_the_trash_is_still_left_out() {
    let Some(site) = recorder() else { return };
    site.good("volume set video --backup off");
    site.good("vm detach db video");
    site.good("volume delete video --delete-data");
    site.good("trash restore video");
    assert_eq!(site.json("volume show video")["no_backup"], true);
}
