//! A VM's run follows its setting `screen` and its CDs.

use std::fs;
use std::process::Command;

use holm_testing::skips_without;
use serde_json::{Value, json};

use crate::alerts::kill_node;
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

fn make_iso(site: &Cluster) {
    let made = Command::new("xorriso")
        .args(["-as", "mkisofs", "-o", "tools.iso", "disk"])
        .current_dir(site.dir.path())
        .output();
    assert!(made.unwrap().status.success());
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
    site.good("vm set till --screen false");
    assert!(site.good("vm show till").contains("keeps its screen"));
    site.good("vm migrate till");
    until("the screen has travelled", || run_screen(&site)["present"] == true);
    site.good("vm migrate till --cold");
    until("the screen is gone", || run_screen(&site).is_null());
}

#[test]
fn site_file_restarts_a_vm_to_change_its_screen() {
    let Some(site) = site() else { return };
    let write = |has_screen: bool| {
        let vm = format!("{{name: till, image: disk, memory: 64M, screen: {has_screen}}}");
        fs::write(site.path("site.yaml"), format!("version: 1\nname: shop\nvms: [{vm}]\n")).unwrap();
    };
    write(false);
    site.good("apply -f @/site.yaml");
    for has_screen in [true, false] {
        write(has_screen);
        site.bad("apply -f @/site.yaml", &["--allow-restart"]);
        let warnings = site.warnings("apply -f @/site.yaml --allow-restart");
        assert!(!warnings.contains("holm vm reboot"), "{warnings}");
        assert_eq!(run_screen(&site)["present"] == true, has_screen);
    }
    site.good("vm set till --screen true");
    write(true);
    let warnings = site.warnings("apply -f @/site.yaml");
    assert!(warnings.contains("holm vm reboot till"), "{warnings}");
    assert!(site.good("apply -f @/site.yaml").contains("except for the screens of running VMs"));
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn cd_follows_its_vm_and_its_lost_image_prevents_no_start() {
    if skips_without("CDs of a VM", &["xorriso"]) {
        return;
    }
    let Some(site) = site() else { return };
    make_iso(&site);
    let create = "vm create till --image disk --memory 64M --screen --second-iso";
    site.bad(&format!("{create} disk"), &["not known to be an ISO"]);
    let warnings = site.warnings(&format!("{create} @/tools.iso"));
    assert!(!warnings.contains("may not boot"), "{warnings}");
    site.bad("image delete tools", &["till", "holm vm eject"]);
    site.bad("vm set till --screen false", &["holm vm eject till --drive 2"]);
    site.good("vm migrate till --cold");
    until_settled(&site);

    site.good("vm stop till --force");
    let image = site.json("image show tools");
    for node in site.dev.nodes() {
        fs::remove_file(site.data_dir(&node["name"]).join("images").join(image["sha256"].as_str().unwrap()))
            .unwrap();
    }
    site.good("vm start till");
    until("the failure is shown", || run_screen(&site)["pending_cds"][0]["failure"].is_string());
    until("both nodes have noticed the loss", || site.json("image show tools")["holders"] == json!([]));
    site.good("image import @/tools.iso");
    until_settled(&site);
    site.good("vm eject till --drive 2");
    site.good("image delete tools");
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn vm_fails_over_without_the_image_of_its_cd() {
    if skips_without("CDs of a VM", &["xorriso"]) {
        return;
    }
    let Some(site) = Cluster::down() else { return };
    site.good("dev up --nodes 3 --hypervisor simulated");
    site.good("cluster policy set --lease-ttl 9s --margin 2s");
    site.good("dev guest @/disk");
    site.good("image import @/disk");
    make_iso(&site);
    site.good(
        "vm create till --image disk --memory 64M --availability failover --screen --second-iso @/tools.iso",
    );
    until_settled(&site);
    let (first, image) = (site.json("vm show till")["node"].clone(), site.json("image show tools"));
    for node in site.dev.nodes() {
        let file = site.data_dir(&node["name"]).join("images").join(image["sha256"].as_str().unwrap());
        if file.exists() {
            fs::remove_file(file).unwrap();
        }
    }
    kill_node(&site.dev, first.as_str().unwrap());
    until("it runs elsewhere with an empty drive", || {
        // The request can fail during an election.
        let vm: Value = serde_json::from_slice(&site.run("vm show till -o json").stdout).unwrap_or_default();
        vm["node"] != first
            && vm["status"] == "ACTIVE"
            && vm["run_screen"]["pending_cds"][0]["failure"].is_string()
    });
}
