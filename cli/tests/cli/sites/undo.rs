//! Undos in a real cell, checked by the contents of the disks.

use std::fs::File;
use std::os::unix::fs::FileExt;

use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;

use super::rollouts::{until_link, until_stage};
use crate::cluster::Cluster;

const HEAD: &str = "version: 1
name: shop
images: [{name: v1, source: v1.raw}, {name: v2, source: v2.raw}]
volumes: [{name: data, size: 1G}]
x-vm: &vm {memory: 64M, disk: 1G}
vms:
";
const FIRST: &str = "  - {<<: *vm, name: pruned, image: v1}
  - {<<: *vm, name: rebuilt, image: v1}
  - {<<: *vm, name: replaced, image: v1, volumes: [data]}
";
const SECOND: &str = "  - {<<: *vm, name: rebuilt, image: v2, tags: [new]}
  - {<<: *vm, name: replaced, image: v1, volumes: [data], priority: 5}
  - {<<: *vm, name: created, image: v1, protected: true}
  - {<<: *vm, name: adopted, image: v1, description: new}
";
const NAMES: [&str; 3] = ["pruned", "rebuilt", "replaced"];

fn has_own_disk(cell: &Cluster, vm: &str) -> bool {
    let mut begin = vec![0; vm.len()];
    File::open(cell.disk(vm)).and_then(|disk| disk.read_exact_at(&mut begin, 0)).is_ok()
        && begin == vm.as_bytes()
}

#[test]
fn undo_brings_the_disks_back_and_refuses_when_they_are_gone() {
    let (Some(top), Some(cell)) = (Cluster::up(1), Cluster::up(2)) else { return };
    cell.good(&format!("cell join {} --name shop1", top.good("cell token create").trim()));
    until_link(&top, "shop1", true);
    let roll_out = |vms: &str, options: &str| {
        top.put("site.yaml", format!("{HEAD}{vms}"));
        top.good(format!("rollout start -f @/site.yaml {options}").trim());
        top.good("rollout wait");
    };
    roll_out(FIRST, "");
    for name in NAMES {
        File::options().write(true).open(cell.disk(name)).unwrap().write_all_at(name.as_bytes(), 0).unwrap();
    }
    cell.good("vm stop pruned --force");
    cell.good("vm create adopted --image v1 --memory 64M --disk 1G");
    let summary = || {
        let fields = ["id", "status", "image", "volumes", "tags", "description"];
        ["pruned", "rebuilt", "replaced", "adopted"]
            .map(|name| cell.vm(name))
            .map(|vm| fields.map(|it| vm[it].clone()))
    };
    let before = summary();

    roll_out(SECOND, "--prune --allow-rebuild --allow-replace");
    assert!(!has_own_disk(&cell, "rebuilt") && !has_own_disk(&cell, "replaced"));
    let successor = cell.vm("replaced");
    cell.good("vm migrate rebuilt");
    top.good("rollout undo");
    top.good("rollout wait");
    assert_eq!(NAMES.map(|name| has_own_disk(&cell, name)), [true; 3]);
    assert_eq!(cell.vm("replaced")["origin"]["predecessors"][0]["vm"], successor["id"]);
    assert_eq!(successor["origin"]["predecessors"][0]["vm"], cell.vm("replaced")["id"]);
    assert_eq!((summary(), cell.list("vm list").len()), (before, 4));

    roll_out(FIRST.split_once('\n').unwrap().1, "--prune");
    until_some("only one VM is pruned", || (cell.list("vm list").len() == 3).then_some(()));
    cell.good("trash empty");
    top.bad("rollout undo", &["VM pruned", "--accept-data-loss"]);
    top.good("rollout undo --accept-data-loss");
    top.good("rollout wait");
    assert!(top.json("rollout status").to_string().contains("no longer in the trash"));
    assert_eq!(cell.list("vm list").len(), 4);
}

const SETTINGS: &str = "version: 1
name: shop
images: [{name: v1, source: v1.raw}]
flavors: [{name: old, vcpus: 1, memory: 64M, disk: 1G}]
server_groups: [{name: apart, policy: anti-affinity}]
policy: {trash: 3d}
alert_policy: {delay: 1h}
";
const RENAMED: &str = "version: 1
name: store
renamed_from: shop
images: [{name: v1, source: v1.raw}]
flavors: [{name: new, vcpus: 1, memory: 64M, disk: 1G}]
server_groups: [{name: apart, policy: anti-affinity, max_server_per_host: 2}]
policy: {trash: 4d, autostart_wait: 0}
scheduler: {weighers: {Ram: -1.5}}
";

#[test]
#[ignore = "slow: runs several rollouts"]
fn undo_of_a_renamed_file_with_cluster_settings_survives_the_loss_of_the_leader() {
    let (Some(top), Some(cell)) = (Cluster::up(1), Cluster::up(3)) else { return };
    cell.good(&format!("cell join {} --name shop1", top.good("cell token create").trim()));
    until_link(&top, "shop1", true);
    let leader = cell.list("node list").iter().position(|node| node["role"] == "leader").unwrap();
    let host = (leader + 1) % 3;
    let vms = format!("vms: [{{name: db, image: v1, memory: 64M, disk: 1G, node: n{}}}]\n", host + 1);
    cell.put("site.yaml", format!("{SETTINGS}{vms}"));
    cell.good("apply -f @/site.yaml");
    File::options().write(true).open(cell.disk("db")).unwrap().write_all_at(b"db", 0).unwrap();
    let before = cell.good("export");
    top.put("v1.raw", std::fs::read(cell.path("v1.raw")).unwrap());
    top.put("site.yaml", RENAMED);
    top.good("rollout start -f @/site.yaml --prune");
    top.good("rollout wait");
    until_some("the VM is deleted", || cell.list("vm list").is_empty().then_some(()));
    assert!(top.json("rollout undo --dry-run").to_string().contains("return to site file shop"));

    top.good("rollout undo");
    until_some("the undo has begun", || {
        let events = cell.list("events").into_iter();
        events.filter(|it| it["name"] == "store" && it["what"] == "applying").nth(1)
    });
    send_signal(cell.dev.pid(leader), Signal::SIGKILL);
    until_stage(&top, "shop1", "succeeded");
    assert!(has_own_disk(&cell, "db") && cell.vm("db")["status"] == "ACTIVE");
    assert_eq!(cell.good("export"), before);
    cell.put("site.yaml", SETTINGS);
    cell.bad("apply -f @/site.yaml", &["VM db", "--prune"]);
}
