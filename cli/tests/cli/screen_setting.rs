//! A VM's run follows its setting `screen` and its CDs.

use std::fs;
use std::process::Command;

use holm_testing::skips_without;
use serde_json::{Value, json};

use crate::boot_options::site;
use crate::cluster::Cluster;
use crate::lost_disks::until;

fn run_screen(site: &Cluster) -> Value {
    site.json("vm show till")["run_screen"].clone()
}

fn until_settled(site: &Cluster) {
    let settled = json!({"present": true, "message": null, "pending_cds": []});
    until("the guest has its screen and its CDs", || run_screen(site) == settled);
}

#[test]
fn setting_applies_from_the_next_start() {
    let Some(site) = site() else { return };
    site.good("vm create till --image disk --memory 64M");
    assert!(site.warnings("vm set till --screen true").contains("holm vm reboot till"));
    until("the run is known", || run_screen(&site)["present"] == false);
    site.good("vm migrate till");
    site.good("vm reboot till");
    until_settled(&site);

    site.good("snapshot create till before");
    site.good("vm rebuild till");
    until_settled(&site);
    let exported = site.good("export");
    assert!(exported.contains("screen: true"), "{exported}");
    fs::write(site.path("site.yaml"), exported.replace("screen: true", "screen: false")).unwrap();
    site.good("apply -f @/site.yaml");
    assert!(site.good("vm show till").contains("keeps its screen"));
    site.bad("vm migrate till", &["screen", "--cold"]);
    site.good("vm migrate till --cold");
    until("the screen is gone", || run_screen(&site).is_null());
}

#[test]
fn cd_follows_its_vm_and_its_lost_image_prevents_no_start() {
    if skips_without("CDs of a VM", &["xorriso"]) {
        return;
    }
    let Some(site) = site() else { return };
    let made = Command::new("xorriso")
        .args(["-as", "mkisofs", "-o", "tools.iso", "disk"])
        .current_dir(site.dir.path())
        .output();
    assert!(made.unwrap().status.success());
    let create = "vm create till --image disk --memory 64M --screen --second-iso";
    site.bad(&format!("{create} disk"), &["not known to be an ISO"]);
    site.good(&format!("{create} @/tools.iso"));
    site.bad("image delete tools", &["till"]);
    site.bad("vm set till --screen false", &["holm vm eject till --drive 2"]);
    site.good("vm migrate till --cold");
    until_settled(&site);

    site.good("vm stop till --force");
    let image = site.json("image show tools");
    for node in ["node1", "node2"] {
        fs::remove_file(site.data_dir(&json!(node)).join("images").join(image["sha256"].as_str().unwrap()))
            .unwrap();
    }
    site.good("vm start till");
    until("the failure is shown", || run_screen(&site)["pending_cds"][0]["failure"].is_string());
    site.good("image import @/tools.iso");
    until_settled(&site);
    site.good("vm eject till --drive 2");
    site.good("image delete tools");
}
