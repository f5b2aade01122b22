//! A damaged image is never saved, and a disk restores without its image.

use std::fs;
use std::path::PathBuf;

use holm_testing::until_some;
use serde_json::json;

use super::site_loss::{assert_disk, new_node};
use super::{Site, succeeded, used};

/// Changes one byte of the image on a node, and returns its file.
fn damage_image(site: &Site, node: &str) -> PathBuf {
    let image = site.json("image show debian");
    let file = site.data_dir(&json!(node)).join("images").join(image["sha256"].as_str().unwrap());
    let mut bytes = fs::read(&file).unwrap();
    bytes[1000] ^= 1;
    fs::write(site.path("changed"), bytes).unwrap();
    fs::rename(site.path("changed"), &file).unwrap();
    file
}

fn assert_reports(site: &Site, line: &str, expected: &str) {
    let output = site.run(line);
    let printed = String::from_utf8_lossy(&output.stderr).into_owned() + &succeeded(line, output);
    assert!(printed.contains(expected), "{line}: {printed}");
}

#[test]
fn wrong_byte_in_an_image_does_not_cost_the_disk_on_a_new_site() {
    let Some(mut site) = Site::new(1) else { return };
    site.use_directory();
    let disk = site.write("db", 2 << 20, 5000);
    damage_image(&site, "n1");
    site.good("backup create --all");
    site.good("backup recover @/nas --to @/state");
    let _node = new_node(&mut site);
    site.good("node remove n1 --confirm-node-off");
    assert_reports(&site, "backup restore --all", "without its image debian");
    assert_disk(&site, "db", &disk);
    site.bad("vm rebuild db", &["no node has the file of image `debian`"]);
    site.good("backup repository take-over nas");
    assert_reports(&site, "backup create db", "holm image import FILE --name debian");
}

#[test]
fn disk_restores_without_a_record_of_its_image() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    let disk = site.write("db", 2 << 20, 5000);
    damage_image(&site, "n1");
    assert_reports(&site, "backup create db", "its image debian (its file was damaged");
    let backup = &site.backups("db")[0];
    site.good("vm delete db --purge");
    site.good("image delete debian");

    assert!(site.begin_restore(backup, &json!({})).contains("without its image debian"));
    site.until_restored("db", "ACTIVE");
    assert!(used(&site.disk("db")) == disk);
    site.assert_restores(backup, &disk);
    site.good("backup drill db");
    site.bad("vm create new --image debian --memory 64M", &["no node has the file of image `debian`"]);

    site.good("image import @/debian.raw --name debian --project default");
    assert_eq!(site.json("image show debian")["disk"]["format"], "raw");
    site.create_vm("new");
    assert!(used(&site.disk("new"))[..1 << 20].iter().all(|byte| *byte == 7));
}

#[test]
fn image_that_is_damaged_after_its_first_backup_is_fetched_again() {
    let Some(site) = Site::new(2) else { return };
    site.use_directory();
    until_some("both nodes hold the image", || site.json("image show debian")["holders"].get(1).cloned());
    // Otherwise the disk would provide the chunks of the image.
    site.write("db", 0, 1 << 20);
    site.good("backup create db");
    let file = damage_image(&site, "n2");
    fs::create_dir(site.path("usb")).unwrap();
    site.good("backup repository create usb @/usb --passphrase-file @/passphrase");
    site.good("backup create db --repository usb");
    assert!(fs::read(file).unwrap() == vec![7; 1 << 20]);
    assert_eq!(site.list("backup list --repository usb")[0]["left_out"], json!([]));
}

#[test]
fn last_backup_of_a_lost_image_stays() {
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 1");
    let whole = site.run_nightly();
    fs::remove_file(damage_image(&site, "n1")).unwrap();
    let partial = site.run_nightly();
    assert_eq!(site.backups("db"), [partial, whole]);
}
