//! Runs the scripts of the REST page that back up a site and restore it.

use std::process::Command;

use holm_testing::skips_without;

use super::{Site, succeeded, used};
use crate::dev::PASSPHRASE;

const PAGE: &str = include_str!("../../../../docs/rest-api.md");

/// Runs a script with the test's socket and share in place of those of an installed node.
fn run(site: &Site, run_dir: &str, script: &str) -> String {
    let script =
        script.replace("/run/holm", run_dir).replace("/mnt/backup", site.path("nas").to_str().unwrap());
    let path = format!("{}:{}", site.dev.holm.parent().unwrap().display(), std::env::var("PATH").unwrap());
    let mut bash = Command::new("timeout");
    bash.args(["180", "bash", "-c", &script]).current_dir(site.dir.path());
    bash.env("PATH", path).env("HOLMD_NETWORKS", "false").envs(site.variables.clone());
    succeeded(&script, bash.output().unwrap())
}

#[test]
fn scripts_of_the_rest_page_restore_a_site() {
    if skips_without("scripts_of_the_rest_page_restore_a_site", &["curl", "jq"]) {
        return;
    }
    let section = PAGE.split("\n## ").find(|it| it.starts_with("Back up and restore a site")).unwrap();
    let blocks: Vec<_> = section.split("```sh\n").skip(1).map(|it| it.split_once("```").unwrap().0).collect();
    let [functions, save, restore] = blocks[..] else { panic!("{blocks:?}") };
    let Some(mut site) = Site::new(1) else { return };
    site.good("vm set db --protect");
    site.variables.push(("HOLM_BACKUP_PASSPHRASE", PASSPHRASE.to_owned()));
    let (disk, vm) = (site.write("db", 2 << 20, 5000), site.json("vm show db"));
    run(&site, site.dev.nodes()[0]["run_dir"].as_str().unwrap(), &format!("{functions}{save}"));
    site.good("dev down");
    site.variables.clear();

    // The test has no systemd, stays on loopback, and has saved an open cluster.
    let addresses = holm_harness::address::pick(1).unwrap()[0];
    let dirs = "--data-dir $PWD/new --run-dir $PWD/run";
    let start = format!(
        "--insecure --api-listen {} --peer-listen {} {dirs}\n\
         holmd run --hypervisor simulated {dirs} >holmd.log 2>&1 &\ntrap 'kill -9 $!' EXIT",
        addresses.api, addresses.peer
    );
    let (before, after) = restore.split_once("--address 10.0.0.11 --start").unwrap();
    let script =
        format!("{functions}{before}{start}{after}api /vms/db | jq -c '[.status, .protected, .lost_disks]'");
    let printed = run(&site, site.path("run").to_str().unwrap(), &script);
    assert!(printed.ends_with("[\"ACTIVE\",true,null]\n"), "{printed}");
    assert!(used(&site.path(&format!("new/vms/{}/root.img", vm["id"].as_str().unwrap()))) == disk);
}
