//! `--migrate` for drains, maintenance and rebalancing, with real daemons and the simulated hypervisor.

use std::process::Output;

use serde_json::json;

use crate::program::test_server::Act;
use crate::program::{cluster, cluster_that_counts, code, outcome, stderr, stdout};
use crate::vm_backup::Site;

fn holm(site: &Site, line: &str) -> Output {
    site.dev.holm_with(&line.split(' ').collect::<Vec<_>>(), &[])
}

fn good(site: &Site, line: &str) -> String {
    site.dev.good(&line.split(' ').collect::<Vec<_>>())
}

/// Creates pinned VMs on `n1` whose disks begin with their names.
fn create_on_first_node(site: &Site, names: &[&str]) {
    good(site, "node cordon n2");
    for name in names {
        good(site, &format!("vm create {name} --image debian --memory 64M --disk 1G"));
        site.write_disk(name, name);
    }
    good(site, "node uncordon n2");
}

/// The node, the status and the number of the run.
fn place(site: &Site, name: &str) -> String {
    let vm = site.vm(name);
    format!("{} {} {}", vm["node"], vm["status"], vm["run"]).replace('"', "")
}

#[test]
fn drain_migrates_what_it_can_and_names_the_vm_that_blocks_it() {
    let Some(site) = Site::new() else { return };
    create_on_first_node(&site, &["db", "old"]);
    good(&site, "vm stop old");
    good(&site, "volume create spare --size 1G");
    good(&site, "vm attach old spare");
    good(&site, "vm detach old spare");

    let planned = holm(&site, "node drain n1 --migrate --dry-run");
    assert_eq!(code(&planned), 1, "{}", stderr(&planned));
    let plan = stdout(&planned);
    for expected in ["waiting to migrate live to n2", "waiting to migrate cold to n2", "blocks the drain"] {
        assert!(plan.contains(expected), "{plan}");
    }

    let blocked = holm(&site, "node drain n1 --migrate --max-pause 1m");
    let errors = stderr(&blocked);
    assert_eq!(code(&blocked), 1, "{errors}");
    assert!(errors.contains("web does not migrate: the VM is tied to node `n1`"), "{errors}");
    assert!(errors.contains("`holm vm migrate web --node NODE`"), "{errors}");
    assert_eq!(
        ["web", "db", "old"].map(|vm| place(&site, vm)),
        ["n1 ACTIVE 1", "n2 ACTIVE 1", "n2 SHUTOFF 1"]
    );
    ["db", "old"].into_iter().for_each(|vm| site.assert_disk(vm, vm));

    let done = holm(&site, "node maintenance n1 on --migrate --pinned stop");
    assert!(stderr(&done).contains("Stopped on it, as you requested: web"), "{}", stderr(&done));
    assert!(
        stderr(&done).contains("n1 still stores 1 local volume without a VM: spare"),
        "{}",
        stderr(&done)
    );
    site.assert_disk("web", "what the guest wrote");
}

#[test]
fn drain_names_the_guests_that_it_migrated_cold() {
    let Some(site) = Site::new() else { return };
    create_on_first_node(&site, &["old"]);
    good(&site, "vm stop old");
    good(&site, "vm set web --any-node");
    // No guest with a disk can be paused this briefly.
    std::fs::write(site.disk("web"), vec![7; 8 << 20]).expect("the VM has a directory");
    // A cluster of two needs both nodes, so the command fails.
    let done = stderr(&holm(&site, "node drain n1 --migrate --allow-cold --max-pause 1ms"));
    assert!(done.contains("Migrated cold and started again: web. It stays"), "{done}");
}

#[test]
fn rebalance_migrates_running_pinned_vms_with_their_disks() {
    let Some(site) = Site::new() else { return };
    create_on_first_node(&site, &["a", "b", "c"]);
    assert!(good(&site, "cluster rebalance --min-gain 0.01").contains("no move would improve"));
    let made = good(&site, "cluster rebalance --min-gain 0.01 --migrate --apply --max-pause 1m");
    assert!(made.starts_with("migrated 2 VMs"), "{made}");
    let mut places = ["a", "b", "c"].map(|vm| place(&site, vm));
    places.sort();
    assert_eq!(places, ["n1 ACTIVE 1", "n2 ACTIVE 1", "n2 ACTIVE 1"]);
    ["a", "b", "c"].into_iter().for_each(|vm| site.assert_disk(vm, vm));
}

#[test]
fn rebalance_moves_a_server_group_in_one_operation_without_its_client() {
    let Some(site) = Site::new() else { return };
    good(&site, "group create apart --policy soft-anti-affinity");
    good(&site, "node cordon n2");
    for name in ["a", "b", "c"] {
        good(&site, &format!("vm create {name} --image debian --memory 64M --disk 1G --group apart"));
    }
    good(&site, "node uncordon n2");
    let line = "cluster rebalance --min-gain 0.01 --migrate --apply --max-pause 1m --no-wait -o json";
    let begun: serde_json::Value = serde_json::from_str(&good(&site, line)).unwrap();
    assert!(begun["moves"][1]["operation"].is_null(), "{begun}");
    let done = good(&site, &format!("operation wait {}", begun["operation"].as_str().unwrap()));
    assert!(done.contains("2 VMs moved"), "{done}");
    let mut places = ["a", "b", "c"].map(|vm| place(&site, vm));
    places.sort();
    assert_eq!(places, ["n1 ACTIVE 1", "n2 ACTIVE 1", "n2 ACTIVE 1"]);
}

#[test]
fn failed_rebalance_names_the_vms_that_it_migrated() {
    let Some(site) = Site::new() else { return };
    create_on_first_node(&site, &["a", "b", "c"]);
    let plan: serde_json::Value =
        serde_json::from_str(&good(&site, "cluster rebalance --min-gain 0.01 --migrate -o json")).unwrap();
    let [first, second] = [0, 1].map(|at| plan["moves"][at]["vm"].as_str().unwrap());
    holm_harness::make_unreadable(&site.disk(second));
    let failed = holm(&site, "cluster rebalance --min-gain 0.01 --migrate --apply --max-pause 1m");
    let errors = stderr(&failed);
    assert_eq!(code(&failed), 1, "{errors}");
    assert!(errors.contains(&format!("It has migrated 1 VM\n  {first}: from n1 to n2")), "{errors}");
}

#[tokio::test]
async fn finished_drain_fails_if_it_restarted_a_guest() {
    let drain = json!({
        "node": "n1", "node_id": 1, "node_up": true, "since": null, "stop_timeout_s": 60, "pinned": "keep", "done": true,
        "left": [], "dry_run": false, "revision": 7,
        "migration": {
            "allow_cold": false, "fallback": null, "max_pause_ms": 2000, "blocked": false, "staying_volumes": [],
            "restarted_vms": ["db"],
        },
    });
    let (_server, endpoint) = cluster(move |_| Act::json(202, &drain)).await;
    let (status, _, errors) = outcome(&["--endpoint", &endpoint, "node", "drain", "n1", "--migrate"]).await;
    assert_eq!(status, 1, "{errors}");
    assert!(errors.contains("restarted 1 guest whose memory was lost in the migration: db"), "{errors}");
    assert!(errors.contains("node n1 is drained"), "{errors}");
}

#[tokio::test]
async fn rebalance_asks_an_older_cluster_for_the_move_that_needed_freed_capacity() {
    let (_server, endpoint) = cluster_that_counts(|before, _| {
        // The first request only reads the plan.
        let before = before.saturating_sub(1);
        let vm = ["a", "b"][before];
        let moved = json!({
            "vm": vm, "vm_id": "00000000-0000-0000-0000-000000000001", "from": "n1", "to": "n2", "gain": 2,
        });
        let begun = json!({
            "imbalance": 1, "imbalance_after": 1, "moves": [moved], "planned": 2 - before, "staying": [],
            "applied": true, "refused": [], "revision": 7,
        });
        Act::json(202, &begun)
    })
    .await;
    let (status, printed, errors) =
        outcome(&["--endpoint", &endpoint, "cluster", "rebalance", "--migrate", "--apply", "--max-moves=2"])
            .await;
    assert_eq!(status, 0, "{errors}");
    assert!(printed.starts_with("migrated 2 VMs"), "{printed}");
}
