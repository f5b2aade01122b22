//! A top and a cell whose clocks differ.

use std::time::Duration;

use crate::cells::{join, vm};
use crate::daemon::Daemon;

#[tokio::test(flavor = "multi_thread")]
async fn steps_of_a_placement_keep_their_order() {
    let top = Daemon::first().await;
    top.make_guest().await;
    let mut cell = Daemon::unmade("n1");
    cell.make_again(&["init"], 0);
    cell.set_wall_clock_ahead(Duration::from_secs(30));
    cell.restart().await;
    join(&cell, &top, "berlin").await;

    top.post("/v1/vms", vm("web")).await.expect(202);
    // The last step comes from the cell's report, as the list does. The VM's own record comes directly from the cell.
    top.until("the cell has reported the VM", async |top| {
        (top.get("/v1/vms").await.json["items"][0]["status"] == "ACTIVE").then_some(())
    })
    .await;
    let explained = top.get("/v1/vms/web/explain").await.expect(200).json;
    let steps: Vec<_> = explained["steps"].as_array().unwrap().iter().map(|step| &step["what"]).collect();
    assert_eq!(steps, ["requested", "cell berlin chosen", "node n1 chosen", "ACTIVE"]);
}
