//! `holm cluster shutdown` on a development cluster, which never powers its host off.

use holm_testing::until_some;

use crate::cluster::Cluster;

#[test]
fn vms_stop_in_reverse_order_and_stay_off_until_the_shutdown_is_cancelled() {
    let Some(site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    std::fs::write(site.path("debian.raw"), [7; 4096]).unwrap();
    site.good("image import @/debian.raw");
    for words in ["db --start-order 1", "web --start-order 2", "idle --off"] {
        site.good(&format!("vm create {words} --image debian --memory 64M --disk 1G"));
    }
    site.bad("cluster shutdown --cancel", &["shutdown"]);
    assert_eq!(site.json("cluster shutdown --dry-run")["to_stop"], serde_json::json!([["web"], ["db"]]));
    let printed = site.good("cluster shutdown");
    assert!(printed.contains("2 VMs will start again") && printed.contains("stay on: n1"), "{printed}");
    let statuses = || ["db", "web", "idle"].map(|vm| site.json(&format!("vm show {vm}"))["status"].clone());
    assert_eq!(statuses(), ["SHUTOFF"; 3]);
    site.bad("vm start db", &["holm cluster shutdown --cancel"]);

    site.good("cluster shutdown --cancel");
    until_some("the shutdown has ended", || {
        (site.json("cluster shutdown --status")["phase"] == "ended").then_some(())
    });
    assert_eq!(statuses(), ["ACTIVE", "ACTIVE", "SHUTOFF"]);
}
