//! A reported success or failure matches the state of the VMs.

use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;

use super::rollouts::{join, until_link, until_stage};
use crate::cluster::Cluster;

const TILL: &str = "version: 1
name: shop
vms:
  - name: till
    image: v1
    memory: 64M
    disk: 1G
";

fn until_site(site: &Cluster, field: &str, part: &str) -> String {
    until_some(&format!("the {field} has `{part}`"), || {
        let shown = site.json("site show shop");
        shown[field].as_str().unwrap().contains(part).then(|| shown.to_string())
    })
}

#[test]
fn stopped_canary_fails_and_a_shutdown_skips_no_readiness_check() {
    let Some(top) = Cluster::up(1) else { return };
    let [north, south] = ["north", "south"].map(|name| join(&top, name, None));
    let file = format!("{TILL}images: [{{name: v1, source: v1.raw}}]\n");
    top.put("site.yaml", &file);
    top.good("rollout start -f @/site.yaml --waves 1,100% --soak 1h");
    until_stage(&top, "north", "succeeded");
    north.good("vm stop till --force");
    let row = until_stage(&top, "north", "failed").to_string();
    assert!(row.contains("VM till has stopped"), "{row}");

    north.good("vm start till");
    north.good("cluster shutdown");
    // A simulated guest fails every readiness check.
    top.put(
        "site.yaml",
        file.replace("v1", "v2").replace("1G", "1G\n    readiness: {port: 80, timeout: 1s}"),
    );
    top.good("rollout start -f @/site.yaml --waves 1,100% --allow-rebuild");
    until_site(&north, "message", "waits for the end of the shutdown");
    north.good("cluster shutdown --cancel");
    let row = until_stage(&top, "north", "failed").to_string();
    assert!(row.contains("old root disk"), "{row}");
    assert!(south.list("vm list").is_empty());

    // A VM that is off gets its first check at the end of a soak. No other cell can take the canary's place.
    send_signal(south.dev.pid(0), Signal::SIGKILL);
    until_link(&top, "south", false);
    let spare = file.replace("shop", "store").replace("till", "spare");
    top.put("site.yaml", spare.replace("1G", "1G\n    off: true\n    readiness: {port: 80, timeout: 1s}"));
    top.good("rollout start -f @/site.yaml --waves 1,100% --soak 1s");
    until_some("the canary has proved nothing", || {
        (until_stage(&top, "north", "succeeded")["unproven"] == "all changed VMs are off").then_some(())
    });
    let shown = top.json("rollout status");
    assert!(shown["waiting"].as_str().unwrap().contains("when cell south returns"), "{shown}");
    assert!(shown["soak_until"].is_null(), "{shown}");
    top.good("rollout pause");
    north.good("vm start spare");
    top.good("rollout resume");
    let row = until_stage(&top, "north", "failed").to_string();
    assert!(row.contains("VM spare is no longer ready"), "{row}");

    // A failed canary does not prove the same file later because another of its VMs runs.
    top.put("site.yaml", spare.replace("1G", "1G\n  - {name: scale, image: v1, memory: 64M, disk: 1G}"));
    top.good("rollout start -f @/site.yaml --waves 1,100% --soak 1h");
    until_stage(&top, "north", "succeeded");
    north.good("vm stop scale --force");
    until_stage(&top, "north", "failed");
    top.good("rollout start -f @/site.yaml --waves 1,100%");
    until_some("the unchanged canary has proved nothing", || {
        until_stage(&top, "north", "succeeded")["unproven"].as_str()?.contains("has stopped").then_some(())
    });
}

#[test]
fn vm_returns_from_the_trash_if_its_replacement_cannot_be_created() {
    let Some(site) = Cluster::up(3) else { return };
    site.good("image import @/v1.raw");
    site.good("image import @/v2.raw");
    let follower = site.list("node list").iter().rposition(|node| node["role"] != "leader").unwrap();
    let file = format!("{TILL}    node: n{}\n", follower + 1);
    site.put("site.yaml", &file);
    site.good("apply -f @/site.yaml");
    let id = site.vm("till")["id"].clone();

    // The creation waits until this node has deleted the VM.
    send_signal(site.dev.pid(follower), Signal::SIGSTOP);
    site.put("new.yaml", file.replace("v1", "v2") + "    priority: 5\n");
    site.good("apply -f @/new.yaml --allow-replace --no-wait");
    until_some("the VM is being deleted", || (site.vm("till")["status"] == "DELETING").then_some(()));
    site.good("image delete v2");
    send_signal(site.dev.pid(follower), Signal::SIGCONT);
    let shown = until_site(&site, "stage", "failed");
    assert!(shown.contains("VM till was deleted for its replacement, and was restored"), "{shown}");
    assert_eq!(site.vm("till")["id"], id);
}
