//! `holm backup restore --salvage` restores the readable data, and never hides a loss.

use std::fs;

use serde_json::json;

use super::unattended::walk;
use super::{Site, used};

const LOSS: &str = "These bytes are now zeros: 4194304-6291455";

#[test]
fn salvage_lists_the_lost_ranges_and_fails() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    let readable = site.write("db", 8 << 20, 100_000);
    site.good("backup create db");
    site.good("backup restore db --salvage --name whole");
    assert_eq!(site.json("vm show whole")["status"], "SHUTOFF");
    let indexes = walk(&site.path("nas/index"));
    let mut disk = site.write("db", 4 << 20, 2 << 20);
    site.good("backup create db");
    let backup = &site.backups("db")[0];
    let pack =
        walk(&site.path("nas/data")).into_iter().max_by_key(|file| file.metadata().unwrap().len()).unwrap();

    let mut bytes = fs::read(&pack).unwrap();
    bytes[100_000] ^= 1;
    fs::write(&pack, bytes).unwrap();
    site.bad(&format!("backup restore {backup} --name one"), &["is damaged", "--salvage"]);
    site.until_idle();
    site.bad(
        "backup restore db --salvage --name one",
        &["the root disk has lost", "zeros: 4259840-4325375\n"],
    );
    disk[4_259_840..4_325_376].fill(0);
    assert!(used(&site.disk("one")) == disk);
    assert_eq!(site.json("vm show one")["status"], "SHUTOFF");
    site.bad("backup restore db --salvage --name one", &["there is a VM `one` already"]);
    site.until_idle();

    // The pack also has `vm.json`, and the lengths of its chunks are lost with the index.
    fs::remove_file(pack).unwrap();
    for index in walk(&site.path("nas/index")).into_iter().filter(|file| !indexes.contains(file)) {
        fs::remove_file(index).unwrap();
    }
    let (_, begun) = site.restore(backup, &json!({"name": "two", "salvage": true}));
    site.until_restored("two", "SHUTOFF");
    assert!(used(&site.disk("two")) == readable);
    let ended = site.json(&format!("operation show {}", begun["id"].as_str().unwrap()));
    assert_eq!((&ended["state"], &ended["result"]["code"]), (&json!("failed"), &json!("data_lost")));
    assert!(ended["warnings"][0].as_str().unwrap().ends_with(LOSS), "{ended}");

    fs::rename(site.path("nas"), site.path("away")).unwrap();
    fs::create_dir(site.path("nas")).unwrap();
    site.bad("backup restore db --salvage --name three", &["there is no repository in"]);
}
