//! `holm risk`, with real daemons.

use serde_json::Value;

use crate::lost_disks::run;
use crate::vm_backup::Site;

/// One field for the loss of the node, the disk and the site.
fn each(site: &Site, field: &str) -> Vec<String> {
    let risk: Value = serde_json::from_str(&run(site, "risk show web -o json")).unwrap();
    risk["losses"].as_array().unwrap().iter().map(|loss| loss[field].as_str().unwrap().to_owned()).collect()
}

#[test]
fn accepted_risk_lapses_when_the_backup_lacks_a_new_volume() {
    let Some(site) = Site::new() else { return };
    let listed = run(&site, "risk list");
    assert!(listed.contains("at-risk") && listed.contains("down, loses all"), "{listed}");
    let refused = site.dev.bad(&["risk", "revoke", "web"]);
    assert!(refused.contains("has no such acceptance to revoke"), "{refused}");

    let store = site.path("nas");
    std::fs::create_dir(&store).unwrap();
    run(&site, &format!("backup repository create nas {store}"));
    run(&site, "backup create web");
    assert_eq!(each(&site, "data"), ["unknown"; 3]);

    let shown = run(&site, "risk accept web --loss node,disk --reason separate-machine");
    assert!(shown.contains(": separate-machine") && shown.contains("is a directory"), "{shown}");
    assert_eq!(each(&site, "status"), ["accepted", "accepted", "at-risk"]);

    run(&site, "volume create data --size 1G");
    run(&site, "vm attach web data");
    assert_eq!(each(&site, "data"), ["some-disks"; 3]);
    run(&site, "risk revoke web --loss disk");
    assert_eq!(each(&site, "status"), ["lapsed", "at-risk", "at-risk"]);
}
