//! This release with the real programs of earlier ones, as the CLI of their clusters, as their top and as their cell.

use holm_testing::released::{PREVIOUS, folder_of};

use crate::cluster::{Cluster, noise};
use crate::lost_disks::until;

/// A cluster of `release`, which this release's CLI operates.
fn released(release: &str, nodes: u8) -> Option<Cluster> {
    let (folder, mut site) = (folder_of(release, &format!("side by side with {release}"))?, Cluster::down()?);
    let own = std::mem::replace(&mut site.dev.holm, folder.join("holm"));
    site.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    site.dev.holm = own;
    Some(site)
}

fn create_db(site: &Cluster, options: &str) {
    std::fs::write(site.path("os.raw"), noise(64 << 10)).unwrap();
    site.good("image import @/os.raw");
    site.good(&format!("vm create db --image os --memory 64M --disk 1G{options}"));
}

/// Each command must return only when its VM has this status.
fn assert_waits(site: &Cluster, lines: &[(&str, &str, &str)]) {
    for (line, name, status) in lines {
        site.good(line);
        let vm = site.json(&format!("vm show {name}"));
        assert_eq!((vm["status"].as_str(), vm["task_state"].as_str()), (Some(*status), None), "{line}");
    }
}

const CHANGES: [(&str, &str, &str); 6] = [
    ("vm stop db --force", "db", "SHUTOFF"),
    ("vm start db", "db", "ACTIVE"),
    ("snapshot create db before", "db", "ACTIVE"),
    ("snapshot restore db before", "db", "ACTIVE"),
    ("snapshot delete db before", "db", "ACTIVE"),
    ("vm rebuild db", "db", "ACTIVE"),
];

#[test]
fn cli_waits_for_the_last_step_in_a_released_cluster() {
    for site in PREVIOUS.into_iter().filter_map(|release| released(release, 3)) {
        create_db(&site, "");
        assert_waits(&site, &CHANGES);
        assert_waits(
            &site,
            &[
                ("vm clone db copy", "copy", "ACTIVE"),
                ("vm migrate db --cold", "db", "ACTIVE"),
                ("vm create web --image os --memory 64M --disk 1G --count 2", "web-2", "ACTIVE"),
            ],
        );
        let node = site.json("vm show db")["node"].as_str().unwrap().to_owned();
        assert_eq!(site.json(&format!("node drain {node} --migrate --max-pause 1m"))["done"], true);
        assert_eq!(site.list("operation list --state running").len(), 0);
    }
}

#[test]
fn top_and_cell_can_each_be_a_previous_release() {
    for (release, is_top_older) in PREVIOUS.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let Some((old, new)) = released(release, 1).and_then(|old| Some((old, Cluster::up(1)?))) else {
            continue;
        };
        let (top, cell) = if is_top_older { (old, new) } else { (new, old) };
        cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
        until("the cell has reported", || top.json("cell show berlin")["hosts"].is_object());
        assert!(top.json("cell show berlin")["upgrade_advice"].is_null());
        create_db(&top, " --cell berlin");
        assert_waits(&top, &CHANGES);
        top.good("vm delete db");
        assert_eq!(top.list("vm list").len(), 0);
    }
}

#[test]
fn older_cell_keeps_its_vms_and_is_reported_with_its_way_to_upgrade() {
    let Some((cell, top)) = released("0.4.0", 1).and_then(|old| Some((old, Cluster::up(1)?))) else { return };
    create_db(&cell, "");
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    until("the top lists the VM", || top.good("vm list").contains("ACTIVE"));
    for line in ["cell list", "cell show berlin", "check"] {
        assert!(top.good(line).contains("no longer tested"), "{line}");
    }
}

#[test]
fn new_feature_never_finishes_the_upgrade() {
    let Some(site) = released("0.6.0", 1) else { return };
    create_db(&site, "");
    site.good("volume create video --size 1G");
    site.dev.kill_daemons();
    site.good("dev up");
    for line in
        ["access person set bob", "volume set video --backup off", "volume create new --size 1G --no-backup"]
    {
        site.bad(line, &["needs cluster version 10", "holm cluster upgrade"]);
    }
    assert_waits(&site, &CHANGES);
    assert!(
        site.good("cluster status").lines().any(|it| it.split_whitespace().take(2).eq(["Version:", "9"]))
    );
}
