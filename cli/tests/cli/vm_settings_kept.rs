//! Restores and clones keep the settings of a VM, or name the ones that they do not keep.

use std::fs;

use serde_json::{Value, json};

use crate::program::stderr;
use crate::vm_backup::{Site, files};

impl Site {
    fn run(&self, line: &str) -> String {
        self.dev.good(&line.split(' ').collect::<Vec<_>>())
    }
}

#[test]
fn restored_vm_has_the_snapshot_schedule_of_its_backup() {
    let Some(site) = Site::new() else { return };
    site.run("snapshot schedule web --every 1d --keep 7 --max-pause 5s");
    let folder = site.save("web", &site.share());
    let record = files::record(&folder);
    assert_eq!(record["format"], 1, "earlier releases can still read the backup");
    site.run("vm delete web");
    site.restore(&[&folder]);
    let schedule = &site.vm("web")["snapshot_schedule"];
    assert_eq!(
        json!([schedule["every_s"], schedule["keep"], schedule["max_pause_s"]]),
        json!([86_400, 7, 5])
    );
}

#[test]
fn restore_names_the_extra_specs_that_the_flavor_has_lost() {
    let Some(site) = Site::new() else { return };
    site.run("flavor create small --vcpus 1 --memory 64M --disk 1G --extra-spec trait:CUSTOM_SLOW=forbidden");
    site.run("vm create db --image debian --flavor small");
    site.write_disk("db", "tables");
    let folder = site.save("db", &site.share());
    site.run("vm delete db");
    site.run("flavor delete small");
    site.run("flavor create small --vcpus 1 --memory 64M --disk 1G");
    let messages = site.restore(&[&folder]);
    assert!(messages.contains("without extra spec trait:CUSTOM_SLOW=forbidden"), "{messages}");
}

#[test]
fn replacing_the_disk_after_a_rebuild_warns_about_the_image() {
    let Some(site) = Site::new() else { return };
    let folder = site.save("web", &site.share());
    site.run("vm stop web --force");
    let messages = site.restore(&[&folder, "--replace-disk", "--off"]);
    assert!(!messages.contains("warning"), "{messages}");

    let image = site.path("ubuntu.raw");
    fs::write(&image, vec![8; 1 << 20]).unwrap();
    site.dev.good(&["image", "import", &image]);
    site.run("vm rebuild web --image ubuntu");
    let messages = site.restore(&[&folder, "--replace-disk", "--off"]);
    assert!(
        messages.contains("made from image debian, but VM web keeps its current image ubuntu"),
        "{messages}"
    );
}

#[test]
fn clone_of_a_snapshot_keeps_the_serial_number_of_a_deleted_volume() {
    let Some(site) = Site::new() else { return };
    site.run("volume create data --size 1G");
    site.run("vm attach web data");
    site.run("vm clone web second");
    site.run("snapshot create second before");
    site.run("vm detach second second-data");
    site.run("volume delete second-data --delete-data");
    site.run("vm clone second third --snapshot before");
    let volume: Value = serde_json::from_str(&site.run("volume show third-second-data -o json")).unwrap();
    assert_eq!(volume["serial"], "data");
}

#[test]
fn clone_names_the_extra_addresses_that_it_does_not_get() {
    let Some(site) = Site::new() else { return };
    site.run("vm interface set web default --allow-address 192.0.2.0/24");
    let messages = stderr(&site.dev.holm_with(&["vm", "clone", "web", "copy"], &[]));
    assert!(messages.contains("VM copy does not get the extra address 192.0.2.0/24"), "{messages}");
}
