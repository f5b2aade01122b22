//! Undos in a real cell, checked by the contents of the disks.

use std::fs::File;
use std::os::unix::fs::FileExt;

use super::rollouts::until_link;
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
    cell.good("vm migrate rebuilt");
    top.good("rollout undo");
    top.good("rollout wait");
    assert_eq!(NAMES.map(|name| has_own_disk(&cell, name)), [true; 3]);
    assert_eq!((summary(), cell.list("vm list").len()), (before, 4));

    roll_out(FIRST.split_once('\n').unwrap().1, "--prune");
    holm_testing::until_some("only one VM is pruned", || (cell.list("vm list").len() == 3).then_some(()));
    cell.good("trash empty");
    top.bad("rollout undo", &["VM pruned", "--accept-data-loss"]);
    top.good("rollout undo --accept-data-loss");
    top.good("rollout wait");
    assert!(top.json("rollout status").to_string().contains("no longer in the trash"));
    assert_eq!(cell.list("vm list").len(), 4);
}
