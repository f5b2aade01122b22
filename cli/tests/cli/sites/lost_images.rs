//! The images of a restored cell that no restore of a VM brings back.

use holm_testing::until_some;

use super::rollouts::{TILL, join};
use super::wanted::{back_up, restore, roll_out};
use crate::cluster::Cluster;

#[test]
fn restored_cell_fetches_the_image_of_a_vm_without_a_backup() {
    let Some(top) = Cluster::up(1) else { return };
    let cell = join(&top, "north", None);
    top.put("site.yaml", TILL);
    roll_out(&top, "");
    back_up(&cell);

    restore(&cell);
    cell.good("node remove n1 --confirm-node-off");
    until_some("the new node has the image", || {
        cell.json("image show v1")["holders"].to_string().contains("restored").then_some(())
    });
}
