//! The disks of a rollout stay in the trash for its undo.

use std::fs;

use holm_testing::until_some;

use super::results::{now_s, shop, until_problem, window_until};
use super::rollouts::{until_link, until_stage};
use super::wanted::{roll_out, stop};
use crate::cluster::Cluster;

const UPDATE: &str = "--set image=v2 --allow-rebuild";

/// A top, and a cell whose trash keeps items for a second. A time that is set later would not apply to them.
fn shop_with_short_trash() -> Option<(Cluster, Cluster)> {
    shop().inspect(|(_, cell)| drop(cell.good("cluster policy set --trash 1s")))
}

/// Lets the trash's time pass, and returns the number of items that are left.
fn expire(cell: &Cluster) -> usize {
    cell.good("vm create newer --image v1 --memory 64M --disk 1G");
    cell.good("vm delete newer");
    until_some("a newer item has expired", || {
        let items = cell.list("trash list");
        items.iter().all(|it| it["name"] != "newer").then_some(items.len())
    })
}

#[test]
fn open_rollout_holds_its_disk_until_its_end() {
    let Some((top, cell)) = shop_with_short_trash() else { return };
    roll_out(&top, UPDATE);
    top.good("rollout pause");
    assert_eq!(expire(&cell), 1);
    until_some("the hold is shown", || cell.good("trash list").contains("after rollout 2").then_some(()));
    top.good("rollout cancel");
    until_some("the disk has expired", || cell.list("trash list").is_empty().then_some(()));
}

#[test]
fn hold_ends_when_the_cell_leaves_its_lost_top() {
    let Some((top, cell)) = shop_with_short_trash() else { return };
    roll_out(&top, UPDATE);
    top.good("rollout pause");
    stop(&top);
    assert_eq!(expire(&cell), 1);
    cell.good("cell leave --without-top");
    until_some("the disk has expired", || cell.list("trash list").is_empty().then_some(()));
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn disk_stays_for_an_undo_that_has_not_reached_the_cell() {
    let Some((top, cell)) = shop_with_short_trash() else { return };
    roll_out(&top, UPDATE);
    stop(&cell);
    until_link(&top, "north", false);
    top.good("rollout undo");
    stop(&top);
    cell.good("dev up");
    assert_eq!(expire(&cell), 1);
    top.good("dev up");
    until_stage(&top, "north", "succeeded");
    assert_eq!(cell.vm("till-north")["image"]["name"], "v1");
}

#[test]
#[ignore = "slow: runs several rollouts"]
fn early_loss_of_a_held_disk_is_a_problem() {
    let Some((top, cell)) = shop() else { return };
    roll_out(&top, UPDATE);
    let item = until_some("the disk is stored", || {
        cell.list("trash list").into_iter().find(|it| it["status"] == "stored")
    });
    // A node that lacks space does the same.
    fs::remove_dir_all(cell.data_dir(&item["node"]).join("vms/trash").join(item["id"].as_str().unwrap()))
        .unwrap();
    until_problem(&cell, "rollout-disk-lost");
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn undo_that_waits_for_its_window_holds_the_disk_and_can_be_cancelled_or_hurried() {
    let Some((top, cell)) = shop() else { return };
    let minute = (now_s() + 15) / 60 + 1;
    roll_out(&top, &format!("{UPDATE} {}", window_until(minute)));
    until_some("the window has closed", || (now_s() > minute * 60).then_some(()));
    top.good("rollout undo");
    until_stage(&top, "north", "waiting");
    until_some("the hold is shown", || cell.list("trash list")[0]["held_by_rollout"].as_u64());
    cell.good("cluster policy set --trash 1s");
    assert_eq!(expire(&cell), 1);
    cell.good("cluster policy set --trash 1h");
    top.good("rollout cancel");
    until_stage(&top, "north", "failed");
    top.good("rollout undo");
    until_stage(&top, "north", "waiting");
    top.good("rollout undo --now");
    top.good("rollout wait");
    assert_eq!(cell.vm("till-north")["image"]["name"], "v1");
}

#[test]
fn held_disk_is_deleted_only_by_its_id() {
    let Some((top, cell)) = shop() else { return };
    roll_out(&top, UPDATE);
    top.good("rollout pause");
    let id = until_some("the disk is held", || {
        let item = cell.list("trash list").into_iter().find(|it| it["held_by_rollout"] == 2)?;
        Some(item["id"].as_str()?.to_owned())
    });
    cell.good("vm create other --image v1 --memory 64M --disk 1G");
    cell.good("vm delete other");
    let kept = "`till-north` is kept, because rollout 2 is open";
    let warnings = cell.warnings("trash empty --all-projects");
    assert!(warnings.contains(kept) && warnings.contains(&id), "{warnings}");
    top.bad("trash empty till-north@north", &[kept, &format!("holm --in-cell north trash empty {id}")]);
    let items = cell.list("trash list");
    assert!(items.len() == 1 && items[0]["is_kept"] == true, "{items:?}");
    top.good(&format!("trash empty {id}@north"));
    assert_eq!(cell.list("trash list").len(), 0);
}

#[test]
fn trash_can_be_emptied_as_soon_as_the_rollout_has_ended() {
    let Some((top, cell)) = shop() else { return };
    roll_out(&top, UPDATE);
    assert_eq!(cell.good("trash empty"), "1 item deleted permanently\n");
}
