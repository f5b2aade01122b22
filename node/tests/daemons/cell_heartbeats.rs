//! The heartbeats of an idle cell: their interval, their cost, and routers that forget connections.

mod nat;

use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use holm_testing::released::folder_of;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use self::nat::Nat;
use crate::cells::{has_flavor, import_guest, join, listed, top_with_cells, until_cell, until_listed, vm};
use crate::daemon::{Daemon, PATIENCE};

const CELL: &str = "/v1/cells/berlin";
const LINK: &str = "/v1/cells/berlin/api/v1/link";

/// Returns the time since which the cell is up.
async fn agree(top: &Daemon, interval_s: u32) -> Value {
    top.put(LINK, json!({"interval_s": interval_s})).await.expect(200);
    top.until("the top has recorded the interval", async |top| {
        let cell = top.get(CELL).await.json;
        (cell["interval_s"].as_u64().unwrap_or(5) == u64::from(interval_s))
            .then(|| cell["up_changed_at"].clone())
    })
    .await
}

/// Returns the reason for a difference from the setting.
async fn until_in_use(node: &Daemon, link: &str, seconds: u32) -> String {
    node.until("the interval is in use", async |node| {
        let shown = node.get(&format!("{link}/interval")).await.json;
        (shown["in_use_s"] == seconds).then(|| shown["reason"].as_str().unwrap_or_default().to_owned())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_shows_the_interval_in_use() {
    let (top, nodes) = (Daemon::first().await, Daemon::three().await);
    join(&nodes[0], &top, "berlin").await;
    agree(&top, 60).await;
    for node in &nodes {
        assert_eq!(until_in_use(node, "/v1/link", 60).await, "");
    }
    agree(&top, 3_600).await;
    assert!(until_in_use(&top, LINK, 120).await.contains("in steps"));
}

/// Creates a VM in the cell, and waits until the top lists it.
async fn report_vm(top: &Daemon, cell: &Daemon) {
    has_flavor(cell).await;
    import_guest(cell).await;
    cell.post("/v1/vms", vm("web")).await.expect(202);
    until_listed(top, &[listed("web", "berlin", "ACTIVE")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_and_requests_do_not_wait_for_a_heartbeat() {
    let (mut top, cells) = top_with_cells(&["berlin"]).await;
    let up_since = agree(&top, 3_600).await;
    top.kill();
    let top = top.again().await;
    report_vm(&top, &cells[0]).await;
    assert_eq!(agree(&top, 5).await, up_since);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_leader_of_the_top_does_not_wait_for_a_heartbeat() {
    let (mut tops, cell) = (Daemon::three().await, Daemon::first().await);
    join(&cell, &tops[0], "berlin").await;
    let up_since = agree(&tops[0], 3_600).await;
    let leader =
        async |top: &Daemon| top.try_get("/health").await?.json["leader"].as_str().map(str::to_owned);
    let former = tops[0].until("there is a leader", leader).await;
    let index = ["n1", "n2", "n3"].iter().position(|name| *name == former).unwrap();
    // Its connections stay open, as after a power failure.
    tops[index].signal(Signal::SIGSTOP);
    let top = &tops[(index + 1) % tops.len()];
    top.until("another node leads", async |top| leader(top).await.filter(|name| *name != former)).await;
    report_vm(top, &cell).await;
    assert_eq!(agree(top, 5).await, up_since);
    tops[index].kill();
}

#[tokio::test(flavor = "multi_thread")]
async fn released_clients_neither_see_nor_reset_the_interval() {
    let node = Daemon::first().await;
    node.put("/v1/link", json!({"interval_s": 120})).await.expect(200);
    for refused in [0, 4, 3_601] {
        assert_eq!(node.put("/v1/link", json!({"interval_s": refused})).await.json["field"], "interval_s");
    }
    let limits = json!({"bandwidth_bytes_per_s": null, "window": null, "time_zone": null});
    assert_eq!(node.get("/v1/link").await.json, limits);
    assert_eq!(node.put("/v1/link", limits.clone()).await.json, limits);
    assert_eq!(node.get("/v1/link/interval").await.json["interval_s"], 120);
}

#[tokio::test(flavor = "multi_thread")]
async fn either_side_can_run_0_5_0() {
    let Some(folder) = folder_of("0.5.0", "either_side_can_run_0_5_0") else { return };
    for is_top_old in [true, false] {
        let (old, new) = (Daemon::first_of(&folder.join("holmd")).await, Daemon::first().await);
        new.put("/v1/link", json!({"interval_s": 3_600})).await.expect(200);
        let (top, cell) = if is_top_old { (old, new) } else { (new, old) };
        top.make_guest().await;
        join(&cell, &top, "berlin").await;
        report_vm(&top, &cell).await;
        assert_eq!(top.get(CELL).await.json["interval_s"], Value::Null);
        if is_top_old {
            assert!(until_in_use(&cell, "/v1/link", 5).await.contains("version 9"));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_cell_sends_only_beats() {
    let ((nat, top), cell) = (Nat::with_top(PATIENCE).await, Daemon::first().await);
    join(&cell, &top, "berlin").await;
    let up_since = top.get(CELL).await.json["up_changed_at"].clone();
    nat.until_more_beats(&top, 3).await;
    let before = nat.bytes.load(SeqCst);
    nat.until_more_beats(&top, 10).await;
    let bytes = nat.bytes.load(SeqCst) - before;
    assert!(bytes < 50, "{bytes}");
    assert_eq!(top.get(CELL).await.json["up_changed_at"], up_since);
}

#[tokio::test(flavor = "multi_thread")]
async fn cell_adapts_to_a_nat_that_forgets_idle_connections() {
    let ((nat, top), cell) = (Nat::with_top(Duration::from_secs(9)).await, Daemon::first().await);
    top.make_guest().await;
    join(&cell, &top, "berlin").await;
    let up_since = agree(&top, 15).await;
    top.until("the NAT forgets", async |_| (nat.forgotten.load(SeqCst) > 0).then_some(())).await;
    top.until("a request passes again", async |top| top.get(LINK).await.status.is_success().then_some(()))
        .await;
    nat.until_more_beats(&top, 3).await;
    let forgotten = nat.forgotten.load(SeqCst);
    nat.until_more_beats(&top, 12).await;
    top.get(LINK).await.expect(200);
    assert!(until_in_use(&top, LINK, 5).await.contains("router"));
    report_vm(&top, &cell).await;
    assert_eq!(nat.forgotten.load(SeqCst), forgotten);
    assert_eq!(top.get(CELL).await.json["up_changed_at"], up_since);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits until the top misses its cell"]
async fn restarted_top_waits_for_the_recorded_interval() {
    let (mut top, cells) = top_with_cells(&["berlin"]).await;
    agree(&top, 10).await;
    cells[0].signal(Signal::SIGSTOP);
    top.kill();
    let restarted = std::time::Instant::now();
    let top = top.again().await;
    until_cell(&top, "berlin", false).await;
    assert!(restarted.elapsed() >= Duration::from_secs(40));
    cells[0].signal(Signal::SIGCONT);
    until_cell(&top, "berlin", true).await;
}
