//! The wanted state of cells across absences, restores and an upgrade.

use std::process::Command;

use holm_testing::{released, send_signal, until_some};
use nix::sys::signal::Signal;
use serde_json::Value;

use super::rollouts::{TILL, events, join, until_link, until_stage};
use crate::cluster::{Cluster, noise, succeeded};

const UP: &str = "dev up --nodes 1 --hypervisor simulated";

pub(super) fn roll_out(top: &Cluster, options: &str) {
    top.good(format!("rollout start -f @/site.yaml {options}").trim());
    top.good("rollout wait");
}

/// As [`roll_out`], while the cell `south` is away.
fn roll_out_without_south(top: &Cluster, options: &str) {
    top.good(&format!("rollout start -f @/site.yaml {options}"));
    top.bad("rollout wait", &["not done in cell south"]);
}

fn until_state(top: &Cluster, cell: &str, state: &str) -> Value {
    until_some(&format!("{cell} is {state}"), || {
        Some(top.json(&format!("cell show {cell}"))["sites"][0].clone()).filter(|it| it["state"] == state)
    })
}

pub(super) fn stop(cluster: &Cluster) {
    let pid = cluster.dev.pid(0);
    send_signal(pid, Signal::SIGKILL);
    until_some("the daemon has ended", || std::fs::read_link(format!("/proc/{pid}/cwd")).err());
}

pub(super) fn back_up(cluster: &Cluster) {
    cluster.put("passphrase", "correct horse battery staple");
    cluster.good("cluster backup @/state.holm --passphrase-file @/passphrase");
}

/// Replaces the only node with one that is restored from the backup, at the same address for clients and cells.
/// Returns the output of the restore.
pub(super) fn restore(cluster: &Cluster) -> String {
    stop(cluster);
    restore_stopped(cluster)
}

pub(super) fn restore_stopped(cluster: &Cluster) -> String {
    // The restored cluster still has the old node under its name.
    let file = cluster.dev.path().join("dev.json");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace("\"n1\"", "\"restored\"")).unwrap();
    let node = cluster.dev.nodes().remove(0);
    let text = |key: &str| node[key].as_str().unwrap().to_owned();
    std::fs::remove_dir_all(text("data_dir")).unwrap();
    let mut init = Command::new(cluster.dev.holm.with_file_name("holmd"));
    init.env_clear()
        .env("HOLMD_SIMULATE_DISKS", "true")
        .env("HOLMD_NETWORKS", "false")
        .current_dir(cluster.dir.path());
    init.args(["init", "--insecure", "--restore", "state.holm", "--passphrase-file", "passphrase"]);
    for (option, key) in
        [("--data-dir", "data_dir"), ("--name", "name"), ("--peer-listen", "peer"), ("--api-listen", "api")]
    {
        init.arg(option).arg(text(key));
    }
    let output = succeeded("the restore", init.output().unwrap());
    cluster.good("dev up");
    output
}

#[test]
fn restored_cell_fetches_its_unused_image_again() {
    let Some(top) = Cluster::up(1) else { return };
    let cell = join(&top, "north", None);
    top.good("image import @/v1.raw --name private");
    top.good("image import @/v2.raw --property holm:from_vm=false");
    top.good("cell label north region=north");
    for image in ["private", "v2"] {
        top.good(&format!("image push {image} --selector region=north"));
        top.good(&format!("image push {image} --selector region=north --cancel"));
    }
    back_up(&cell);

    restore(&cell);
    cell.good("node remove n1 --confirm-node-off");
    let holds =
        |image: &str| cell.json(&format!("image show {image}"))["holders"].to_string().contains("restored");
    until_some("the new node has the image", || holds("v2").then_some(()));

    // The cell tried the older image first. The cancellation has ended its right to that one.
    assert!(!holds("private"));
    assert!(cell.dev.logs().contains("stops requesting this image"));
    top.good("image push private --selector region=north");
    until_some("the new node has the private image", || holds("private").then_some(()));
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn restored_top_leaves_a_cell_that_is_ahead_and_undoes_only_its_own_rollout() {
    let Some(top) = Cluster::up(1) else { return };
    let cell = join(&top, "north", None);
    top.put("site.yaml", TILL);
    roll_out(&top, "--prune");
    back_up(&top);
    top.put("site.yaml", format!("{TILL}  - {{name: stock, image: v1, memory: 64M, disk: 1G}}\n"));
    roll_out(&top, "");
    let id = cell.vm("stock")["id"].clone();

    restore(&top);
    let site = until_state(&top, "north", "ahead");
    assert!(site["wanted"] == 1 && site["present"] == 2, "{site}");
    assert!(top.json("rollout status").to_string().contains("which the top has lost"));
    top.bad("rollout undo", &["which the top has lost"]);
    assert_eq!(events(&cell, "requested"), 2);
    until_some("the plan warns of the lost image file", || {
        top.json("rollout plan -f @/site.yaml")["warnings"]
            .to_string()
            .contains("has the file of image v1")
            .then_some(())
    });
    roll_out(&top, "--set store=Harbour");
    until_state(&top, "north", "current");
    top.good("rollout undo 2");
    top.good("rollout wait");
    assert_eq!(cell.vm("till-north")["description"], "none");
    assert_eq!(cell.vm("stock")["id"], id);
    until_state(&top, "north", "ahead");
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn restored_top_does_not_resume_a_rebuild_whose_undo_it_has_lost() {
    let Some(top) = Cluster::up(1) else { return };
    let [_north, south] = ["north", "south"].map(|name| join(&top, name, None));
    top.put("site.yaml", TILL);
    roll_out(&top, "--waves 100%");
    stop(&south);
    until_link(&top, "south", false);
    roll_out_without_south(&top, "--waves 100% --set image=v2 --allow-rebuild");
    back_up(&top);
    top.good("rollout undo");
    top.bad("rollout wait", &["not done in cell south"]);

    restore(&top);
    until_state(&top, "north", "ahead");
    top.bad("rollout resume", &["may have been undone", "cell north", "start a new rollout"]);
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn restored_cell_does_not_repeat_a_rebuild_of_an_unknown_disk() {
    let Some(top) = Cluster::up(1) else { return };
    let cell = join(&top, "north", None);
    let file = "version: 1
name: shop
images: [{name: v1, source: v1.raw}, {name: v2, source: v2.raw}]
vms: [{name: db, image: v1, memory: 64M, disk: 1G}]
";
    top.put("site.yaml", file);
    roll_out(&top, "");
    back_up(&cell);
    top.put("site.yaml", file.replace("image: v1", "image: v2"));
    roll_out(&top, "--allow-rebuild");

    restore(&cell);
    until_state(&top, "north", "failed");
    let status = top.json("rollout status").to_string();
    assert!(status.contains("the disk of VM db may be newer than its record"), "{status}");
    let plan =
        String::from_utf8(top.run("rollout plan -f @/site.yaml --allow-rebuild -o json").stdout).unwrap();
    assert!(plan.contains("has not reported since") && !plan.contains("after the approval"), "{plan}");
}

#[test]
fn cell_keeps_its_variables_and_the_approvals_that_it_has_missed() {
    let Some(top) = Cluster::up(1) else { return };
    let [north, south] = ["north", "south"].map(|name| join(&top, name, None));
    top.put("site.yaml", TILL);
    top.put("sites.csv", "cell,store\nnorth,Harbour\nsouth,Market\n");
    roll_out(&top, "--cells @/sites.csv --waves 100%");
    stop(&south);
    until_link(&top, "south", false);
    let plan = top.json("rollout plan -f @/site.yaml");
    assert_eq!(
        plan["warnings"][0],
        "these stored variables of cells north, south stay in effect, unless you add --reset: store"
    );
    top.put("renamed.yaml", TILL.replace("store", "branch"));
    assert_eq!(
        top.json("rollout plan -f @/renamed.yaml")["warnings"][0],
        "these stored variables of cells north, south have no effect, because the file does not use them: store"
    );
    roll_out_without_south(&top, "--set image=v2 --allow-rebuild");
    roll_out_without_south(&top, "--set image=v2 --reset");
    assert_eq!(north.vm("till-north")["description"], "none");
    top.good("rollout undo");
    top.bad("rollout wait", &["not done in cell south"]);
    roll_out_without_south(&top, "--set image=v2");

    south.good("dev up");
    until_stage(&top, "south", "succeeded");
    let vm = south.vm("till-south");
    assert!(vm["image"]["name"] == "v2" && vm["description"] == "Market", "{vm}");
}

#[test]
fn undo_keeps_the_vm_of_a_missed_rollout_and_the_top_shows_local_edits() {
    let Some(top) = Cluster::up(1) else { return };
    let [_north, south] = ["north", "south"].map(|name| join(&top, name, None));
    stop(&south);
    until_link(&top, "south", false);
    top.put("site.yaml", TILL);
    roll_out_without_south(&top, "--waves 100%");
    roll_out_without_south(&top, "--waves 100% --set store=Harbour");
    south.good("dev up");
    until_state(&top, "south", "current");
    let id = south.vm("till-south")["id"].clone();

    top.bad(
        "rollout undo",
        &[
            "rollout 1 follows the undo in cell south",
            "In cell south",
            "an earlier rollout that the cell had missed",
        ],
    );
    top.good("rollout undo --ignore-plan");
    until_stage(&top, "south", "failed");
    roll_out(&top, "--waves 100%");
    let vm = south.vm("till-south");
    assert!(vm["id"] == id && vm["description"] == "none", "{vm}");

    south.good("vm set till-south --description mine");
    until_some("the top shows the edit", || {
        top.good("cell show south").contains("VM till-south: description").then_some(())
    });
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn restored_cell_warns_of_the_blank_disk_of_a_vm_that_it_has_forgotten() {
    let Some(top) = Cluster::up(1) else { return };
    let cell = join(&top, "north", None);
    top.put("site.yaml", TILL);
    roll_out(&top, "");
    back_up(&cell);
    top.put("site.yaml", format!("{TILL}  - {{name: stock, image: v1, memory: 64M, disk: 1G}}\n"));
    roll_out(&top, "");

    restore(&cell);
    until_some("the top warns of the blank disk", || {
        top.json("rollout status")
            .to_string()
            .contains("VM stock gets a blank disk from its image. If the cell had")
            .then_some(())
    });
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn approval_does_not_cover_the_vms_of_a_later_local_application() {
    let Some(top) = Cluster::up(1) else { return };
    let cell = join(&top, "north", None);
    top.put("site.yaml", TILL);
    top.put("unlisted.yaml", TILL.replace("image: ${image}", "image: other"));
    top.bad("rollout start -f @/unlisted.yaml", &["list it under `images`"]);
    roll_out(&top, "");
    top.good("rollout start -f @/site.yaml --set image=v2 --prune --ignore-plan");
    until_stage(&top, "north", "failed");
    let local = "  - {name: local, image: v2, memory: 64M, disk: 1G}\n";
    let file = TILL.replace("${cell}", "north").replace(", source: '${image}.raw'", "") + local;
    cell.put("site.yaml", file.replace("image: v1, memory: 64M, store", "image: v2, memory: 64M, store"));
    cell.good("apply -f @/site.yaml --allow-rebuild --prune");

    for _ in 0..2 {
        top.good("rollout resume");
        top.bad("rollout wait", &["is failed"]);
        assert!(
            until_stage(&top, "north", "failed")["message"]
                .as_str()
                .unwrap()
                .contains("its plan has not shown")
        );
    }
    assert_eq!(cell.list("vm list").len(), 2);
    roll_out(&top, "--set image=v2 --prune");
    until_some("the new rollout prunes the VM", || (cell.list("vm list").len() == 1).then_some(()));

    cell.good("site forget shop");
    top.bad("rollout undo", &["has lost the journal", "`holm --in-cell north trash list`"]);
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn canary_that_forgets_its_file_fails_and_gets_no_second_order() {
    let Some(top) = Cluster::up(1) else { return };
    let [north, _south] = ["north", "south"].map(|name| join(&top, name, None));
    top.put("site.yaml", TILL);
    top.good("rollout start -f @/site.yaml --allow-rebuild --soak 1h");
    until_stage(&top, "north", "succeeded");
    north.good("site forget shop");
    let has_refused = |words: &str| {
        top.bad("rollout wait", &["is failed"]);
        let row = until_stage(&top, "north", "failed");
        assert!(row["message"].as_str().unwrap().contains(words), "{row}");
    };
    has_refused("`holm site forget` was run");
    top.good("rollout resume");
    has_refused("`holm site forget` was run");
    top.bad("rollout undo", &["has lost the journal"]);
    top.good("rollout undo --ignore-plan");
    has_refused("has lost the journal");
    assert_eq!(events(&north, "requested"), 1);
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn labelled_cell_follows_its_file_and_gets_it_again_after_a_restore() {
    let Some(top) = Cluster::up(1) else { return };
    let [_first, second] = ["first", "second"].map(|name| join(&top, name, None));
    top.put("site.yaml", "version: 1\nname: shop\nsecurity_groups: [{name: tills}]\n");
    top.good("cell label first kind=shop");
    roll_out(&top, "--selector kind=shop --follow");
    back_up(&second);
    top.good("cell label second kind=shop");
    assert_eq!(until_state(&top, "second", "current")["present"], 2);
    top.good("rollout wait");

    restore(&second);
    until_some("the cell has the file again", || {
        second.list("site list").into_iter().find(|it| it["stage"] == "succeeded")
    });
    until_state(&top, "second", "current");
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn rollout_of_0_4_finishes_after_the_upgrade_and_old_cells_take_part() {
    let Some(programs) = released::folder_of("0.4.0", "rollout of 0.4.0") else { return };
    let old = || {
        let mut cluster = Cluster::down()?;
        cluster.dev.holm = programs.join("holm");
        cluster.good(UP);
        Some(cluster)
    };
    let upgrade = |cluster: &mut Cluster| {
        stop(cluster);
        cluster.dev.holm = env!("CARGO_BIN_EXE_holm").into();
        cluster.good("dev up");
        until_some("the version is raised", || cluster.run("cluster upgrade").status.success().then_some(()));
    };
    let Some(mut top) = old() else { return };
    let [mut north, south] = ["north", "south"].map(|name| {
        let cell = old().unwrap();
        cell.good(&format!("cell join {} --name {name}", top.good("cell token create").trim()));
        until_link(&top, name, true);
        cell
    });
    top.put("v1.raw", noise(1 << 20));
    top.put("site.yaml", TILL);
    top.put("sites.csv", "cell,store\nnorth,Harbour\nsouth,Market\n");
    top.good("rollout start -f @/site.yaml --cells @/sites.csv --soak 20s");
    until_stage(&top, "north", "succeeded");
    assert!(south.list("vm list").is_empty());
    upgrade(&mut top);
    upgrade(&mut north);
    until_stage(&top, "south", "succeeded");
    top.good("rollout wait");
    until_state(&top, "north", "current");
    until_state(&top, "south", "unknown");

    let stores = || [north.vm("till-north"), south.vm("till-south")].map(|vm| vm["description"].clone());
    top.put("site.yaml", TILL.replace("${store}", "New ${store}"));
    roll_out(&top, "--prune");
    assert_eq!(stores(), ["New Harbour", "New Market"]);
    assert!(until_stage(&top, "south", "succeeded")["unproven"].as_str().unwrap().contains("0.4.0"));
    top.bad("rollout undo", &["the cell runs Holm 0.4.0", "--accept-data-loss"]);
    top.good("rollout undo --accept-data-loss");
    top.good("rollout wait");
    assert_eq!(stores(), ["Harbour", "Market"]);

    top.put("v2.raw", noise(1 << 20));
    roll_out(&top, "--set image=v2 --allow-rebuild");
    top.bad("rollout undo", &["the cell runs Holm 0.4.0", "--accept-data-loss"]);
}
